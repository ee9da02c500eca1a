"""ops/rebalance: spreads the slots of a cluster evenly over its primaries, empty ones included.

Shows a plan, asks, and moves the slots by atomic migration. Ctrl-C stops after the migration that is running, a second
one at once. The same command resumes: it plans from where the cluster stands. The password is read from REDISCLI_AUTH.

Exit codes: 0 done, 1 failed or declined, 2 bad arguments, 130 stopped.
"""

import argparse
import collections
import getpass
import os
import signal
import ssl
import sys
import time
from typing import Any, Callable

import process
import rebalance_plan
import terminal
from rebalance_cluster import SLOTS, Address, Cluster, Problem
from rebalance_plan import Owners, Weights

STOPPED = 130
BAR = 30  # characters
UNITS: dict[str, Callable[[float], str]] = {
    "keys": terminal.count, "bytes": terminal.size, "load": lambda usec: "%.2f %% CPU" % (usec / 1e4)}


def address(text: str) -> Address:
    host, _, port = text.rpartition(":")
    if not host or not port.isdecimal() or not 0 < int(port) < 65536:
        raise argparse.ArgumentTypeError("'%s' is not HOST:PORT" % text)
    return host.strip("[]"), int(port)


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="ops/rebalance", description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("node", type=address, metavar="HOST:PORT", help="any node of the cluster")
    add("--by", choices=UNITS, default="keys", help="what the primaries get equal shares of (keys)")
    add("--empty", action="append", default=[], metavar="NODE",
        help="a primary that is to have no slots, as HOST:PORT or the start of its id; can be repeated")
    add("--yes", action="store_true", help="do not ask")
    add("--dry-run", action="store_true", help="only show the plan")
    add("--threshold", type=float, default=2, metavar="PERCENT", help="of a share: smaller differences stay (2)")
    add("--sample", type=float, default=10, metavar="SECONDS", help="how long --by load measures (10)")
    add("--batch", type=int, default=256, metavar="SLOTS", help="of one migration (256)")
    add("--retries", type=int, default=8, help="of a migration that fails, after pauses of 1 to 15 s (8)")
    add("--timeout", type=float, default=3600, metavar="SECONDS", help="the longest wait for one migration (3600)")
    add("--user", help="for AUTH")
    add("--askpass", action="store_true", help="ask for the password")
    add("--tls", action="store_true", help="verifies the nodes' certificates but, like redis-cli, not their names")
    add("--cacert", metavar="FILE", help="the authority of the nodes' certificates (those of the system)")
    add("--cert", metavar="FILE", help="a client certificate")
    add("--key", metavar="FILE", help="its key")
    options = parser.parse_args()
    for name, least, most in (("threshold", 0, 100), ("sample", 0.1, 3600), ("batch", 1, SLOTS), ("retries", 0, 1000),
                              ("timeout", 1, 86400)):
        if not least <= getattr(options, name) <= most:
            parser.error("--%s takes %g to %g" % (name, least, most))
    if ((options.cacert or options.cert) and not options.tls) or (options.key and not options.cert):
        parser.error("--cacert and --cert need --tls, and --key needs --cert")
    if options.user and not (options.askpass or os.environ.get("REDISCLI_AUTH")):
        parser.error("--user needs a password: REDISCLI_AUTH or --askpass")
    return options


def connect(options: argparse.Namespace) -> Cluster:
    tls = None
    if options.tls:
        try:
            tls = ssl.create_default_context(cafile=options.cacert)
            tls.check_hostname = False
            if options.cert:
                tls.load_cert_chain(options.cert, options.key)
        except OSError as error:
            files = ", ".join(filter(None, (options.cacert, options.cert, options.key)))
            raise Problem("cannot load the TLS files (%s): %s" % (files, error)) from error
    password = getpass.getpass() if options.askpass else os.environ.get("REDISCLI_AUTH")
    return Cluster(options.node, [word for word in (options.user, password) if word], tls)


def show_plan(cluster: Cluster, moves: Owners, weights: Weights, by: str) -> None:
    after = {**cluster.owners, **moves}
    slots = collections.Counter(after.values())
    now, then = rebalance_plan.loads(cluster.owners, weights), rebalance_plan.loads(after, weights)
    line, unit = "  %-24s %-8s %7s %7s %14s %14s", UNITS[by]
    terminal.say(terminal.paint(line % ("primary", "id", "slots", "after", by, "after"), "bold"))
    for one in cluster.primaries():
        terminal.say(line % (one, one.id[:8], len(one.slots), slots[one.id], unit(now[one.id]), unit(then[one.id])))
    terminal.say()
    for target, its in rebalance_plan.batches(cluster.owners, moves, SLOTS):
        terminal.say("  %s -> %s: %d slots (%s: %s)" % (
            cluster.members[cluster.owners[its[0]]], cluster.members[target], len(its), by,
            unit(sum(weights.get(slot, 0) for slot in its))))


def confirmed(slots: int) -> bool:
    try:
        return input("Move %d slots? [y/N] " % slots).strip().lower() in ("y", "yes")
    except EOFError:
        terminal.say()
        return False


def show_progress(done: int, total: int, seconds: float) -> None:
    left = ", %s left" % terminal.seconds(seconds * (total - done) / done) if 0 < done < total else ""
    text = "  [%-*s] %d of %d slots%s" % (BAR, "#" * (BAR * done // total), done, total, left)
    print(text.ljust(79) + "\r" if terminal.is_terminal() else text + "\n", end="", flush=True)


class Stop:
    """The first SIGINT or SIGTERM is noted; the second interrupts."""

    def __init__(self) -> None:
        self.asked = False
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, self._note)

    def _note(self, *_: Any) -> None:
        if self.asked:
            raise KeyboardInterrupt
        self.asked = True

    def check(self, seconds: float = 0) -> None:
        if process.wait_until(lambda: self.asked, seconds):
            raise KeyboardInterrupt


def carry_out(cluster: Cluster, moves: Owners, options: argparse.Namespace) -> None:
    groups = collections.defaultdict(set)
    for member in cluster.members.values():
        groups[member.primary].add(member.id)
    stop, began, done = Stop(), time.monotonic(), 0
    for target, slots in rebalance_plan.batches(cluster.owners, moves, options.batch):
        show_progress(done, len(moves), time.monotonic() - began)
        stop.check()
        for attempt in range(options.retries + 1):
            try:
                cluster.move(slots, groups[target], options.timeout)
                break
            except Problem as problem:
                if attempt == options.retries:
                    raise Problem("%s\n%d of %d slots have moved; the same command resumes"
                                  % (problem, done, len(moves))) from problem
                terminal.say(terminal.paint(("  %s; trying again" % problem).ljust(79), "yellow"))
                stop.check(min(2 ** attempt, 15))
        done += len(slots)
    show_progress(done, len(moves), 0)
    terminal.say("\nMoved %d slots in %s." % (done, terminal.seconds(time.monotonic() - began)))


def rebalance(options: argparse.Namespace) -> None:
    cluster = connect(options)
    emptied = {cluster.find(name).id for name in options.empty}
    cluster.check()
    if cluster.busy():
        terminal.say("Waiting for the migrations that are running.")
        if not process.wait_until(lambda: not cluster.busy(), options.timeout, 0.2):
            raise Problem("migrations are still running: see CLUSTER GETSLOTMIGRATIONS")
        cluster.refresh()
    drained = cluster.marked("draining_primaries") | cluster.marked("leaving_nodes")
    keepers = [one.id for one in cluster.primaries() if one.id not in emptied and (one.slots or one.id not in drained)]
    if not keepers:
        raise Problem("no primary would be left to take the slots")
    if options.by == "load":
        terminal.say("Measuring the load for %g s." % options.sample)
    weights, owners = cluster.weights(options.by, options.sample), cluster.owners
    moves = rebalance_plan.plan(owners, weights, keepers, options.threshold / 100)
    show_plan(cluster, moves, weights, options.by)
    if not moves:
        terminal.say("Nothing to move: no primary would change by more than %g %%." % options.threshold)
    elif not options.dry_run:
        if not options.yes and not confirmed(len(moves)):
            raise Problem("nothing was moved; --yes moves without asking")
        cluster.refresh()
        if cluster.owners != owners:
            raise Problem("slots have changed their owner since the plan was made: run it again")
        carry_out(cluster, moves, options)


def main() -> int:
    try:
        rebalance(arguments())
    except Problem as problem:
        print("ops/rebalance: %s" % problem, file=sys.stderr)
        return 1
    except KeyboardInterrupt:
        terminal.say("\nStopped. The same command resumes.")
        return STOPPED
    return 0


if __name__ == "__main__":
    sys.exit(main())
