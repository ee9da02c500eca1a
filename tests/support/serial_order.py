"""Checks that one serial order explains what concurrent clients saw. serial_load.py records the histories.

check_witness() takes the order from MONITOR and replays it on a model. check_dependencies() needs no monitor: it
derives from the replies which operations must precede which, and looks for a cycle. Both raise Anomaly.
"""

import collections
import dataclasses
import fnmatch
import graphlib
import itertools
from typing import Any, Iterator, Mapping, Sequence

Words = tuple[str, ...]
Line = tuple[str, Words]  # of MONITOR: the client's name or "lua", and the command

KEYSPACE = "__keyspace@0__:"
EVENTS = KEYSPACE + "*"
EVENT_CLASSES = "Kg$l"
STEADY_CHANNELS = ("news", "sport")  # Every subscriber has these from before the first PUBLISH to the end.
SCRIPT_COMMANDS = ("EVAL", "EVALSHA", "EVAL_RO", "EVALSHA_RO", "FCALL", "FCALL_RO")


class Anomaly(AssertionError):
    """No serial order explains the history."""


@dataclasses.dataclass(eq=False)
class Op:
    """One step of the serial order: a command, or EXEC or a script with the commands in `body`."""

    words: Words
    body: Sequence["Op"] = ()
    client: str = ""
    sent: int = 0  # logical time, no later than the request
    answered: int = 0  # logical time, no earlier than the reply

    def text(self) -> str:
        if self.body:
            return "%s[%s]" % (self.words[0], "; ".join(op.text() for op in self.body))
        return " ".join(self.words)

    def __str__(self) -> str:
        return "%s: %s" % (self.client, self.text())


@dataclasses.dataclass
class Client:
    ops: list[Op] = dataclasses.field(default_factory=list)
    received: list[Any] = dataclasses.field(default_factory=list)  # replies and messages, without QUEUED
    resp3: bool = False


History = Mapping[str, Client]


def is_message(frame: Any) -> bool:
    return isinstance(frame, list) and frame[:1] in (["message"], ["pmessage"])


# ---- With MONITOR as the witness -------------------------------------------------------------------------------------

class Unordered(list):
    """A reply whose elements may come in any order."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, list) and sorted(self) == sorted(other)


class Model:
    """A single-threaded server for the commands of the load. `output` is what each client should receive."""

    def __init__(self, history: History) -> None:
        self.history = history
        self.output: dict[str, list[tuple[Any, Op]]] = {name: [] for name in history}
        self.blocked: dict[str, Op] = {}  # by client, oldest first
        self._data: dict[str, Any] = {}
        self._subscriptions: dict[str, set[str]] = {name: set() for name in history}
        self._watchers: dict[str, set[str]] = collections.defaultdict(set)
        self._aborted: set[str] = set()
        self._messages: list[tuple[str, Any]] = []

    def step(self, op: Op) -> tuple[list[Line], list[Op]]:
        """Runs an operation, then serves blocked clients. Returns its MONITOR lines and the operations answered."""
        lines: list[Line] = []
        answered = []
        if op.words[0] == "BLPOP" and op.words[1] not in self._data:
            lines.append((op.client, op.words))
            self.blocked[op.client] = op
        else:
            self._answer(op, lines)
            answered.append(op)
        for waiter in list(self.blocked.values()):
            if waiter.words[1] in self._data:
                del self.blocked[waiter.client]
                self._answer(waiter, [])
                answered.append(waiter)
        return lines, answered

    def _answer(self, op: Op, lines: list[Line]) -> None:
        self.output[op.client].append((self._run(op, op.client, lines), op))
        for name, message in self._messages:  # A client's own messages follow its reply.
            self.output[name].append((message, op))
        self._messages.clear()

    def _run(self, op: Op, client: str, lines: list[Line]) -> Any:
        if op.words[0] == "EXEC":
            replies = None if client in self._aborted else [self._run(inner, client, lines) for inner in op.body]
            for watchers in (self._aborted, *self._watchers.values()):
                watchers.discard(client)
            lines.append((client, op.words))
            return replies
        lines.append((client, op.words))
        if op.words[0] in SCRIPT_COMMANDS:
            return [self._run(inner, "lua", lines) for inner in op.body]
        return self._command(client, op.words)

    def _command(self, client: str, words: Words) -> Any:
        data = self._data
        match words:
            case ("MULTI",):
                return "OK"
            case ("PING", text):
                return ["pong", text] if self._subscriptions[client] and not self.history[client].resp3 else text
            case ("WATCH", key):
                self._watchers[key].add(client)
                return "OK"
            case ("GET", key):
                return data.get(key)
            case ("SET", key, value):
                data[key] = value
                self._changed(key, "set")
                return "OK"
            case ("DEL", key):
                if data.pop(key, None) is None:
                    return 0
                self._changed(key, "del")
                return 1
            case ("RPUSH", key, value):
                data.setdefault(key, []).append(value)
                self._changed(key, "rpush")
                return len(data[key])
            case ("LLEN", key):
                return len(data.get(key, ()))
            case ("LRANGE", key, "0", "-1"):
                return list(data.get(key, ()))
            case ("BLPOP", key, "0"):
                value = data[key].pop(0)
                self._changed(key, "lpop")
                if not data[key]:
                    self._command(client, ("DEL", key))
                return [key, value]
            case ("DBSIZE",):
                return len(data)
            case ("KEYS", pattern):
                return Unordered(fnmatch.filter(data, pattern))
            case ("FLUSHDB",):
                for key in data:
                    self._aborted |= self._watchers[key]
                data.clear()
                return "OK"
            case ("PUBLISH", channel, text):
                return self._publish(channel, ["message", channel, text])
            case ("SUBSCRIBE" | "PSUBSCRIBE" | "UNSUBSCRIBE" as name, channel):
                held = self._subscriptions[client]
                (held.discard if name == "UNSUBSCRIBE" else held.add)(channel)
                return [name.lower(), channel, len(held)]
        raise ValueError("the model does not know %r" % (words,))

    def _changed(self, key: str, event: str) -> None:
        self._aborted |= self._watchers[key]
        self._publish(EVENTS, ["pmessage", EVENTS, KEYSPACE + key, event])

    def _publish(self, subscription: str, message: list[str]) -> int:
        receivers = [name for name, held in self._subscriptions.items() if subscription in held]
        self._messages += [(name, message) for name in receivers]
        return len(receivers)


def check_witness(history: History, monitors: Sequence[Sequence[Line]]) -> None:
    """The monitors agree, and their order explains every reply and message."""
    witness = monitors[0]
    for other in monitors[1:]:
        for at, (one, two) in enumerate(itertools.zip_longest(witness, other)):
            if one != two:
                raise Anomaly("the monitors disagree at line %d: %s and %s" % (at, one, two))
    model = _replay(history, witness)
    for name, client in history.items():
        pairs = itertools.zip_longest(client.received, model.output[name], fillvalue=("nothing", None))
        for at, (got, (expected, cause)) in enumerate(pairs):
            if not expected == got:
                raise Anomaly("%s received %r as frame %d, but MONITOR's order gives %r, from %s"
                              % (name, got, at, expected, cause))


def _replay(history: History, witness: Sequence[Line]) -> Model:
    model = Model(history)
    waiting = {name: collections.deque(client.ops) for name, client in history.items()}
    last_sent = Op(())
    at = 0
    while at < len(witness):
        name = witness[at][0]
        if not waiting.get(name) or name in model.blocked:
            raise Anomaly("MONITOR line %d is unexpected: %s" % (at, witness[at]))
        op = waiting[name].popleft()
        lines, answered = model.step(op)
        for line in lines:
            if at == len(witness) or witness[at] != line:
                raise Anomaly("an operation is out of order or not contiguous: MONITOR line %d is %s, not %s, of %s"
                              % (at, witness[at:at + 1], line, op))
            at += 1
        last_sent = max(last_sent, op, key=lambda one: one.sent)
        for done in answered:
            if done.answered < last_sent.sent:
                raise Anomaly("real-time order: (%s) was answered before (%s) was sent, but follows it"
                              % (done, last_sent))
    for ops in waiting.values():
        if ops:
            raise Anomaly("MONITOR does not show %s" % ops[0])
    return model


# ---- Without a witness -----------------------------------------------------------------------------------------------

Call = tuple[Op, Words, Any]  # a command that ran, with the operation that contains it and its reply


class Graph:
    """What must precede what. A node is an operation or a logical time."""

    def __init__(self) -> None:
        self._before: dict[Op | int, dict[Op | int, str]] = collections.defaultdict(dict)

    def add(self, first: Op | int, second: Op | int, reason: str) -> None:
        if first != second:
            self._before[second].setdefault(first, reason)

    def check(self) -> None:
        try:
            graphlib.TopologicalSorter(self._before).prepare()
        except graphlib.CycleError as error:
            cycle = min((self._shortest_cycle(node) for node in error.args[1][:50]), key=len)
            raise Anomaly("dependency cycle:\n" + "\n".join(
                "  (%s) precedes the next: %s" % (first, self._before[second][first])
                for first, second in itertools.pairwise(cycle) if isinstance(first, Op))) from None

    def _shortest_cycle(self, start: Op | int) -> list[Op | int]:
        following: dict[Op | int, Op | int] = {}
        frontier = collections.deque([start])
        while start not in following:
            node = frontier.popleft()
            for earlier in self._before[node]:
                if earlier not in following:
                    following[earlier] = node
                    frontier.append(earlier)
        cycle = [start, following[start]]
        while cycle[-1] != start:
            cycle.append(following[cycle[-1]])
        return cycle


def check_dependencies(history: History) -> None:
    """For a load in which all values are unique, and keys are of three kinds:

    * a `log` is a list that only grows, so its length is its version;
    * a `queue` is a list that BLPOP takes from;
    * a `temp` key is deleted by the transaction or script that sets it, so KEYS never finds one.
    """
    graph = Graph()
    calls = [call for name in history for call in _calls_of(name, history[name])]
    writers = _order_logs(graph, calls)
    _order_queues(graph, calls)
    for op, words, reply in calls:
        if words[0] == "KEYS" and reply:
            raise Anomaly("(%s) saw %s, from the middle of a transaction or script" % (op, reply))
    for name, client in history.items():
        _order_received(graph, name, client, calls, writers)
    ops = [op for client in history.values() for op in client.ops]
    for op in ops:
        graph.add(op.sent, op, "real time")
        graph.add(op, op.answered, "it was answered before the next was sent")
    for earlier, later in itertools.pairwise(sorted({time for op in ops for time in (op.sent, op.answered)})):
        graph.add(earlier, later, "real time")
    graph.check()


def _calls_of(name: str, client: Client) -> Iterator[Call]:
    def flatten(outer: Op, op: Op, reply: Any) -> Iterator[Call]:
        if isinstance(reply, Exception) or is_message(reply):
            raise Anomaly("(%s) was answered with %r" % (outer, reply))
        if not op.body:
            yield outer, op.words, reply
        elif reply is not None:  # None: WATCH aborted it
            if not isinstance(reply, list) or len(reply) != len(op.body):
                raise Anomaly("(%s) was answered with %r" % (outer, reply))
            for inner, part in zip(op.body, reply):
                yield from flatten(outer, inner, part)

    replies = [frame for frame in client.received if not is_message(frame)]
    for op, reply in zip(client.ops, replies):
        yield from flatten(op, op, reply)
    if len(replies) != len(client.ops):
        raise Anomaly("%s received %d replies to %d requests" % (name, len(replies), len(client.ops)))


def _order_logs(graph: Graph, calls: Sequence[Call]) -> dict[str, list[Op]]:
    """Returns the writers of each log, in order."""
    appends = collections.defaultdict(list)
    for op, words, reply in calls:
        if words[0] == "RPUSH" and "log" in words[1]:
            appends[words[1]].append((reply, words[2], op))
    writers: dict[str, list[Op]] = collections.defaultdict(list)
    for key, some in appends.items():
        some.sort(key=lambda append: append[0])
        for version, (length, _, op) in enumerate(some, 1):
            if length != version:
                raise Anomaly("lost or repeated write: append %d to %s returned %d, in %s" % (version, key, length, op))
            writers[key].append(op)
        for first, second in itertools.pairwise(writers[key]):
            graph.add(first, second, "it appended to %s first" % key)
    for op, words, reply in calls:
        if words[0] in ("LLEN", "LRANGE") and "log" in words[1]:
            key, version = words[1], reply if words[0] == "LLEN" else len(reply)
            values = (value for _, value, _ in appends[key])
            if version > len(writers[key]) or words[0] == "LRANGE" and reply != list(itertools.islice(values, version)):
                raise Anomaly("(%s) read a state of %s that no write produced" % (op, key))
            if version > 0:
                graph.add(writers[key][version - 1], op, "the next read its append to %s" % key)
            if version < len(writers[key]):
                graph.add(op, writers[key][version], "it did not see the next one's append to %s" % key)
    return writers


def _order_queues(graph: Graph, calls: Sequence[Call]) -> None:
    """The load ends with an LRANGE of each queue."""
    pushed = {words[2]: op for op, words, _ in calls if words[0] == "RPUSH" and "queue" in words[1]}
    for op, words, reply in calls:
        if words[0] in ("BLPOP", "LRANGE") and "queue" in words[1]:
            for value in reply[1:] if words[0] == "BLPOP" else reply:
                if value not in pushed:
                    raise Anomaly("(%s) got %s, which was not in the queue" % (op, value))
                graph.add(pushed.pop(value), op, "the next got its element %s" % value)
    if pushed:
        raise Anomaly("lost queue elements: %s" % sorted(pushed))


def _order_received(graph: Graph, name: str, client: Client, calls: Sequence[Call],
                    writers: Mapping[str, Sequence[Op]]) -> None:
    """A connection receives replies and messages in the order of their operations, and misses none."""
    subscriptions = {op.words[1] for op in client.ops if op.words[0] in ("SUBSCRIBE", "PSUBSCRIBE")}
    messages = {words[1:]: op for op, words, _ in calls if words[0] == "PUBLISH"}
    events = {KEYSPACE + key: collections.deque(ops) for key, ops in writers.items() if EVENTS in subscriptions}
    requests = iter(client.ops)
    causes = []
    for frame in client.received:
        if not is_message(frame):
            causes.append(next(requests))
        elif frame[0] == "message" and tuple(frame[1:]) in messages:
            causes.append(messages.pop(tuple(frame[1:])))
        elif frame[0] == "pmessage" and events.get(frame[2]):
            causes.append(events[frame[2]].popleft())
        elif frame[0] == "message" or "log" in frame[2]:
            raise Anomaly("%s received %r too often" % (name, frame))
    missed = [op for (channel, _), op in messages.items() if channel in STEADY_CHANNELS and channel in subscriptions]
    for op in itertools.chain(missed, *events.values()):
        raise Anomaly("%s missed a message from %s" % (name, op))
    for first, second in itertools.pairwise(causes):
        graph.add(first, second, "%s received its reply or message first" % name)
