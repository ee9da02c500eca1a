"""What redis-benchmark cannot send, sent by a client of our own: transactions, and commands that need one another.

The bytes are made beforehand, and each operation has one right answer: so the client keeps up with the server.
"""

import os
import random
from typing import Callable, NamedTuple, Optional

import resp

RANDOM = "__rand_int__"
VALUE = "value:0123456789"
OK = b"+OK\r\n"


class Operation(NamedTuple):
    """Commands that are sent together, and as how many operations they count. A word None is what DUMP says of a small
    string."""

    commands: list[tuple[Optional[str], ...]]
    answer: bytes
    counts: int = 1


THERE, BACK = "{%s}a" % RANDOM, "{%s}b" % RANDOM
STREAM = "stream:" + RANDOM
OPERATIONS = {
    "MULTI": Operation([("MULTI",), *(("SET", "{%s}%d" % (RANDOM, i), VALUE) for i in range(10)), ("EXEC",)],
                       OK + 10 * b"+QUEUED\r\n" + b"*10\r\n" + 10 * OK),
    "RENAME": Operation([("RENAME", THERE, BACK), ("RENAME", BACK, THERE)], OK + OK, 2),
    "RENAMENX": Operation([("RENAMENX", THERE, BACK), ("RENAMENX", BACK, THERE)], b":1\r\n:1\r\n", 2),
    "RESTORE": Operation([("RESTORE", THERE, "0", None, "REPLACE")], OK),
    # Each of the two changes the bit.
    "SETBIT": Operation([("SETBIT", "bits:" + RANDOM, "700", bit) for bit in "10"], b":0\r\n:1\r\n", 2),
    "XGROUP(CREATE+DESTROY)": Operation(
        [("XGROUP", "CREATE", STREAM, "new", "$"), ("XGROUP", "DESTROY", STREAM, "new")], OK + b":1\r\n", 2),
    "XGROUP(CREATECONSUMER+DELCONSUMER)": Operation(
        [("XGROUP", verb, STREAM, "group", "new") for verb in ("CREATECONSUMER", "DELCONSUMER")], b":1\r\n:0\r\n", 2),
}
# One entry's way through a consumer group, which counts as one operation.
STREAM_CYCLE = "XADD+XREADGROUP+XACK"
NAMES = {*OPERATIONS, STREAM_CYCLE}


def run(port: int, name: str, pipeline: int, operations: int, among: int, clients: int, core: int) -> int:
    """Sends about so many operations, `pipeline` at a time, on keys with numbers below `among`. How many they were."""
    if name == STREAM_CYCLE:
        return _run_stream_cycle(port, pipeline, operations, clients, core)
    operation = OPERATIONS[name]
    with resp.Client(port) as client:
        client.call("SET", "dumped", VALUE)
        payload = client.call("DUMP", "dumped")
    form = b"".join(resp.encode(*(payload if word is None else word for word in words)) for words in operation.commands)
    together = max(pipeline // operation.counts, 1)
    batches = [b"".join(form.replace(RANDOM.encode(), b"%012d" % random.randrange(among)) for _ in range(together))
               for _ in range(max(4000 // together, 100))]
    answer = together * operation.answer
    rounds = max(operations // (together * operation.counts * clients), 1)
    _exchange(port, rounds, clients, core, lambda number, i: (batches[(number * clients + i) % len(batches)], answer))
    return rounds * clients * together * operation.counts


def _run_stream_cycle(port: int, pipeline: int, operations: int, clients: int, core: int) -> int:
    """Each client has a stream of its own, so that the IDs and the answers are known beforehand."""
    def batch(number: int, i: int) -> tuple[bytes, bytes]:
        key, sent, answer = "cycle:%d" % i, b"", b""
        for entry in ("%d-1" % (number * together + n) for n in range(together)):
            sent += (resp.encode("XADD", key, entry, "field", VALUE) +
                     resp.encode("XREADGROUP", "GROUP", "group", "worker", "STREAMS", key, ">") +
                     resp.encode("XACK", key, "group", entry))
            answer += b"%s*1\r\n*2\r\n%s*1\r\n*2\r\n%s%s:1\r\n" % (
                _bulk(entry), _bulk(key), _bulk(entry), resp.encode("field", VALUE))
        return sent, answer

    together = max(pipeline // 3, 1)
    rounds = max(operations // (3 * together * clients), 1)
    batches = [[batch(number, i) for i in range(clients)] for number in range(rounds)]
    with resp.Client(port) as client:
        for key in ("cycle:%d" % i for i in range(clients)):
            client.pipeline([("DEL", key), ("XGROUP", "CREATE", key, "group", 0, "MKSTREAM")])
    _exchange(port, rounds, clients, core, lambda number, i: batches[number][i])
    return rounds * clients * together


def _bulk(text: str) -> bytes:
    return b"$%d\r\n%s\r\n" % (len(text), text.encode())


def _exchange(port: int, rounds: int, clients: int, core: int,
              batch: Callable[[int, int], tuple[bytes, bytes]]) -> None:
    """`batch(round, client)` gives what to send and the answer that must come."""
    before = os.sched_getaffinity(0)
    os.sched_setaffinity(0, {core})
    connections = [resp.Client(port, timeout=60) for _ in range(clients)]
    try:
        for number in range(rounds):
            for i, client in enumerate(connections):
                client.send_raw(batch(number, i)[0])
            for i, client in enumerate(connections):
                said, answer = b"", batch(number, i)[1]
                while len(said) < len(answer):
                    said += client.socket.recv(1 << 16) or b"-the connection has ended" + answer
                if said != answer:
                    raise RuntimeError("%r is answered %r" % (batch(number, i)[0][:100], said[:200]))
    finally:
        for client in connections:
            client.close()
        os.sched_setaffinity(0, before)
