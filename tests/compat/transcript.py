"""What one server answers to a scenario, without the parts that depend on time, chance or hash table order."""

import dataclasses
import decimal
import hashlib
import re
import time
from typing import Any, Sequence

import launcher
import resp

Words = Sequence[Any]

# A scenario sets expirations either far in the future or as a multiple of TTL_STEP seconds from now. Both give the
# same reply whenever the scenario runs, and none of them passes meanwhile.
FAR_FUTURE = 9_000_000_000  # Unix time, in seconds
TTL_STEP = 5000

# Commands that return an expiration: its units per second, and whether it is relative to the present.
_EXPIRATIONS = {b"TTL": (1, True), b"PTTL": (1000, True), b"EXPIRETIME": (1, False), b"PEXPIRETIME": (1000, False)}
# Commands whose replies are in no particular order, and the number of elements that belong together.
_UNORDERED = {b"KEYS": 1, b"HKEYS": 1, b"HVALS": 1, b"HGETALL": 2, b"SMEMBERS": 1, b"SINTER": 1, b"SUNION": 1,
              b"SDIFF": 1, b"SPOP": 1, b"HSCAN": 2, b"SSCAN": 1, b"ZSCAN": 2}


class _Received(resp.Client):
    """Reads replies from bytes instead of a socket."""

    def __init__(self, raw: bytes, sets_as_lists: bool = False) -> None:
        self._buffer, self._at, self._sets_as_lists = raw, 0, sets_as_lists

    def _line(self) -> bytes:
        line: bytes = super()._line()
        return b"*" + line[1:] if self._sets_as_lists and line[:1] == b"~" else line


def parse(raw: bytes) -> Any:
    """The value of a reply. Sets are returned as lists, because their members may be maps."""
    return _Received(raw, sets_as_lists=True).reply()


def elements_of(raw: bytes) -> tuple[bytes, list[bytes]]:
    """The header of an aggregate reply, and its raw elements."""
    header, _, body = raw.partition(b"\r\n")
    reader = _Received(body)
    return header, [reader.raw_reply() for _ in range(int(header[1:]) * (2 if header[:1] == b"%" else 1))]


def _sorted(raw: bytes, together: int) -> bytes:
    header, elements = elements_of(raw)
    return b"\r\n".join([header, b"".join(sorted(
        b"".join(elements[first:first + together]) for first in range(0, len(elements), together)))])


def _expiration(value: int, per_second: int, relative: bool) -> bytes:
    if value < 0:
        return b"%d" % value
    now = time.time()
    at = value / per_second + (now if relative else 0)
    if at < FAR_FUTURE - TTL_STEP:
        return b"in %d s" % (round((at - now) / TTL_STEP) * TTL_STEP)
    return b"at about %.6g" % at if relative else b"at %d" % value


def _as_double(match: re.Match[bytes]) -> bytes:
    try:
        shortest = repr(float(match[1]))
    except ValueError:
        return match[0]
    # Python writes 1e-05 and 1e-07, where the servers write 0.00001 and 1e-7.
    text = (str(decimal.Decimal(shortest)).lower() if "e-0" in shortest else shortest).encode()
    return b"$%d\r\n%s" % (len(text), text)


def _shortest_doubles(raw: bytes) -> bytes:
    """For about one double in a thousand, Redis prints more digits than are needed to identify it."""
    def shortest(match: re.Match[bytes]) -> bytes:
        digits = repr(float(match[2]))
        text = (format(decimal.Decimal(digits).normalize(), "e") if b"e" in match[2] else digits).encode()
        return (b"," if match[1] == b"," else b"$%d\r\n" % len(text)) + text
    return re.sub(rb"(,|\$\d+\r\n)(?=[-.\d]{17})(-?\d+\.\d+(?:e[-+]\d+)?)(?=\r\n)", shortest, raw)


# Fields of XINFO that depend on time, or on how the server stores a stream, or that only Redis has.
_STREAM_TIMES = (b"idle", b"inactive", b"seen-time", b"active-time")
_STREAM_INTERNALS = (b"radix-tree-", b"idmp-", b"pids-", b"iids-", b"nacked-count")


def _stream_info(value: Any) -> Any:
    """A reply of XINFO, or a part of one. Of a time, only whether it is set remains."""
    if isinstance(value, list) and value[:1] in ([b"name"], [b"length"]):
        value = dict(zip(value[::2], value[1::2]))
    if not isinstance(value, dict):
        return [_stream_info(element) for element in value] if isinstance(value, list) else value
    return [(name, field >= 0 if name in _STREAM_TIMES else
             _without_times(field) if name == b"pending" and isinstance(field, list) else _stream_info(field))
            for name, field in value.items() if not name.startswith(_STREAM_INTERNALS)]


def _without_times(pending: list[list[Any]]) -> list[list[Any]]:
    return [entry[:-2] + entry[-1:] for entry in pending]


def canonical(words: Words, raw: bytes) -> bytes:
    name = _bytes(words[0]).upper()
    if name.startswith(b"Z"):  # The peers keep the sign of a zero score in one encoding only.
        raw = raw.replace(b"$2\r\n-0\r\n", b"$1\r\n0\r\n").replace(b",-0\r\n", b",0\r\n")
    if name.startswith(b"GEO") or name == b"ZRANGE":
        raw = _shortest_doubles(raw)
    if name.removeprefix(b"H") in _EXPIRATIONS and raw[:1] in b":*":
        values = parse(raw)
        return raw[:1] + b", ".join(_expiration(value, *_EXPIRATIONS[name.removeprefix(b"H")])
                                    for value in (values if isinstance(values, list) else [values]))
    if name in _UNORDERED and raw[:1] in b"*~%":
        if name.endswith(b"SCAN"):
            cursor, page = elements_of(raw)[1]
            if name == b"ZSCAN":  # The peers print the scores of a large set with 17 digits.
                page = re.sub(rb"\$\d+\r\n(-?\d[-+.\de]{15,})(?=\r\n)", _as_double, page)
            return cursor + _sorted(page, _UNORDERED[name])
        return _sorted(raw, _UNORDERED[name])
    if name == b"XINFO" and raw[:1] in b"*%":
        return b"%d maps: %r" % (raw.count(b"\n%") + raw.startswith(b"%"), _stream_info(parse(raw)))
    if name == b"XPENDING" and len(words) > 3 and raw[:1] == b"*":
        return b"%r" % _without_times(parse(raw))
    if name == b"SCAN" and raw[:1] == b"*":  # Session.scan() compares complete iterations.
        return b"a page"
    if name == b"RANDOMKEY" and raw[:1] == b"$" and parse(raw) is not None:
        return b"a key"
    return raw


def _bytes(word: Any) -> bytes:
    return word if isinstance(word, bytes) else str(word).encode()


def _text(raw: bytes) -> str:
    return raw.decode("latin-1").encode("unicode_escape").decode()


@dataclasses.dataclass
class Transcript:
    """Both dictionaries have the same keys: positions in the scenario, or names of facts."""

    questions: dict[str, str] = dataclasses.field(default_factory=dict)
    replies: dict[str, str] = dataclasses.field(default_factory=dict)

    def digest(self) -> str:
        """Identifies the sequence of commands."""
        commands = [text for key, text in self.questions.items() if key.isdigit()]
        return hashlib.sha1("\n".join(commands).encode()).hexdigest()


class Session:
    """A connection that keeps a transcript. What a scenario adds to it must not depend on the replies."""

    def __init__(self, server: launcher.Server, client: resp.Client) -> None:
        self.server = server
        self.client = client  # for commands that are not compared
        self.transcript = Transcript()

    def note(self, question: str, reply: bytes) -> None:
        key = str(len(self.transcript.replies))
        self.transcript.questions[key], self.transcript.replies[key] = question, _text(reply)

    def fact(self, name: str, value: object) -> None:
        """A reply that is compared by name, and that another server may not have."""
        self.transcript.questions[name], self.transcript.replies[name] = name, str(value)

    def raw(self, *words: Any) -> bytes:
        """Runs a command without comparing its reply."""
        self.client.send(*words)
        return self.client.raw_reply()

    def call(self, *words: Any, question: str = "") -> bytes:
        """`question` stands for a command whose words differ between servers."""
        raw = self.raw(*words)
        self.note(question or _text(b" ".join(map(_bytes, words))), canonical(words, raw))
        return raw

    def pipeline(self, commands: Sequence[Words]) -> None:
        """The peers get one command at a time, because Redis 8.8 can stall in a pipeline that contains AUTH."""
        singly = launcher.is_peer(self.server.binary)
        if not singly:
            self.client.send_raw(b"".join(resp.encode(*words) for words in commands))
        for words in commands:
            question = _text(b" ".join(map(_bytes, words)))
            try:
                if singly:
                    self.client.send(*words)
                self.note(question, canonical(words, self.client.raw_reply()))
            except OSError as error:
                raise ConnectionError("%s does not answer %s: %s" % (self.server.binary, question, error)) from error

    def keys(self, *options: Any) -> list[bytes]:
        found, cursor = set(), b"0"
        while True:
            cursor, page = self.client.call("SCAN", cursor, *options)
            found.update(page)
            if cursor == b"0":
                return sorted(found)

    def scan(self, *options: Any) -> None:
        self.note("a complete SCAN " + _text(b" ".join(map(_bytes, options))), b" ".join(self.keys(*options)))

    def contents(self, key: Any) -> bytes:
        """The type, value and expiration of a key."""
        kind = self.client.call("TYPE", key)
        reads = {b"string": ["GET"], b"hash": ["HGETALL"], b"list": ["LRANGE", 0, -1], b"set": ["SMEMBERS"],
                 b"zset": ["ZRANGE", 0, -1, "WITHSCORES"], b"stream": ["XRANGE", "-", "+"]}
        if kind == b"none":
            return kind
        return b" ".join([kind, *(canonical(words, self.raw(words[0], key, *words[1:]))
                                  for words in (reads[kind], ["PEXPIRETIME"]))])
