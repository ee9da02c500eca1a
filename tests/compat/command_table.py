"""The command table: COMMAND INFO, the options in COMMAND DOCS, and the replies to a wrong number of arguments.

The descriptions in COMMAND DOCS are not compared: those of current Redis releases are under another licence.
"""

from typing import Any, Iterator

from transcript import Session, parse

INFO_FIELDS = ("arity", "flags", "first key", "last key", "step", "categories", "tips", "key specs")


def _plain(value: Any) -> Any:
    """A reply with strings for bytes, sets in order, and without the notes of key specifications."""
    if isinstance(value, bytes):
        return value.decode()
    if isinstance(value, dict):
        return {_plain(name): _plain(part) for name, part in sorted(value.items()) if name != b"notes"}
    if isinstance(value, list):
        parts = [_plain(part) for part in value]
        return sorted(parts) if all(isinstance(part, str) for part in parts) else parts
    return value


def _tokens(arguments: list[dict[str, Any]]) -> Iterator[str]:
    for argument in arguments:
        if "token" in argument:
            yield argument["token"].upper()
        yield from _tokens(argument.get("arguments", []))


def _info(session: Session, rows: list[Any]) -> None:
    for name, *fields, subcommands in rows:
        for field, value in zip(INFO_FIELDS, fields, strict=True):
            if field in ("flags", "categories", "tips"):
                for word in value:
                    session.fact("%s: %s %s" % (name, field, word), True)
            else:
                session.fact("%s: %s" % (name, field), value)
        words, arity = name.split("|"), fields[0]
        counts = [arity - 1, arity + 1] if arity > 0 else [-arity - 1]
        wrong = [words + ["x"] * (count - len(words)) for count in counts if count >= len(words)]
        for command in wrong + ([[name, "nosuch", "x"]] if subcommands else []):
            session.fact("%s: reply to %s" % (name, " ".join(command)), session.raw(*command))
        _info(session, subcommands)


def _docs(session: Session, docs: dict[str, Any]) -> None:
    for name, doc in docs.items():
        session.fact(name + ": group", doc["group"])
        for token in _tokens(doc.get("arguments", [])):
            session.fact("%s: option %s" % (name, token), True)
        _docs(session, doc.get("subcommands", {}))


def table(session: Session) -> None:
    """Needs RESP3."""
    _info(session, _plain(parse(session.raw("COMMAND", "INFO"))))
    _docs(session, _plain(parse(session.raw("COMMAND", "DOCS"))))
