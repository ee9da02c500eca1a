"""The steps of a round. Each starts with two healthy clusters and a running link, and ends its own faults."""

import dataclasses
import functools
import itertools
import random
import secrets
import signal
import statistics
import time
from typing import Any, Callable, Iterator

import older_cluster
import resp
from ballast import raise_errors
from errors import Unexpected, await_true
from fleet import Fleet
from judge.history import Finding
from production.load import PREFIX
from slots import slot_of
from standby.regions import Regions, addresses
from standby.transfers import TAGS, Transfers, Turn
from targets.local_node import local

POINTS = ("fenced", "marked", "drained", "reversed", "promoted")
SLOW = "standby lags"
MAX_BYTES_RATIO = 1.2
_EDITS, _FIELDS, _LAG_SAMPLES = 60000, 3000, 21


@dataclasses.dataclass
class Stage:
    regions: Regions
    load: Transfers
    chance: random.Random
    findings: list[Finding]
    points: Iterator[str] = dataclasses.field(default_factory=lambda: itertools.cycle(POINTS))


def fail_over(stage: Stage, fleet: Fleet) -> str:
    replica = stage.chance.choice(list(fleet.roles().values()))[0]
    fleet.promote(replica)
    return "%s took over" % replica


def kill_primary(stage: Stage, fleet: Fleet) -> str:
    primary, replicas = stage.chance.choice(list(fleet.roles().items()))
    primary.end(clean=False)
    primary.await_end(clean=False)
    fleet.await_promotion(replicas)
    stage.load.await_progress()
    primary.start()
    return "%s was killed and replaced" % primary


def reshard(stage: Stage, fleet: Fleet) -> str:
    owners, first = fleet.owners(), slot_of(stage.chance.choice(TAGS))
    giver = owners[first]
    taker = stage.chance.choice([node for node in fleet.roles() if node is not giver])
    *_, last = itertools.takewhile(lambda slot: owners.get(slot) is giver, range(first, first + 200))
    giver.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", first, last, "NODE", taker.id)
    await_true(lambda: first in taker.slots(), fleet.patience, "the slots do not move", 0.1)
    return "slots %d-%d moved from %s to %s" % (first, last, giver, taker)


def jump_clocks(stage: Stage, fleet: Fleet) -> str:
    for node in fleet.nodes:
        local(node).set_clock(stage.chance.randint(-3600, 3600))
    moved = reshard(stage, fleet)
    stage.load.await_progress()
    for node in fleet.nodes:
        local(node).set_clock(0)
    return "with clocks up to an hour off, " + moved


def kill_link(stage: Stage) -> str:
    regions = stage.regions
    regions.link.kill()
    missed = [stage.chance.choice([reshard, fail_over])(stage, fleet) for fleet in (regions.east, regions.west)]
    regions.link = regions.start_link()
    return "without a link, " + " and ".join(missed)


def double_link(stage: Stage) -> str:
    first, stage.regions.link = stage.regions.link, stage.regions.start_link()
    for number in signal.SIGSTOP, signal.SIGCONT:
        first.process.send_signal(number)
        stage.load.await_progress()
    first.kill()
    return "a paused link woke up beside its successor"


def cut_regions(stage: Stage) -> str:
    regions = stage.regions
    regions.network.isolate(regions.tool_host, regions.east.nodes)
    missed = fail_over(stage, regions.east)
    time.sleep(stage.chance.uniform(1, 10))
    regions.network.heal()
    return "while the regions were cut off, " + missed


def cut_off_given_node(stage: Stage) -> str:
    """The link and a backup that is given only this node still reach it, and must read its successor."""
    regions, fleet = stage.regions, stage.regions.source
    node = fleet.nodes[0]
    fleet.promote(node)
    fleet.await_well()
    regions.replace_link()
    replicas, slots = fleet.roles()[node], node.slots()
    keys = (secrets.token_hex(8) for _ in itertools.count())
    key = next(key for key in keys if slot_of(key) in slots)
    # Writes that the node cannot commit would keep a tool from reading it for another reason.
    with stage.load.paused():
        regions.network.isolate(node, fleet.others(node))
        heir = fleet.await_promotion(replicas)
        await_true(lambda: heir.accepts("SET", key, 1), fleet.patience, "%s accepts no writes" % heir, 0.1)
        regions.admin("backup", "%s:%d" % node.address, regions.folder / key).finish()
    if not any(key.encode() in file.read_bytes() for file in (regions.folder / key).glob("*.rdb")):
        stage.findings.append(Finding("stale backup", key, "it lacks a write that %s had acknowledged" % heir))
    heir.call("DEL", key)
    stage.load.await_progress()
    regions.network.heal()
    return "%s was cut off and replaced by %s" % (node, heir)


def start_older_source(stage: Stage) -> str:
    """The link must refuse the older directories, and continue without a copy when the current ones are back."""
    regions, fleet, load = stage.regions, stage.regions.source, stage.load
    older_cluster.copy_directories(fleet)
    load.await_progress()
    with load.paused():
        copies = regions.copies()
        older_cluster.exchange_directories(fleet)
        older_cluster.follow_doctor(fleet)
        await_true(lambda: regions.link.process.poll() is not None or regions.copies() != copies, fleet.patience,
                   "the link does not notice that its source is older", 0.1)
        if regions.copies() != copies:
            raise Unexpected("a source with older directories has overwritten the standby")
        regions.link.finish(2)
        older_cluster.exchange_directories(fleet)
    fleet.await_well()
    older_cluster.delete_copies(fleet)
    regions.replace_link("--accept-emptied-source")
    regions.replace_link()
    return "the source ran on older directories for a while"


def rotate_then_fail_over(stage: Stage) -> str:
    """The running link must log in to the new primary with the new password."""
    regions, fleet = stage.regions, stage.regions.source
    prefix, file = "--source-" if fleet is regions.east else "--", regions.folder / "link.password"
    old, new = secrets.token_hex(16), secrets.token_hex(16)

    def change_user(*words: str) -> None:
        regions.admin("acl", addresses(fleet), *words).finish()

    change_user("setuser", "link", "on", "~*", "+@all", ">" + old)
    file.write_text(old, encoding="utf-8")
    regions.replace_link(prefix + "user", "link", prefix + "pass-file", file)
    change_user("setuser", "link", ">" + new)
    file.write_text(new, encoding="utf-8")
    change_user("setuser", "link", "<" + old)
    failover = fail_over(stage, fleet)
    stage.load.await_progress()
    regions.replace_link()
    change_user("deluser", "link")
    return "after the link's password was replaced, " + failover


def switch_over(stage: Stage) -> str:
    regions, point = stage.regions, next(stage.points)
    words = ("switchover", addresses(regions.source), addresses(regions.standby))
    stage.load.turn = Turn(regions.standby)
    regions.admin(*words, SKEIN_KILL_AT="switchover." + point).finish(-signal.SIGKILL)
    disturb = stage.chance.choice([None, fail_over, reshard])
    meanwhile = disturb(stage, stage.chance.choice([regions.east, regions.west])) if disturb else "nothing changed"
    regions.admin(*words).finish()
    regions.source, regions.standby = regions.standby, regions.source
    return "killed at the step %s, and repeated after %s" % (point, meanwhile)


def measure_link(stage: Stage) -> str:
    """Edits a large hash, and compares the bytes between the regions with those that the source's replicas get."""
    regions, key = stage.regions, PREFIX + "large"
    source, standby = (fleet.owners()[slot_of(key)] for fleet in (regions.source, regions.standby))
    primaries = list(regions.source.roles())

    def replicated() -> int:
        return sum(int(node.info("replication")["master_repl_offset"]) for node in primaries)

    def edit(count: int, reader: resp.Client) -> float:
        edits: list[tuple[Any, ...]] = [("HSET", key, index % _FIELDS, stage.chance.randbytes(16).hex().encode())
                                        for index in range(count)]
        raise_errors(source.pipeline(edits))
        return await_true(lambda: reader.call("HGET", key, edits[-1][2]) == edits[-1][3], regions.standby.patience,
                          "the edits of a large hash do not reach the standby")

    with standby.client(60) as client:
        carried, logged = regions.wire.bytes, replicated()
        edit(_EDITS, client)
        ratio = (regions.wire.bytes - carried) / (replicated() - logged)
        lag = statistics.median(edit(100, client) for _ in range(_LAG_SAMPLES)) * 1000
    words = "the link carried %.2f times the bytes of the replicas, and its median lag was %.0f ms" % (ratio, lag)
    failed = {"too many bytes": ratio > MAX_BYTES_RATIO, SLOW: lag > regions.options.max_lag}
    stage.findings += [Finding(kind, key, words) for kind in failed if failed[kind]]
    return words


def _in_role(act: Callable[[Stage, Fleet], str], role: str, stage: Stage) -> str:
    return act(stage, getattr(stage.regions, role))


STEPS: dict[str, Callable[[Stage], str]] = {
    **{"%s-%s" % (act.__name__.replace("_", "-"), role): functools.partial(_in_role, act, role)
       for act in (fail_over, kill_primary, reshard, jump_clocks) for role in ("source", "standby")},
    **{act.__name__.replace("_", "-"): act for act in (kill_link, double_link, cut_regions, cut_off_given_node,
                                                       start_older_source, rotate_then_fail_over, measure_link,
                                                       switch_over)}}
