"""Runs seeded rounds of short faults against one configuration, and counts lost writes and stale reads.

A round is one fault or a pair, the recovery, and the checks. Its seed selects the fault, and one or two replicas.
It also takes the options of skein-chaos for a local cluster, such as --node, --timeout, --set and --only.
With --unsharded, rounds with one replica have a witness. With --witness, all rounds do.
For the recommended configuration with all its features, see skein-chaos campaign production --help.
For a standby cluster in another region, see skein-chaos campaign standby --help.

Exit code: 0 passed, 1 the cluster failed, 2 the harness failed, 130 interrupted.
"""

import argparse
import collections
import os
import statistics
import time

import console
import installation
import jobs
import options as command_line
import plan
from faults import catalogue
from fleet import IN_MEMORY, IN_SYNC
from needs import Need
from production import command as production
from rounds import Job, Result, Round
from standby import command as standby
from targets import namespaces

# The first four get their strongest setting for the disk. That of write-commit quorum must not need one.
CONFIGURATIONS = {
    "quorum": (installation.skein_node, ["--write-commit=quorum"]),
    "replica": (installation.skein_node, ["--write-commit=replica", "--fsync=always"]),
    "redis": (installation.redis, ["--fsync=always"]),
    "valkey": (installation.valkey, ["--fsync=always"]),
    "disk": (installation.skein_node, ["--write-commit=disk"]),
    "memory": (installation.skein_node, ["--write-commit=memory"]),
    IN_MEMORY: (installation.skein_node, ["--write-commit=" + IN_MEMORY]),
    IN_SYNC: (installation.skein_node, ["--defaults"]),
    "no-aof": (installation.skein_node, ["--write-commit=memory", "--set=appendonly=no", "--set=save=3600 1"])}
COMMON = ["--linearizable", "--timeout=1000", "--rate=100", "--calm=0.2", "--page=" + os.devnull]


def faults_of(configuration: str, unsharded: bool = False) -> list[str]:
    """The short faults count every loss as a failure, and the recovery faults need Skein."""
    short = [] if configuration in ("disk", "memory", "no-aof") else catalogue.campaign(configuration == "quorum")
    if configuration == IN_MEMORY:
        short = catalogue.in_memory_campaign()
    if configuration == IN_SYNC:
        short = catalogue.in_sync_campaign()
    if unsharded and short:
        short = [name for name in short if Need.MOVE not in catalogue.FAULTS[name].needs] + catalogue.KINDS["witnesses"]
    if configuration in ("redis", "valkey", IN_MEMORY, IN_SYNC):
        return short
    return [*short, *catalogue.RECOVERY, *(catalogue.KINDS["partial"] if configuration == "quorum" else ())]


def schedule(faults: list[str], seeds: range, replicas: int | None) -> list[Round]:
    """Each fault runs with one and with two replicas in turn. Sorted so that a fleet serves many rounds."""
    rounds = []
    for seed in seeds:
        turn, index = divmod(seed, len(faults))  # Single faults and pairs alternate, and both get either count.
        alternating = 1 if faults[index] in catalogue.KINDS["witnesses"] else 1 + (turn + index // 2) % 2
        rounds.append(Round(seed, faults[index], replicas or alternating))
    return sorted(rounds, key=lambda one: (one.fault in catalogue.RECOVERY, one.replicas))


def _pauses(results: list[Result]) -> str:
    pauses = [result.pause for result in results if result.pause is not None]
    return "median %.2f, maximum %.2f" % (statistics.median(pauses), max(pauses)) if pauses else "unknown"


def summary(name: str, results: list[Result]) -> str:
    unsynced = sum(result.unsynced for result in results)
    return ("%s: %d rounds, %d with lost writes, %d of %d acknowledged writes lost, %d of %d reads stale, "
            "%d rounds with other failures; write pause in units of --timeout: %s%s" % (
                name, len(results), sum(result.lost > 0 for result in results), sum(result.lost for result in results),
                sum(result.acknowledged for result in results), sum(result.stale for result in results),
                sum(result.reads for result in results), sum(result.other for result in results), _pauses(results),
                "; shards without power lost %d unsynced writes" % unsynced if unsynced else ""))


def _tell_round(result: Result) -> None:
    console.say("seed %d, %s, %d replica%s, %.1f s: %s" % (
        result.round.seed, result.round.fault, result.round.replicas, "s" * (result.round.replicas != 1),
        result.seconds, result.words))
    for words in result.findings:
        console.say("    FAILED: " + words, "red")
    if result.error:
        console.say("    HARNESS FAILED: " + result.error, "yellow")
    if result.logs:
        console.say("    logs: " + result.logs)
        console.say("    to repeat: --only %s --seed %d --replicas %d --rounds 1" % (
            result.round.fault, result.round.seed, result.round.replicas))


def _tell_faults(results: list[Result]) -> None:
    by_fault = collections.defaultdict(list)
    for result in results:
        by_fault[result.round.fault].append(result)
    line = "  %-33s %6s %6s %6s %6s  %s"
    console.say(line % ("", "rounds", "failed", "lost", "stale", "write pause in units of --timeout"), "bold")
    for name, some in sorted(by_fault.items()):
        console.say(line % (name, len(some), sum(bool(one.findings) for one in some), sum(one.lost for one in some),
                            sum(one.stale for one in some), _pauses(some)))


def main(arguments: list[str]) -> int:
    if arguments[:1] == ["production"]:
        return production.main(arguments[1:])
    if arguments[:1] == ["standby"]:
        return standby.main(arguments[1:])
    parser = argparse.ArgumentParser(prog="skein-chaos campaign", description=__doc__, allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("configuration", choices=CONFIGURATIONS,
                        help="Skein with this write-commit (in-sync: with all its defaults; no-aof: memory with "
                        "snapshots only), or Redis or Valkey")
    parser.add_argument("--rounds", type=command_line.number(1, 10 ** 6), metavar="N", help="rounds (one per fault)")
    parser.add_argument("--seed", type=int, default=1, metavar="N", help="seed of the first round (1)")
    parser.add_argument("--jobs", type=command_line.number(1, 64), default=1, metavar="N",
                        help="clusters that run in parallel (1)")
    parser.add_argument("--replicas", type=command_line.number(1, 100), metavar="N",
                        help="replicas per primary (1 and 2 in turn)")
    parser.add_argument("--primaries", "--nodes", type=command_line.number(1, 1000), metavar="N",
                        help="number of primaries (3; 1 in recovery rounds with two replicas)")
    own, rest = parser.parse_known_args(arguments)
    program, settings = CONFIGURATIONS[own.configuration]
    network = "--namespaces" if namespaces.possible() else "--wires"  # The proxy takes more CPU time than the nodes.
    options = command_line.parse([*COMMON, network, *settings, *rest])
    if options.unsharded and own.primaries not in (None, 1):
        parser.error("an unsharded cluster has one primary: remove --primaries")
    options.primaries = 1 if options.unsharded else own.primaries
    replicas = own.replicas or (1 if options.witness else None)
    if options.zoo or options.suite or options.idle or options.upgrade_from:
        parser.error("--zoo, --suite, --idle and --upgrade-from do not work in a campaign")
    faults = [one.name for one in plan.wanted(options)] if options.only else [
        name for name in faults_of(own.configuration, options.unsharded) if name not in plan.skipped(options)]
    if options.network != "namespaces":
        faults = [name for name in faults
                  if Need.FIREWALL not in catalogue.FAULTS[name].needs or name in (options.only or ())]
    if not faults:
        parser.error("--skip leaves no fault")
    if own.configuration in ("redis", "valkey") and catalogue.RECOVERY.keys() & faults:
        parser.error("the recovery faults need Skein")
    if own.configuration == IN_MEMORY:
        for name in faults:
            if name in catalogue.RECOVERY and name not in faults_of(IN_MEMORY):
                parser.error("%s may restart the last in-sync copy, which quorum-memory does not survive" % name)
    seeds = range(own.seed, own.seed + (own.rounds or len(faults)))
    results: list[Result] = []

    def report(result: Result) -> None:
        results.append(result)
        _tell_round(result)
    began = time.monotonic()
    try:
        options.node = options.node or program()
        jobs.run(Job, options, schedule(faults, seeds, replicas), own.jobs, report)
        code = 1 if any(result.findings for result in results) else 2 if any(result.error for result in results) else 0
    except KeyboardInterrupt:
        code = 130
    except RuntimeError as error:
        console.complain(str(error))
        code = 2
    if results:
        _tell_faults(results)
        if incomplete := sum(bool(result.error) for result in results):
            console.say("The harness failed in %d rounds, which are incomplete." % incomplete, "bold")
        console.say("%d of %d rounds failed; took %.0f s" % (
            sum(bool(result.findings) for result in results), len(results), time.monotonic() - began))
        console.say(summary(own.configuration, results), "bold")
    return code
