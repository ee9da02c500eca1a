"""Tests the configuration of the manual's production setup, with all its features at once. It needs root.

Each round starts a new cluster in network namespaces. Under load, it takes an operator's step, injects a lasting fault
and injects a basic fault, in random order. It then checks the data, searches, revoked logins, subscribers, the
archive, the doctor and the alerts, and that no node has aborted. Finally, it starts the cluster on older directories.

Exit code: 0 passed, 1 the cluster failed, 2 the harness failed or a round was inconclusive, 130 interrupted.
"""

import argparse
import collections
import random
import shutil
import time
from typing import Callable

import console
import installation
import jobs
from errors import CannotRun
from options import directive, number
from production import manual, plugins
from production.rounds import Job, Result, Round, plan
from targets import local, namespaces


def common_parser(name: str, about: str, rounds: int) -> argparse.ArgumentParser:
    """The options that the standby campaign has too."""
    parser = argparse.ArgumentParser(prog="skein-chaos campaign " + name, description=about, allow_abbrev=False,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("--rounds", type=number(1, 10 ** 6), default=rounds, metavar="N", help="rounds (%d)" % rounds)
    add("--seed", type=int, default=random.randrange(1, 10 ** 6), metavar="N", help="seed of the first round (random)")
    add("--jobs", type=number(1, 64), default=1, metavar="N", help="clusters that run in parallel (1)")
    add("--keep", action="store_true", help="keep the logs of every round, not only those of failed rounds")
    add("--node", metavar="PROGRAM", help="the skein-node to test (SKEIN_NODE, or skein-node)")
    add("--admin", metavar="PROGRAM", help="skein-admin (SKEIN_ADMIN, or the one beside the node)")
    add("--timeout", type=number(500), default=2000, metavar="MS", help="cluster-node-timeout (2000)")
    add("--loops", type=number(1, 256), default=2, metavar="N", help="client loops and storage shards per node (2)")
    add("--set", action="append", type=directive, metavar="NAME=VALUE", help="set a directive on every node")
    return parser


def parse(arguments: list[str]) -> argparse.Namespace:
    parser = common_parser("production", __doc__, rounds=10)
    add = parser.add_argument
    add("--only", nargs="+", metavar="STEP", help="take exactly these steps in every round, in this order")
    add("--skip", nargs="+", default=[], metavar="STEP", help="never choose these steps")
    add("--list", action="store_true", help="print all steps by kind, and exit")
    add("--strict", action="store_true", help="also fail on the known faults")
    add("--upgrade-from", metavar="PROGRAM", help="the skein-node with which a round starts if it rolls an upgrade")
    parser.set_defaults(linearizable=True, faulty_disk=None)
    options, steps = parser.parse_args(arguments), plugins.steps()
    for name in (*(options.only or ()), *options.skip):
        if name not in steps:
            parser.error("there is no step %r (see --list)" % name)
    if not steps.keys() - options.skip:
        parser.error("--skip leaves no step")
    return options


def find_programs(name: str, options: argparse.Namespace, *tools: str) -> None:
    """Raises CannotRun or RuntimeError if this machine cannot run the campaign."""
    if not namespaces.possible():
        raise CannotRun("the %s campaign needs root, iproute2 and the right to create network namespaces" % name)
    for program in tools:
        if not shutil.which(program):
            raise CannotRun("the %s campaign needs the program %s" % (name, program))
    options.node = local.find_program(options.node)
    options.admin = local.find_program(options.admin or installation.skein_admin(options.node))


def prepare(options: argparse.Namespace) -> None:
    manual.read()
    find_programs("production", options, "cc", "openssl", "prlimit", "redis-cli", "setpriv", "setsid")
    options.upgrade_from = options.upgrade_from and local.find_program(options.upgrade_from)
    if not shutil.which("promtool"):
        console.say("The alerts are not checked, because promtool is not installed.", "yellow")


def _tell_steps() -> None:
    for kind in plugins.KINDS:
        console.say(kind, "bold")
        for one in plugins.steps().values():
            if one.kind == kind:
                console.say("  %-33s %s" % (one.name, one.about))


def _tell_round(result: Result) -> None:
    console.say("seed %d, %s, %.0f s: %s" % (result.round.seed, " ".join(result.round.steps), result.seconds,
                                             result.words or "the data was not checked"))
    for _, example in result.findings:
        console.say("    FAILED: " + example, "red")
    for _, example in result.known:
        console.say("    known: " + example, "dim")
    if result.inconclusive:
        console.say("    INCONCLUSIVE: " + result.inconclusive, "yellow")
    if result.logs:
        console.say("    logs: " + result.logs)
        console.say("    to repeat: --seed %d --rounds 1 --only %s" % (result.round.seed, " ".join(result.round.steps)))


def failed(result: Result, strict: bool) -> bool:
    return bool(result.findings or strict and result.known)


def summary(results: list[Result], strict: bool, campaign: str = "production") -> list[str]:
    """A line for each kind of finding, with the seeds of its rounds, and the totals."""
    seeds = collections.defaultdict(list)
    for result in results:
        for label in (*("FAILED: " + kind for kind, _ in result.findings),
                      *("known: " + name for name, _ in result.known), *["inconclusive"] * bool(result.inconclusive)):
            seeds[label].append(result.round.seed)
    lines = ["  %4d  %s (seeds %s%s)" % (len(some), label, " ".join(map(str, sorted(some)[:10])),
                                         " ..." * (len(some) > 10)) for label, some in sorted(seeds.items())]
    return [*lines, "%s: %d rounds, %d failed, %d with known faults, %d inconclusive" % (
        campaign, len(results), sum(failed(one, strict) for one in results), sum(bool(one.known) for one in results),
        sum(bool(one.inconclusive) for one in results))]


def exit_code(results: list[Result], strict: bool) -> int:
    return 1 if any(failed(one, strict) for one in results) else 2 if any(one.inconclusive for one in results) else 0


def main(arguments: list[str]) -> int:
    options = parse(arguments)
    if options.list:
        _tell_steps()
        return 0
    steps = [one for one in plugins.steps().values() if one.name not in options.skip]
    rounds = [Round(seed, tuple(options.only)) if options.only else plan(seed, steps)
              for seed in range(options.seed, options.seed + options.rounds)]
    return run("production", Job, options, rounds, prepare)


def run(name: str, job: jobs.JobClass, options: argparse.Namespace, rounds: list[Round],
        set_up: Callable[[argparse.Namespace], None]) -> int:
    """Runs and reports the rounds, and returns the exit code."""
    results: list[Result] = []

    def report(result: Result) -> None:
        results.append(result)
        _tell_round(result)
    began = time.monotonic()
    try:
        set_up(options)
        jobs.run(job, options, rounds, options.jobs, report)
        code = exit_code(results, options.strict)
    except KeyboardInterrupt:
        code = 130
    except (CannotRun, RuntimeError) as error:
        console.complain(str(error))
        code = 2
    if results:
        console.say("took %.0f s" % (time.monotonic() - began))
        for line in summary(results, options.strict, name):
            console.say(line, "bold")
    return code
