"""The steps of a round. Each starts with two healthy clusters and a running link, and ends its own faults."""

import dataclasses
import functools
import itertools
import random
import signal
import statistics
import time
from typing import Any, Callable, Iterator

import resp
from ballast import raise_errors
from errors import await_true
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
    **{act.__name__.replace("_", "-"): act for act in (kill_link, double_link, cut_regions, measure_link, switch_over)}}
