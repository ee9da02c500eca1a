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
from targets import user_commands

_MEMORY_MIB = 64  # that a fault on a running cluster may write to one node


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
    elif options.short and (options.unsharded or options.target != "local"):
        chosen = [*catalogue.SHORT_BASIC, *catalogue.SHORT]
    else:
        chosen = catalogue.SHORT if options.short else list(catalogue.LONG)
    if options.upgrade_from:
        chosen = ["upgrade", *(name for name in chosen if name != "upgrade")]
    return [catalogue.FAULTS[name] for name in chosen if name not in skipped(options)]


def _count_keys(fleet: Fleet) -> int:
    return sum(sum(node.key_counts().values()) for node in fleet.roles())


def _check_memory(fleet: Fleet) -> None:
    for node in fleet.data_nodes:
        memory = node.info("memory")
        if 0 < int(memory.get("maxmemory", 0)) < int(memory["used_memory"]) + (_MEMORY_MIB << 20):
            raise CannotRun("%s is within %d MiB of maxmemory, so the test keys could evict your keys or block your "
                            "writes: raise maxmemory" % (node, _MEMORY_MIB))


def impossible(faults: list[Fault], fleet: Fleet, options: argparse.Namespace) -> dict[str, str]:
    """By fault, what it needs. Refuses a run without faults, or without one that was asked for by name."""
    lacking = {one.name: why for one in faults
               if (why := next((fleet.lacks[need] for need in one.needs if not fleet.can(need)), ""))}
    if not fleet.can(Need.LOCAL) and not options.only and _count_keys(fleet):
        lacking.update({one.name: "an empty cluster or --only, because slots move with your keys" for one in faults
                        if Need.MOVE in one.needs and one.name not in lacking})
    for name in lacking:
        if name in (options.only or ()) or all(one.name in lacking for one in faults):
            raise CannotRun("%s needs %s" % (name, lacking[name]))
    return lacking


def ask(faults: list[Fault], fleet: Fleet, prefix: str, retry: str, options: argparse.Namespace) -> None:
    """Says what will be done to a cluster that the harness did not start, and returns only if the user agrees."""
    _check_memory(fleet)
    say("\nThis cluster holds %d keys. Its nodes: %s" % (_count_keys(fleet), names(fleet.nodes)))
    say("The harness will write keys under %s, load the function library %s, and inject these faults %s:" % (
        prefix, steps.NAME, "once" if options.rounds == 1 else "%d times" % options.rounds))
    for one in faults:
        say("  %-33s %s" % (one.name, one.about))
    for action, command in user_commands.given(options).items():
        say("To %s a node, it runs: %s" % (action, command))
    if any(Need.MOVE in one.needs for one in faults):
        say("Slots move with all their keys, including yours.")
    if options.pods and any({Need.KILL, Need.STOP} & set(one.needs) for one in faults):
        say("To stop a node it deletes its pod, regardless of disruption budgets.")
    say("The faults affect all clients of the cluster. Data that the cluster loses is not restored.\n"
        "At the end, and on Ctrl-C, it ends all faults, restores slots and roles, and deletes its keys and library.\n"
        "If it is killed, delete them with %s." % retry)
    _confirm(options)


def ask_to_clean_up(prefix: str, options: argparse.Namespace) -> None:
    say("The harness will delete the keys under %s and the function library %s." % (prefix, steps.NAME))
    _confirm(options)


def _confirm(options: argparse.Namespace) -> None:
    if options.yes:
        return
    if not sys.stdin.isatty():
        raise CannotRun("nothing was done: confirmation needs a terminal or --yes")
    print("Type yes to continue: ", end="", flush=True)
    if sys.stdin.readline().strip().lower() != "yes":
        raise CannotRun("nothing was done")
