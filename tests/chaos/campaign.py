"""Runs seeded rounds of short faults against one configuration, and counts lost writes and stale reads.

A round is one fault or a pair, the recovery, and the checks. Its seed selects the fault, and one or two replicas.
Other options are those of tests/chaos/run for a local fleet, such as --node, --timeout, --shards, --set and --only.

Exit code: 0 no round failed, 1 some did, 2 could not run, 130 interrupted.
"""

import argparse
import collections
import contextlib
import multiprocessing
import multiprocessing.connection
import os
import signal
import statistics
import sys
import time

import console
import options as command_line
import peers
import plan
import servers
from faults import catalogue
from rounds import Result, Round, serve
from targets import namespaces

# The first four get their strongest setting for the disk. That of write-commit quorum must not need one.
CONFIGURATIONS = {
    "quorum": (servers.built_node, ["--write-commit=quorum"]),
    "replica": (servers.built_node, ["--write-commit=replica", "--fsync=always"]),
    "redis": (peers.redis, ["--fsync=always"]),
    "valkey": (peers.valkey, ["--fsync=always"]),
    "disk": (servers.built_node, ["--write-commit=disk"]),
    "memory": (servers.built_node, ["--write-commit=memory"]),
    "no-aof": (servers.built_node, ["--write-commit=memory", "--set=appendonly=no", "--set=save=3600 1"])}
# Replicas stay in their groups.
COMMON = ["--linearizable", "--timeout=1000", "--rate=100", "--calm=0.2", "--set=cluster-migration-barrier=100",
          "--page=" + os.devnull]


def faults_of(configuration: str) -> list[str]:
    """The short faults count every loss as a failure, and the recovery faults need Skein."""
    short = [] if configuration in ("disk", "memory", "no-aof") else catalogue.campaign(configuration == "quorum")
    return short if configuration in ("redis", "valkey") else [*short, *catalogue.RECOVERY]


def schedule(faults: list[str], seeds: range, replicas: int | None) -> list[Round]:
    """Each fault runs with one and with two replicas in turn. Sorted so that a fleet serves many rounds."""
    rounds = []
    for seed in seeds:
        turn, index = divmod(seed, len(faults))  # Single faults and pairs alternate, and both get either count.
        rounds.append(Round(seed, faults[index], replicas or 1 + (turn + index // 2) % 2))
    return sorted(rounds, key=lambda one: (one.fault in catalogue.RECOVERY, one.replicas))


def _pauses(results: list[Result]) -> str:
    pauses = [result.pause for result in results if result.pause is not None]
    return "median %.2f, maximum %.2f" % (statistics.median(pauses), max(pauses)) if pauses else "unknown"


def summary(name: str, results: list[Result]) -> str:
    return ("%s: %d rounds, %d with lost writes, %d of %d acknowledged writes lost, %d of %d reads stale, "
            "%d rounds with other failures; write pause in node timeouts: %s" % (
                name, len(results), sum(result.lost > 0 for result in results), sum(result.lost for result in results),
                sum(result.acknowledged for result in results), sum(result.stale for result in results),
                sum(result.reads for result in results), sum(result.other for result in results), _pauses(results)))


def _tell_round(result: Result) -> None:
    console.say("seed %d, %s, %d replica%s, %.1f s: %s" % (
        result.round.seed, result.round.fault, result.round.replicas, "s" * (result.round.replicas != 1),
        result.seconds, result.words))
    for words in result.findings:
        console.say("    WRONG: " + words, "red")
    if result.logs:
        console.say("    logs: " + result.logs)
        console.say("    again: --only %s --seed %d --replicas %d --rounds 1" % (
            result.round.fault, result.round.seed, result.round.replicas))


def _tell_faults(results: list[Result]) -> None:
    by_fault = collections.defaultdict(list)
    for result in results:
        by_fault[result.round.fault].append(result)
    line = "  %-29s %6s %6s %6s %6s  %s"
    console.say(line % ("", "rounds", "failed", "lost", "stale", "write pause in node timeouts"), "bold")
    for name, some in sorted(by_fault.items()):
        console.say(line % (name, len(some), sum(bool(one.findings) for one in some), sum(one.lost for one in some),
                            sum(one.stale for one in some), _pauses(some)))


def _run(rounds: list[Round], options: argparse.Namespace, jobs: int, results: list[Result]) -> None:
    """Each job is a process, since a process has its own range of addresses. Raises RuntimeError if one cannot run."""
    todo, busy = collections.deque(rounds), []
    with contextlib.ExitStack() as stack:
        for _ in range(min(jobs, len(rounds))):
            ours, theirs = multiprocessing.Pipe()
            job = multiprocessing.get_context("spawn").Process(target=serve, args=(theirs, options))
            job.start()
            stack.callback(job.join)
            stack.callback(job.terminate)  # It then stops its fleet.
            theirs.close()
            ours.send(todo.popleft())
            busy.append(ours)
        while busy:
            ready = multiprocessing.connection.wait(busy)
            for pipe in [pipe for pipe in busy if pipe in ready]:
                try:
                    result = pipe.recv()
                except EOFError:
                    raise RuntimeError("a job has ended unexpectedly") from None
                if isinstance(result, str):
                    raise RuntimeError(result)
                results.append(result)
                _tell_round(result)
                pipe.send(todo[0] if todo else None)
                if todo:
                    todo.popleft()
                else:
                    busy.remove(pipe)


def main(arguments: list[str]) -> int:
    parser = argparse.ArgumentParser(prog="tests/chaos/campaign", description=__doc__, allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("configuration", choices=CONFIGURATIONS,
                        help="Skein with this write-commit (no-aof: memory with snapshots only), "
                        "or Redis 8.8 or Valkey 9.1")
    parser.add_argument("--rounds", type=command_line.number(1, 10 ** 6), metavar="N", help="(each fault once)")
    parser.add_argument("--seed", type=int, default=1, metavar="N", help="of the first round (1)")
    parser.add_argument("--jobs", type=command_line.number(1, 64), default=1, metavar="N",
                        help="fleets that run side by side (1)")
    parser.add_argument("--replicas", type=command_line.number(1, 100), metavar="N",
                        help="of each primary (1 and 2 in turn)")
    parser.add_argument("--primaries", "--nodes", type=command_line.number(1, 1000), metavar="N",
                        help="(3; 1 in recovery rounds with two replicas)")
    own, rest = parser.parse_known_args(arguments)
    program, settings = CONFIGURATIONS[own.configuration]
    network = "--namespaces" if namespaces.possible() else "--wires"  # The proxy takes more CPU time than the nodes.
    options = command_line.parse([*COMMON, network, *settings, *rest])
    options.primaries = own.primaries
    if options.zoo or options.suite or options.idle or options.upgrade_from:
        parser.error("--zoo, --suite, --idle and --upgrade-from are only for tests/chaos/run")
    faults = [one.name for one in plan.wanted(options)] if options.only else [
        name for name in faults_of(own.configuration) if name not in plan.skipped(options)]
    if not faults:
        parser.error("--skip leaves no fault")
    if own.configuration in ("redis", "valkey") and catalogue.RECOVERY.keys() & faults:
        parser.error("the recovery faults need Skein")
    seeds = range(own.seed, own.seed + (own.rounds or len(faults)))
    for number in (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) != signal.SIG_IGN:  # nohup
            signal.signal(number, signal.default_int_handler)
    results: list[Result] = []
    began = time.monotonic()
    try:
        options.node = options.node or program()
        _run(schedule(faults, seeds, own.replicas), options, own.jobs, results)
        code = int(any(result.findings for result in results))
    except KeyboardInterrupt:
        code = 130
    except RuntimeError as error:
        print("tests/chaos/campaign: %s" % error, file=sys.stderr)
        code = 2
    if results:
        _tell_faults(results)
        console.say("%d of %d rounds failed; took %.0f s" % (
            sum(bool(result.findings) for result in results), len(results), time.monotonic() - began))
        console.say(summary(own.configuration, results), "bold")
    return code


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
