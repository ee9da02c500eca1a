"""The test plays a source that breaks node/migration/PROTOCOL.md. The target says why it gives up, and keeps no key."""

import contextlib
import random
import socket
import struct
import uuid
from collections.abc import Callable

import pytest

import resp
from conftest import skein_only
from support import harness
from support.migrations import ended, move, stored, tags_of
from support.slot_flows import BEGIN, EFFECTS, END, ERROR, LAST, OK, PREPARE, RECORD_LEVEL, SYNC, frame
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
MOVING, STAYING = tags_of([0, harness.SLOTS - 1])


@pytest.fixture
def pair(make_cluster: Callable[..., list[harness.Node]]) -> list[harness.Node]:
    source, target = nodes = make_cluster(2, cluster_node_timeout=30000)
    source.call("SET", MOVING, "kept")
    target.call("SET", STAYING, "kept")
    return nodes


def refusal(pair: list[harness.Node], sent: bytes) -> str:
    """Imports one key of slot 0, sends that, and hangs up."""
    source, target = pair
    with socket.create_connection(("127.0.0.1", target.port), 30) as flow, flow.makefile("rb") as answers:
        flow.sendall(resp.encode("CLUSTER", "SLOTFLOW", 1, "IMPORT", uuid.uuid4().hex.zfill(40), source.node_id(),
                                 target.node_id(), 0, 0))
        assert answers.readline() == b"+OK\r\n"
        flow.sendall(frame(BEGIN, source.call("FUNCTION", "DUMP")) +
                     frame(EFFECTS, resp.encode("SET", MOVING, "wrong")) + frame(SYNC))
        accepted = frame(OK, RECORD_LEVEL) + frame(OK)
        assert answers.read(len(accepted)) == accepted and stored(target, [0]) == 1
        with contextlib.suppress(OSError):  # it may hang up first
            flow.sendall(sent)
            flow.shutdown(socket.SHUT_WR)
        job = ended(target)
    assert job["state"] == "failed"
    await_that(lambda: stored(target, [0]) == 0)
    assert source.call("GET", MOVING) == target.call("GET", STAYING) == b"kept"
    return job["message"]


def test_each_mistake_is_named(pair: list[harness.Node]) -> None:
    for sent, words in [(frame(EFFECTS, b"a")[:-1] + b"b", "damaged"),
                        (struct.pack("<IIQ", EFFECTS, 0, 1 << 63), "too long"),
                        (struct.pack("<IIQ", EFFECTS, 0, 1 << 33), "connection"),
                        (frame(99), "unexpected frame"),
                        (frame(END), "unexpected frame"),
                        (frame(LAST) + frame(END), "cutover was interrupted"),
                        (frame(EFFECTS, resp.encode("DEL", STAYING)), "slot"),
                        (frame(ERROR, b"two\nlines"), "says: two lines")]:
        assert words in refusal(pair, sent), sent
    move(*pair, 0, 0)
    assert pair[1].call("GET", MOVING) == b"kept"


@pytest.mark.parametrize("seed", range(2))
def test_frames_that_are_changed_at_random(pair: list[harness.Node], seed: int) -> None:
    dice = random.Random(seed)
    whole = [(EFFECTS, resp.encode(*words)) for words in (
        ["SET", MOVING + "a", "b"], ["RESTORE", MOVING, 0, pair[0].call("DUMP", MOVING)], ["FLUSHALL"],
        ["HSET", MOVING, "a", "b"], ["SELECT", 1])]
    whole += [(PREPARE, pair[0].call("FUNCTION", "DUMP")), (SYNC, b""), (LAST, b""), (END, b"")]

    def changed(data: bytes) -> bytes:
        at = dice.randrange(len(data) + 1)
        return data[:at] + dice.randbytes(dice.randrange(3)) + data[at + 1:] if dice.random() < 0.3 else data

    for _ in range(30):
        assert refusal(pair, changed(b"".join(frame(kind, changed(body)) for kind, body in dice.choices(whole, k=4))))
