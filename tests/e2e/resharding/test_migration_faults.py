"""A fault at every step of an atomic migration. A node halts at the named step (SKEIN_STOP_AT) while the fault is set.

By default each step gets one fault. MIGRATION_FAULTS=all gives it every one, for a target with and without slots.
"""

import contextlib
import errno
import itertools
import os
import pathlib
import re
import signal
from collections.abc import Callable, Iterator

import pytest

import faulty_disk
from conftest import skein_only
from support import clusters, harness, typed_keys
from support.clusters import join
from support.migrations import ENDED, Appender, begin, fill, jobs, move, stored, tags_of
from support.replicas import linked
from support.waits import await_that
from targets.partitions import Partitions

pytestmark = [skein_only, pytest.mark.slow]
STEPS = re.findall(r'"migrate\.([a-z-]+)"', (harness.ROOT / "storage/base/kill_point.h").read_text(encoding="utf-8"))
TARGET_STEPS = STEPS[STEPS.index("expected"):STEPS.index("taken") + 1]
FAULTS = ["source-full", "target-full", "source-killed", "source-silent", "target-gone", "both-killed", "source-gone",
          "target-killed", "target-silent", "source-cut", "both-cut", "target-cut"]
CASES = (list(itertools.product(STEPS, FAULTS, ["owner", "empty"])) if os.environ.get("MIGRATION_FAULTS") == "all"
         else list(zip(STEPS, itertools.cycle(FAULTS), itertools.cycle(["empty", "owner"]))))
SLOTS = range(4)
SETTINGS = {"client_loops": 1, "storage_shards": 2, "appendonly": "yes", "write_commit": "replica",
            "cluster_allow_replica_migration": "no"}


@pytest.fixture
def partitions() -> Iterator[Partitions[harness.Node]]:
    with contextlib.closing(Partitions(lambda node: node.process.pid if node.process else 0)) as made:
        yield made


def is_primary(node: harness.Node) -> bool:
    return bool(node.call("ROLE")[0] == b"master")


def has_halted(node: harness.Node) -> bool:
    return os.waitid(os.P_PID, node.process.pid, os.WSTOPPED | os.WNOHANG | os.WNOWAIT) is not None


def resume(nodes: list[harness.Node]) -> None:
    for node in nodes:
        node.process.send_signal(signal.SIGCONT)


def await_served_without(group: list[harness.Node], writer: Appender) -> None:
    primary, replica = group
    await_that(lambda: re.search(rb":%d@\S+ master,fail " % primary.port, replica.call("CLUSTER", "NODES")))
    writer.await_more()


def cut(side: str, groups: dict[str, list[harness.Node]], nodes: list[harness.Node], writer: Appender,
        partitions: Partitions[harness.Node]) -> None:
    """One primary from all nodes, or both from each other. Clients still reach them."""
    source, target = groups["source"][0], groups["target"][0]
    near, far = ([source], [target]) if side == "both" else (groups[side][:1], nodes)
    partitions.cut(near, far)
    partitions.cut(far, near)
    resume(nodes)
    if side == "both":
        await_that(lambda: jobs(source)[0]["state"] in ENDED, lambda: jobs(source))
        writer.await_more()
    else:
        await_served_without(groups[side], writer)
    partitions.heal()


def inflict(fault: str, groups: dict[str, list[harness.Node]], nodes: list[harness.Node], writer: Appender) -> None:
    side, what = fault.split("-")
    hit = [group[0] for name, group in groups.items() if side in (name, "both")]
    control = hit[0].folder / "control"
    for node in hit:
        if what == "full":
            control.write_text("pwritev fail %d\nfsync fail %d\n" % (errno.ENOSPC, errno.ENOSPC), encoding="ascii")
        elif what == "silent":
            node.freeze()
        else:
            node.kill()
            node.environment = {}
    resume([node for node in nodes if node not in hit or what == "full"])
    if what == "full":
        await_that(lambda: "No space left" in hit[0].log_text() or jobs(groups["source"][0])[0]["state"] in ENDED)
        control.unlink()
    elif what == "killed":
        for node in hit:
            node.start()
    else:
        await_served_without(groups[side], writer)
        if what == "gone":
            nodes.remove(hit[0])
        resume(nodes)


def await_calm(nodes: list[harness.Node], groups: dict[str, list[harness.Node]]) -> tuple[harness.Node, str]:
    """All agree on one owner, and only its group has keys. Returns it, and the name of the other group."""
    found = []

    def calm() -> bool:
        ports = {min(node.call("CLUSTER", "SLOTS"))[2][1] for node in nodes}
        if len(ports) != 1 or any(node.cluster_info()["cluster_state"] != "ok" for node in nodes):
            return False
        if any(job["state"] not in ENDED for node in nodes for job in jobs(node)):
            return False
        other = next(name for name, group in groups.items() if not ports & {node.port for node in group})
        found[:] = [(node, other) for node in nodes if node.port in ports and node.call("EXISTS", *tags_of([0])) == 0]
        return bool(found) and all(stored(node, SLOTS) == 0 for node in groups[other] if node in nodes)

    await_that(calm, lambda: "\n".join(node.log_text()[-1500:] for node in nodes))
    return found[0]


@pytest.mark.parametrize("step, fault, kind", CASES)
def test_nothing_is_lost_or_left(make_node: Callable[..., harness.Node], faulty_calls: pathlib.Path, step: str,
                                 fault: str, kind: str, partitions: Partitions[harness.Node]) -> None:
    def make(name: str) -> harness.Node:
        node = make_node(name, **SETTINGS)
        if fault.endswith("cut"):
            node.directives.update(cluster_announce_ip="127.0.0.2", repl_timeout=6)
            partitions.serve(node, "127.0.0.1", node.announced, (node.port, node.port + 10000))
        return node

    source, target = make("source"), make("target")
    for node in (source, target):
        node.environment = faulty_disk.Disk(faulty_calls, node.folder, node.folder / "control").environment()
    halting = target if step in TARGET_STEPS else source
    halting.environment["SKEIN_STOP_AT"] = "migrate." + step
    nodes = [source, make("second"), target if kind == "owner" else make("third")]
    clusters.form(nodes)
    if kind == "empty":
        join(nodes, target)
    groups = {name: [node, join(nodes, make(name + "-replica"), node)]
              for name, node in (("source", source), ("target", target))}
    before = fill(source, SLOTS, 1500)
    clusters.await_voters(nodes, later_ms=0)
    writer = Appender(groups["source"] + groups["target"], "list" + tags_of([1])[0])
    writer.start()
    try:
        writer.await_more()
        with contextlib.suppress(TimeoutError):  # it may halt before it has answered
            begin(source, target, SLOTS[0], SLOTS[-1])
        await_that(lambda: has_halted(halting), lambda: source.log_text()[-2000:])
        if fault.endswith("cut"):
            cut(fault.split("-")[0], groups, nodes, writer, partitions)
        else:
            inflict(fault, groups, nodes, writer)
        owner, other = await_calm(nodes, groups)
        writer.await_more()
        if not fault.endswith("gone"):
            # Each group has one primary, and nothing stands in the way of the next migration.
            await_that(lambda: all(sum(map(linked, group)) == 1 for group in groups.values()))
            owner, other = await_calm(nodes, groups)
            move(owner, next(filter(is_primary, groups[other])), SLOTS[0], SLOTS[-1])
            owner, _ = await_calm(nodes, groups)
        writer.check(owner)
    finally:
        writer.over.set()
    assert typed_keys.content(owner) == before
