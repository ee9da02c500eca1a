"""Skein's descriptions of commands and directives are neither copies nor near copies of those of Redis or Valkey."""

import difflib
import pathlib
import re
from collections.abc import Callable, Iterable, Iterator
from typing import Any

import pytest

import directive_reference
import launcher
import peers
from conftest import skein_only
from support import harness

pytestmark = skein_only

Words = tuple[str, ...]
SHARED_RUN = 6  # consecutive words that make a copy, however long the text is
SIMILARITY = 0.75  # the share of words, in order, that makes a near copy


def words(text: str) -> Words:
    """The prose, without formulas, quoted syntax, articles, case and plural or third-person endings."""
    text = re.sub(r"`[^`]*`|O\((?:[^()]|\([^()]*\))*\)", " ", text)
    return tuple(word.removesuffix("s") for word in re.findall(r"[a-z][\w'-]*", text.lower())
                 if word not in ("a", "an", "the"))


def runs(text: Words) -> set[Words]:
    return {text[i:i + SHARED_RUN] for i in range(len(text) - SHARED_RUN + 1)}


def resembles(ours: Words, theirs: Words) -> bool:
    if len(set(ours) & set(theirs)) < 2:
        return False
    return bool(runs(ours) & runs(theirs)) or difflib.SequenceMatcher(None, ours, theirs).ratio() >= SIMILARITY


def copies(ours: Iterable[str], theirs: Iterable[str]) -> list[tuple[str, str]]:
    """Compares all pairs, since a sentence can be taken from another command."""
    mine, others = ({words(text): text for text in texts} for texts in (ours, theirs))
    return sorted((mine[one], others[other]) for one in mine for other in others if resembles(one, other))


def descriptions(reply: Any) -> Iterator[bytes]:
    """The free text in a reply of COMMAND (RESP2) or COMMAND DOCS (RESP3)."""
    if isinstance(reply, dict):
        for field, value in reply.items():
            if field in (b"summary", b"complexity", b"replaced_by"):
                yield value
            elif field == b"history":
                yield from (text for _, text in value)
            else:
                yield from descriptions(value)
    elif isinstance(reply, list):
        if reply[:1] == [b"notes"]:
            yield reply[1]
        for value in reply:
            yield from descriptions(value)


def command_prose(binary: str, folder: pathlib.Path) -> list[str]:
    with launcher.Server(binary, folder, cluster_enabled="yes", enable_debug_command="yes") as server, \
            server.client() as client:
        table = client.call("COMMAND")
        client.call("HELLO", 3)
        docs = client.call("COMMAND", "DOCS")
        texts = list(descriptions([docs, table]))
        for name, doc in docs.items():
            if name == b"debug" or name + b"|help" in doc.get(b"subcommands", {}):
                usage, *lines = client.call(name, "HELP")
                texts += [usage, *re.findall(rb"(?m)(?:^ .*\n?)+", b"\n".join(lines))]  # other lines are syntax
    assert len(texts) > 900
    return [text.decode() for text in texts]


def test_the_comparison_finds_near_copies() -> None:
    original = ["Counts the geese that fly over a lake in autumn."]
    assert copies(["Count geese that fly across the lake in autumn"], original)
    assert copies(["Unless it rains or is too dark to see them, list all geese that fly over a lake in May"], original)
    assert not copies(["Report how many geese passed the lake"], original)


@pytest.mark.parametrize("peer", [peers.redis, peers.valkey])
def test_command_descriptions_are_original(tmp_path: pathlib.Path, peer: Callable[[], str]) -> None:
    found = copies(command_prose(harness.BINARY, tmp_path / "skein"), command_prose(peer(), tmp_path / "peer"))
    assert not found, "\n".join("%r resembles %r" % pair for pair in found)


@pytest.mark.extras
def test_directive_descriptions_are_original() -> None:
    stock = pathlib.Path(peers.redis()).parents[1] / "etc" / "redis.conf"
    if not stock.exists():
        pytest.skip("this installation of Redis has no redis.conf")
    ours = [entry.text.partition(" Values: ")[0] for section in directive_reference.read_help(harness.BINARY)
            for entry in section]
    found = copies(ours, re.split(r"\.\s|\n#?\n", stock.read_text(encoding="utf-8")))
    assert ours and not found, "\n".join("%r resembles %r" % pair for pair in found)
