"""One serial order explains all that concurrent clients see, whatever the number of loops and storage shards.

SERIAL_SEED repeats a load, though not the timing of its threads. SERIAL_PIPELINES makes it longer.
"""

import os
import random

import pytest

from support import placement, serial_load, serial_order
from support.serial_load import command, transaction
from support.serial_order import Anomaly, Client

PIPELINES = int(os.environ.get("SERIAL_PIPELINES", 40))  # of each client
LAYOUTS = [*(("cluster", loops, loops) for loops in (1, 2, 4, 8)), ("cluster", 2, 8),
           *(("standalone", loops, 1) for loops in (1, 2, 4, 8))]
CORE = {"monitor-cluster-4x4", "cycles-cluster-4x4", "cycles-standalone-2x1"}


def cases():
    for check in ("monitor", "cycles"):
        for layout in LAYOUTS:
            name = "%s-%s-%dx%d" % (check, *layout)
            yield pytest.param(check, *layout, id=name, marks=[pytest.mark.core] if name in CORE else [])


@pytest.mark.slow
@pytest.mark.parametrize("check, mode, loops, shards", cases())
def test_one_serial_order_explains_what_clients_saw(make_node, check, mode, loops, shards):
    seed = int(os.environ.get("SERIAL_SEED") or random.randrange(1 << 32))
    print("SERIAL_SEED=%d" % seed)
    cluster, monitored = mode == "cluster", check == "monitor"
    node = make_node(client_loops=loops, storage_shards=shards, appendonly="yes" if seed % 2 else "no",
                     **({"cluster_bootstrap": "yes"} if cluster else {"cluster_enabled": "no"})).start()
    if cluster:
        node.await_state("ok")
    phases = serial_load.Load(seed, cluster, overwrite=monitored).phases(PIPELINES)
    with placement.spread_clients(node, len(serial_load.NAMES)) as connections:
        history, monitors = serial_load.Recorder(dict(zip(serial_load.NAMES, connections)), monitored).run(phases)
    if monitored:
        serial_order.check_witness(history, monitors)
    else:
        serial_order.check_dependencies(history)


# ---- The checks reject planted anomalies -----------------------------------------------------------------------------

def example():
    """A correct history and its witness: two writers, a reader that starts after them, and two subscribers."""
    def client(name, sent, answered, ops, received):
        for op in ops:
            op.client, op.sent, op.answered = name, sent, answered
        return name, Client(ops, received)

    def write(value):
        return transaction(command("RPUSH", "log1", value), command("RPUSH", "log2", value),
                           command("PUBLISH", "news", value))

    history = dict([
        *(client(name, 1, 2, [command("SUBSCRIBE", "news")],
                 [["subscribe", "news", 1], ["message", "news", "a"], ["message", "news", "b"]]) for name in "xy"),
        client("a", 3, 5, write("a"), ["OK", [1, 1, 2]]),
        client("b", 4, 6, write("b"), ["OK", [2, 2, 2]]),
        client("reader", 7, 8, [command("LLEN", "log1"), command("LLEN", "log2")], [2, 2])])
    witness = [(name, one.words) for name in history for op in history[name].ops for one in (*op.body, op)]
    return history, [witness, list(witness)]


def subscribers_disagree(history, monitors):
    history["y"].received[1:] = history["y"].received[:0:-1]


def messages_contradict_writes(history, monitors):
    for name in "xy":
        history[name].received[1:] = history[name].received[:0:-1]


def message_is_lost(history, monitors):
    history["x"].received.pop()


def write_is_lost(history, monitors):
    history["b"].received[1][0] = 1


def transactions_interleave(history, monitors):
    history["a"].received[1][1], history["b"].received[1][1] = 2, 1
    for witness in monitors:
        witness[4:9] = [*witness[7:9], *witness[4:7]]


def pipeline_is_reordered(history, monitors):
    for op in history["reader"].ops:
        op.sent = 3
    history["reader"].received = [2, 1]
    for witness in monitors:
        witness.insert(7, witness.pop())


def read_is_stale(history, monitors):
    history["reader"].received = [1, 1]
    for witness in monitors:
        witness[7:] = [*witness[-2:], *witness[7:-2]]


def test_the_checks_accept_a_correct_history():
    history, monitors = example()
    serial_order.check_witness(history, monitors)
    serial_order.check_dependencies(history)


@pytest.mark.parametrize("plant, by_witness, by_dependencies", [
    (subscribers_disagree, "y received", "cycle"), (messages_contradict_writes, "x received", "cycle"),
    (message_is_lost, "x received", "missed"), (write_is_lost, "b received", "lost or repeated"),
    (transactions_interleave, "not contiguous", "cycle"), (pipeline_is_reordered, "out of order", "cycle"),
    (read_is_stale, "real-time", "answered before")])
def test_the_checks_reject_an_anomaly(plant, by_witness, by_dependencies):
    history, monitors = example()
    plant(history, monitors)
    with pytest.raises(Anomaly, match=by_witness):
        serial_order.check_witness(history, monitors)
    with pytest.raises(Anomaly, match=by_dependencies):
        serial_order.check_dependencies(history)


def test_monitors_must_agree():
    history, monitors = example()
    monitors[1][:2] = monitors[1][1::-1]
    with pytest.raises(Anomaly, match="monitors disagree"):
        serial_order.check_witness(history, monitors)
