"""Which faults a run is made of, and the user's consent to them."""

import argparse
import sys

import steps
from console import say
from errors import CannotRun
from faults import catalogue
from faults.fault import Fault
from fleet import Fleet, names
from needs import Need


def _expand(words: list[str]) -> list[str]:
    return [name for word in words for name in catalogue.KINDS.get(word, [word])]


def skipped(options: argparse.Namespace) -> list[str]:
    return _expand(options.skip or [])


def wanted(options: argparse.Namespace) -> list[Fault]:
    if options.only:
        chosen = _expand(options.only)
    elif options.zoo:
        chosen = catalogue.ZOO
    elif options.short and options.suite == "failover":
        chosen = catalogue.SHORT_FAILOVER.get("wires" if options.network == "wires" else options.fsync,
                                              catalogue.SHORT_FAILOVER["everysec"])
    elif options.suite:
        chosen = catalogue.SUITES[options.suite]
    else:
        chosen = catalogue.SHORT if options.short else list(catalogue.LONG)
    if options.upgrade_from:
        chosen = ["upgrade", *(name for name in chosen if name != "upgrade")]
    return [catalogue.FAULTS[name] for name in chosen if name not in skipped(options)]


def impossible(faults: list[Fault], fleet: Fleet, options: argparse.Namespace) -> dict[str, str]:
    """By fault, what it needs. Refuses a run without faults, or without one that was asked for by name."""
    lacking = {one.name: why for one in faults
               if (why := next((fleet.lacks[need] for need in one.needs if not fleet.can(need)), ""))}
    for name in lacking:
        if name in (options.only or ()) or all(one.name in lacking for one in faults):
            raise CannotRun("%s needs %s" % (name, lacking[name]))
    return lacking


def ask(faults: list[Fault], fleet: Fleet, prefix: str, options: argparse.Namespace) -> None:
    """Says what will be done to a cluster that the harness did not start, and returns only if the user agrees."""
    keys = sum(node.call("DBSIZE") for node in fleet.roles())
    say("\nThis cluster holds %d keys. Its nodes: %s" % (keys, names(fleet.nodes)))
    say("The harness will write keys under %s, load the function library %s, and do this %s:" % (
        prefix, steps.NAME, "once" if options.rounds == 1 else "%d times" % options.rounds))
    for one in faults:
        say("  %-33s %s" % (one.name, one.about))
    if any(Need.MOVE in one.needs for one in faults):
        say("Slots move with all their keys, yours too.")
    if options.pods and any(Need.KILL in one.needs for one in faults):
        say("To stop a node it deletes its pod, regardless of disruption budgets.")
    say("Every client of the cluster suffers these faults, and data that the cluster loses in them stays lost.\n"
        "At the end, and at Ctrl-C, it ends all faults, restores slots and roles, and deletes its keys and library.")
    if options.yes:
        return
    if not sys.stdin.isatty():
        raise CannotRun("nothing was done: there is no terminal to ask at, and no --yes")
    print("Type yes to go on: ", end="", flush=True)
    if sys.stdin.readline().strip().lower() != "yes":
        raise CannotRun("nothing was done")
