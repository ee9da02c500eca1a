"""A seeded load of concurrent clients, and the history of what they saw, for the checks of serial_order.py.

One thread drives all connections. Each has one pipeline in flight, which ends with a unique PING. Requests are encoded
before the run and replies parsed after it, so that the node's loops, not this process, are busy at the same time.
"""

import collections
import hashlib
import itertools
import random
import selectors
from typing import Any, Callable, Iterator, Mapping, Sequence

import resp
from support import harness, placement
from support.serial_order import EVENT_CLASSES, EVENTS, STEADY_CHANNELS, Anomaly, Client, Line, Op

WORKERS = ["worker%d" % index for index in range(8)]
POPPERS = ["popper%d" % index for index in range(3)]
LISTENERS = ["resp2-listener", "resp3-listener"]  # send nothing during the run
SWITCHER = "resp2-switcher"  # subscribes and unsubscribes
READERS = ["resp3-reader0", "resp3-reader1"]  # also read keys and publish
SUBSCRIBERS = [*LISTENERS, SWITCHER, *READERS]
MONITORS = ["monitor0", "monitor1"]
NAMES = [*WORKERS, *POPPERS, *SUBSCRIBERS, *MONITORS]

CHANGING_CHANNEL = "weather"
TAGS = [placement.tag(shard, 8) for shard in range(8)]
QUEUES = [TAGS[1] + "queue", TAGS[6] + "queue"]
SILENCE_SECONDS = 60

# Every script runs its arguments as commands, and returns their replies.
BODY = ("local replies = {} for i, command in ipairs(ARGV) do local words = {} "
        "for word in string.gmatch(command, '%S+') do words[#words + 1] = word end "
        "replies[i] = redis.call(unpack(words)) end return replies")
SCRIPTS = {"legacy": BODY, "shebang": "#!lua\n" + BODY, "cross": "#!lua flags=allow-cross-slot-keys\n" + BODY,
           "read": "#!lua flags=no-writes\n" + BODY,
           "cross_read": "#!lua flags=no-writes,allow-cross-slot-keys\n" + BODY}
FUNCTIONS = {"shebang": "", "cross": "'allow-cross-slot-keys'", "read": "'no-writes'",
             "cross_read": "'no-writes', 'allow-cross-slot-keys'"}
LIBRARY = "#!lua name=serial\nlocal function run(KEYS, ARGV) %s end\n" % BODY + "".join(
    "redis.register_function{function_name='%s', callback=run, flags={%s}}\n" % one for one in FUNCTIONS.items())

Pipeline = list[Op]
Phase = dict[str, list[Pipeline]]


def command(*words: str) -> Op:
    return Op(words)


def transaction(*body: Op) -> list[Op]:
    return [command("MULTI"), Op(("EXEC",), body)]


class Load:
    """Draws the pipelines. Without `overwrite`, it keeps to what check_dependencies() can interpret."""

    def __init__(self, seed: int, cluster: bool, overwrite: bool) -> None:
        self.random = random.Random(seed)
        self.cluster, self.overwrite = cluster, overwrite
        self._numbers = itertools.count()

    def phases(self, pipelines: int) -> list[Phase]:
        """Subscribe; work; release the blocked clients; read the final state; collect the last messages."""
        def draw(names: Sequence[str], unit: Callable[[], list[Op]]) -> Phase:
            return {name: [[op for _ in range(self.random.choice((1, 4, 12, 24))) for op in unit()]
                           for _ in range(pipelines)] for name in names}

        subscribe: Phase = {name: [[*(command("SUBSCRIBE", channel) for channel in STEADY_CHANNELS),
                                    *([] if name == READERS[0] else [command("PSUBSCRIBE", EVENTS)])]]
                            for name in SUBSCRIBERS}
        work = {**draw(WORKERS, self._work), **draw(READERS, self._read_or_publish),
                **draw([SWITCHER], lambda: [self._switch()]),
                **{name: [self._pop() for _ in range(pipelines)] for name in POPPERS}}
        for name in WORKERS:  # A WATCH one round trip before its EXEC is often broken, even on one loop.
            for earlier, later in list(itertools.pairwise(work[name]))[::4]:
                tag = self._tag()
                earlier.append(command("WATCH", tag + "log"))
                later[:0] = transaction(*self._body([tag]))
        release = [command("RPUSH", queue, self._value()) for queue in QUEUES for _ in POPPERS]
        final = [command("LRANGE", key, "0", "-1") for key in (*QUEUES, *(tag + "log" for tag in TAGS))]
        return [subscribe, work, {WORKERS[0]: [release]}, {WORKERS[0]: [final]}, {name: [[]] for name in SUBSCRIBERS}]

    def _value(self) -> str:
        return "v%d" % next(self._numbers)

    def _tag(self) -> str:
        return self.random.choice(TAGS)

    def _publish(self) -> Op:
        return command("PUBLISH", self.random.choice((*STEADY_CHANNELS, CHANGING_CHANNEL)), self._value())

    def _switch(self) -> Op:
        return command(self.random.choice(("SUBSCRIBE", "UNSUBSCRIBE")), CHANGING_CHANNEL)

    def _read(self, tag: str) -> Op:
        if self.overwrite and self.random.random() < 0.4:
            return command("GET", tag + "text")
        return command("LLEN", tag + "log")

    def _write(self, tag: str) -> Op:
        if self.overwrite and self.random.random() < 0.5:
            return self.random.choice((command("SET", tag + "text", self._value()), command("DEL", tag + "text")))
        return command("RPUSH", tag + "log", self._value())

    def _any(self, tag: str) -> Op:
        chance = self.random.random()
        if chance < 0.45:
            return self._write(tag)
        if chance < 0.75:
            return self._read(tag)
        if chance < 0.95:
            return self._publish()
        if not self.overwrite:
            return command("KEYS", "*temp")
        # In a Redis 8.8 cluster, FLUSHDB in a transaction with keys does not break a WATCH in another slot.
        if chance > 0.995 and (harness.IS_SKEIN or not self.cluster):
            return command("FLUSHDB")
        return self.random.choice((command("DBSIZE"), command("KEYS", "*")))

    def _body(self, tags: Sequence[str]) -> list[Op]:
        """Commands of a transaction or script. It pushes to at most one queue."""
        body = [self._any(self.random.choice(tags)) for _ in range(self.random.randint(1, 4))]
        if tags[0] + "queue" in QUEUES and self.random.random() < 0.1:
            body.insert(0, command("RPUSH", tags[0] + "queue", self._value()))
        if self.random.random() < 0.2:
            body += [command("SET", tags[0] + "temp", "1"), self._write(tags[-1]), command("DEL", tags[0] + "temp")]
        return body

    def _script(self, kind: str, keys: Sequence[str], body: Sequence[Op]) -> Op:
        calls = [("EVAL", SCRIPTS[kind]), *2 * [("EVALSHA", hashlib.sha1(SCRIPTS[kind].encode()).hexdigest())]]
        name, script = self.random.choice(calls + 2 * [("FCALL", kind)] if kind in FUNCTIONS else calls)
        if "read" in kind and self.random.random() < 0.5:
            name += "_RO"
        return Op((name, script, str(len(keys)), *keys, *(op.text() for op in body)), body)

    def _work(self) -> list[Op]:
        tag, other = self.random.sample(TAGS, 2)
        declared = [tag + "log"] if self.random.random() < 0.7 else []
        chance = self.random.random()
        if chance < 0.01:
            return [self._write(tag), command("RPUSH", self.random.choice(QUEUES), self._value())]
        if chance < 0.55:
            return [self._any(tag)]
        if chance < 0.75:
            body = self._body([tag] if self.cluster else [tag, other])
            if self.random.random() < 0.2:
                body.append(self._script(self.random.choice(("legacy", "shebang")), [tag + "log"], self._body([tag])))
            watch = [command("WATCH", tag + "log"), self._read(other)] if self.random.random() < 0.3 else []
            return watch + transaction(*body)
        if chance < 0.83:
            return [self._script(self.random.choice(("legacy", "shebang")), declared, self._body([tag]))]
        if chance < 0.94:  # A write, then other slots in any order: locking them as they are met would deadlock.
            body = [self._write(tag), self._write(other), *self._body([self._tag(), other])]
            return [self._script(self.random.choice(("legacy", "cross")), declared, body)]
        if chance < 0.96:
            return [self._script("read", declared, [self._read(tag), self._read(tag)])]
        return [self._script(self.random.choice(("legacy", "cross_read")), declared,
                             [self._read(one) for one in (tag, other, self._tag(), tag)])]

    def _read_or_publish(self) -> list[Op]:
        tag, chance = self._tag(), self.random.random()
        if chance < 0.6:
            return [self._read(tag)]
        if chance < 0.8:
            return [self._publish()]
        if chance < 0.9:
            return [self._switch()]
        return transaction(self._read(tag), self._switch(), self._read(tag))

    def _pop(self) -> Pipeline:
        return [command("BLPOP", self.random.choice(QUEUES), "0"), *(self._read(self._tag()) for _ in range(3))]


def _frames(data: bytes) -> list[Any]:
    """Parses RESP2 or RESP3 whose strings contain no CRLF."""
    lines = collections.deque(data.decode().split("\r\n")[:-1])

    def frame() -> Any:
        line = lines.popleft()
        kind, rest = line[0], line[1:]
        if kind == "_" or rest == "-1":
            return None
        if kind in "*>":
            return [frame() for _ in range(int(rest))]
        if kind == "$":
            return lines.popleft()
        return int(rest) if kind == ":" else resp.Error(rest) if kind == "-" else rest

    frames = []
    while lines:
        frames.append(frame())
    return frames


class Recorder:
    """Runs a load on a connection for each of NAMES."""

    def __init__(self, connections: Mapping[str, resp.Client], monitored: bool) -> None:
        self._connections = connections
        self._monitors = MONITORS if monitored else []
        self._history = {name: Client(resp3=name.startswith("resp3")) for name in NAMES if name not in MONITORS}
        self._input = {name: bytearray() for name in NAMES}
        self._clock = itertools.count(1)
        self._pings = itertools.count()
        self._queued: dict[str, Iterator[tuple[Pipeline, bytes]]] = {}
        self._in_flight: dict[str, Pipeline] = {}
        self._selector = selectors.DefaultSelector()

    def run(self, phases: Sequence[Phase]) -> tuple[dict[str, Client], list[list[Line]]]:
        """Returns the history, and the lines of each monitor."""
        self._prepare()
        with self._selector:
            for name, connection in self._connections.items():
                self._selector.register(connection.socket, selectors.EVENT_READ, name)
            for phase in phases:
                self._run_phase(phase)
            self._run_phase({WORKERS[0]: [[]]})
            last = b'"%s"\r\n' % self._history[WORKERS[0]].ops[-1].words[1].encode()
            while not all(last in self._input[name] for name in self._monitors):
                self._receive()
        for name, client in self._history.items():
            client.received = [frame for frame in _frames(self._input[name]) if frame != "QUEUED"]
        return self._history, [self._monitor_lines(name) for name in self._monitors]

    def _prepare(self) -> None:
        first = self._connections[WORKERS[0]]
        first.call("CONFIG", "SET", "notify-keyspace-events", EVENT_CLASSES)
        first.call("FUNCTION", "LOAD", LIBRARY)
        for script in SCRIPTS.values():
            first.call("SCRIPT", "LOAD", script)
        for name, client in self._history.items():
            if client.resp3:
                self._connections[name].call("HELLO", 3)
        for name in self._monitors:
            self._connections[name].call("MONITOR")

    def _run_phase(self, phase: Phase) -> None:
        """Returns when all but the poppers are done. A popper's last pipeline may stay in flight for one more phase."""
        lingering = set(self._in_flight)
        self._queued = {name: iter([self._encode(one) for one in pipelines]) for name, pipelines in phase.items()}
        for name in phase:
            self._send_next(name)
        while any(name in lingering or name not in POPPERS for name in self._in_flight):
            self._receive()

    def _encode(self, pipeline: Pipeline) -> tuple[Pipeline, bytes]:
        ops = [*pipeline, command("PING", "end-%d." % next(self._pings))]
        return ops, b"".join(resp.encode(*one.words) for op in ops
                             for one in ([*op.body, op] if op.words == ("EXEC",) else [op]))

    def _send_next(self, name: str) -> None:
        for ops, request in itertools.islice(self._queued.get(name, ()), 1):
            now = next(self._clock)
            for op in ops:
                op.client, op.sent = name, now
            self._history[name].ops += ops
            self._in_flight[name] = ops
            self._connections[name].send_raw(request)

    def _receive(self) -> None:
        ready = self._selector.select(SILENCE_SECONDS)
        if not ready:
            raise Anomaly("deadlock or lost wake-up: no reply to\n" + "\n".join(
                "  %s: %s" % (name, ", ".join(op.text() for op in ops)) for name, ops in self._in_flight.items()))
        finished = []
        for key, _ in ready:
            name, data = key.data, self._connections[key.data].socket.recv(1 << 18)
            if not data:
                raise resp.Closed("the server closed the connection of " + name)
            buffer = self._input[name]
            buffer += data
            if name in self._in_flight and (
                    self._in_flight[name][-1].words[1].encode() + b"\r\n" in buffer[-len(data) - 32:]):
                now = next(self._clock)
                for op in self._in_flight.pop(name):
                    op.answered = now
                finished.append(name)
        for name in finished:  # together, so that the pipelines overlap
            self._send_next(name)

    def _monitor_lines(self, monitor: str) -> list[Line]:
        names = {"%s:%d" % connection.socket.getsockname(): name for name, connection in self._connections.items()}
        lines = []
        for text in _frames(self._input[monitor]):
            head, words = text.split('] "', 1)
            source = head.split()[-1]
            if names.get(source) not in MONITORS:
                lines.append((names.get(source, source), tuple(words[:-1].replace("\\n", "\n").split('" "'))))
        return lines
