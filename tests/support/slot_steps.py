"""Commands, each with a function that enters its reply into a History or checks an invariant."""

import dataclasses
from collections.abc import Callable, Sequence
from typing import Any

import resp
from support.serial_order import Anomaly, Op
from support.slot_history import History

Pair = tuple[str, str]
HOUR_MS = 3_600_000


@dataclasses.dataclass
class Step:
    words: tuple[Any, ...]
    note: Callable[[History, Op, Any], object] = lambda history, op, reply: None
    body: Sequence["Step"] = ()  # of EXEC or a script
    keys: int = 1  # the number of leading arguments that a script declares as keys
    reply: Any = None  # stays None if the command was redirected

    def commands(self) -> list[tuple[Any, ...]]:
        queued = [("MULTI",), *(step.words for step in self.body)] if self.words == ("EXEC",) else []
        return [*queued, self.words]

    def describe(self) -> Op:
        return Op(tuple(str(word)[:30].rstrip() for word in self.words[:6]), [step.describe() for step in self.body])

    def enter(self, history: History, op: Op, reply: Any) -> None:
        self.reply = reply
        if isinstance(reply, resp.Error):
            require(self.words[0] == "RENAME" and "no such key" in str(reply), op, reply)
            return
        if self.body and reply is not None:
            for step, part in zip(self.body, reply, strict=True):
                step.enter(history, op, part)
        self.note(history, op, reply)


def require(condition: object, op: Op, reply: Any) -> None:
    if not condition:
        raise Anomaly("(%s) cannot have the reply %.500r" % (op, reply))


def token_of(value: bytes | None) -> str | None:
    return None if value is None else value.decode().rstrip()


def expect(wanted: Any, *words: Any, keys: int = 1) -> Step:
    return Step(words, lambda history, op, reply: require(reply == wanted, op, reply), keys=keys)


def transaction(*body: Step, holds: Callable[[list[Any]], object] = lambda replies: True) -> Step:
    return Step(("EXEC",), lambda history, op, reply: require(reply and holds(reply), op, reply), body)


def script(body: Sequence[Step], declared: str, shebang: str = "") -> Step:
    """`declared` is "all" keys, the "first" key of each command, or "one" key in all. The others come from ARGV."""
    tables: dict[str, list[Any]] = {"KEYS": [], "ARGV": []}
    calls = []
    for step in body:
        count = min(step.keys, {"all": step.keys, "first": 1, "one": 0 if tables["KEYS"] else 1}[declared])
        arguments = ["'%s'" % step.words[0]]
        for index, word in enumerate(step.words[1:]):
            table = "KEYS" if index < count else "ARGV"
            tables[table].append(word)
            arguments.append("%s[%d]" % (table, len(tables[table])))
        calls.append("redis.pcall(%s)" % ", ".join(arguments))
    source = "%sreturn {%s}" % (shebang, ", ".join(calls))
    return Step(("EVAL", source, len(tables["KEYS"]), *tables["KEYS"], *tables["ARGV"]), body=body)


def publish(token: str) -> Step:
    return Step(("PUBLISH", "news", token), lambda history, op, reply: history.publish(op, token), keys=0)


# ---- Strings and sets that only grow, so that their size is their version --------------------------------------------

def append(key: str, token: str) -> Step:
    def note(history: History, op: Op, size: int) -> None:
        history.write(op, key, size - len(token) - 1 or None, size)
        history.write(op, key + " content", None, (size, token))

    return Step(("APPEND", key, " " + token), note)


def length(key: str) -> Step:
    return Step(("STRLEN", key), lambda history, op, size: history.read(op, key, size))


def _saw_log(history: History, op: Op, key: str, value: bytes, whole: bool = False) -> None:
    require(value, op, value)
    size = len(value)
    history.read(op, key, size)
    for token in value.decode().rsplit(" ", -1 if whole else 1)[:0:-1]:
        history.read(op, key + " content", (size, token))
        size -= len(token) + 1


def read_logs(*keys: str, whole: bool = False) -> Step:
    def note(history: History, op: Op, values: list[bytes]) -> None:
        for key, value in zip(keys, values, strict=True):
            _saw_log(history, op, key, value, whole)

    return Step(("MGET", *keys), note, keys=len(keys))


def copy_log(key: str, private: str) -> list[Step]:
    """The GET shows what the COPY has read."""
    copies: list[Op] = []
    return [Step(("COPY", key, private, "REPLACE"), lambda history, op, reply: copies.append(op)),
            Step(("GET", private), lambda history, op, value: copies and _saw_log(history, copies[0], key, value))]


def watched(key: str, body: Sequence[Step]) -> list[Step]:
    """If the transaction commits, the key still has the version that was read after WATCH."""
    watch, seen = Step(("WATCH", key)), length(key)

    def note(history: History, op: Op, reply: Any) -> None:
        history.counts["committed"] += reply is not None
        if watch.reply and reply is not None:
            history.read(op, key, seen.reply)

    return [watch, seen, Step(("EXEC",), note, body)]


def add_member(key: str, token: str) -> Step:
    return transaction(expect(1, "SADD", key, token),
                       Step(("SCARD", key), lambda history, op, size: history.write(op, key, size - 1 or None, size)))


def unite(target: str, growing: str, constant: str, members: int) -> Step:
    return Step(("SUNIONSTORE", target, growing, constant),
                lambda history, op, size: history.read(op, growing, size - members), keys=3)


# ---- Pairs of keys that change together ------------------------------------------------------------------------------

def set_twins(keys: Pair, number: int) -> Step:
    """Only one client writes these keys, so its previous write is the version that this one replaces."""
    def note(history: History, op: Op, reply: bytes) -> None:
        history.write(op, keys[0], history.counts[keys[0]] or None, number)
        history.counts[keys[0]] = number

    return Step(("MSET", keys[0], number, keys[1], number), note)


def read_twins(keys: Pair) -> Step:
    def note(history: History, op: Op, values: list[bytes]) -> None:
        require(values[0] and values[0] == values[1], op, values)
        history.read(op, keys[0], int(values[0]))

    return Step(("MGET", *keys), note, keys=2)


def read_ring(keys: Pair, elements: list[bytes]) -> Step:
    """LMOVE passes the elements back and forth between the two lists."""
    return transaction(*(Step(("LRANGE", key, 0, -1)) for key in keys),
                       holds=lambda lists: sorted(lists[0] + lists[1]) == elements)


# ---- Queues ----------------------------------------------------------------------------------------------------------

def push(key: str, token: str) -> Step:
    return Step(("RPUSH", key, token), lambda history, op, reply: history.push(op, key, token))


def pop(key: str, count: int = 1) -> Step:
    def note(history: History, op: Op, elements: list[bytes] | None) -> None:
        for element in elements or ():
            history.pop(op, key, element.decode())

    return Step(("LPOP", key, count), note)


def blocking_pop(*keys: str) -> Step:
    return Step(("BLPOP", *keys, 0.005),
                lambda history, op, reply: reply and history.pop(op, reply[0].decode(), reply[1].decode()))


# ---- Keys and hash fields that can expire or be evicted --------------------------------------------------------------

def _replace(key: str, token: str | None, *words: Any) -> Step:
    def note(history: History, op: Op, old: bytes | None) -> None:
        history.write(op, key, token_of(old), token)
        history.counts["cached"] += (token is not None) - (old is not None)

    return Step(words, note)


def cache(key: str, token: str, size: int, millis: int) -> Step:
    return _replace(key, token, "SET", key, token.ljust(size), "PX", millis, "GET")


def uncache(key: str) -> Step:
    return _replace(key, None, "GETDEL", key)


def look_up(command: str, key: str, *arguments: Any) -> Step:
    name = key + " " + arguments[0] if command == "HGET" else key
    return Step((command, key, *arguments), lambda history, op, value: history.read(op, name, token_of(value)))


def cache_field(key: str, field: str, token: str, millis: int) -> Step:
    def note(history: History, op: Op, replies: list[Any]) -> None:
        require(replies[1:] == [replies[0] is None, [1]], op, replies)
        history.write(op, key + " " + field, token_of(replies[0]), token)
        history.counts["fields"] += replies[1]

    return Step(("EXEC",), note, [Step(("HGET", key, field)), Step(("HSET", key, field, token)),
                                  Step(("HPEXPIRE", key, millis, "FIELDS", 1, field))])
