"""ops/up: builds Skein, starts a local cluster and runs a short load. It keeps the data of earlier runs."""

import argparse
import dataclasses
import os
import pathlib
import shlex
import shutil
import subprocess
import sys

import terminal
from local_cluster import cluster
from toolchain import bazel

TARGETS = ("//node:skein-node", "//ops/admin:skein-admin")


def build():
    """The node's binary. SKEIN_NODE names another that is to be used as it is."""
    given = os.environ.get("SKEIN_NODE")
    if given:
        return given
    if bazel.build("-c", "opt", *TARGETS) != 0:
        raise cluster.Problem("the build failed; Bazel's messages are above")
    return str(pathlib.Path(bazel.query("info", "-c", "opt", "bazel-bin")[0]) / "node" / "skein-node")


def keep_binary(built):
    """A copy in .cluster/: a later build does not change the program under a running node."""
    kept = cluster.FOLDER / "skein-node"
    data = pathlib.Path(built).read_bytes()
    if not kept.exists() or kept.read_bytes() != data:
        aside = cluster.FOLDER / "skein-node.new"
        aside.write_bytes(data)
        aside.chmod(0o755)
        aside.replace(kept)
        return str(kept), True
    return str(kept), False


def bring_up(options):
    before = cluster.Plan.load()
    alive = cluster.running(before) if before else []
    wanted = cluster.Plan(options.nodes, options.port, "", options.replicas, options.write_commit, options.unsharded)
    if alive and (options.fresh or not before.same(wanted)):
        raise cluster.Problem("a cluster of %s is running; stop it first with ops/down" % before.words())
    if before and not options.fresh and not before.same(wanted):
        raise cluster.Problem("the existing data is for %s. Start that cluster with `%s`, or add --fresh to delete "
                              "its data" % (before.words(), before.command()))
    # Cheap refusals come before the build.
    cluster.check_ports(wanted, alive)

    with terminal.Step("building //node:skein-node"):
        built = build()
    if os.environ.get("SKEIN_NODE"):
        binary, changed = built, False
    else:
        binary, changed = keep_binary(built)
    if before and options.fresh:
        cluster.wipe(before)
        before = None
    plan = dataclasses.replace(wanted, binary=binary, formed=bool(before and before.formed))

    if len(alive) == plan.total and plan.formed:
        terminal.say("  the cluster is running already; nothing was changed")
        if changed:
            terminal.say("  its nodes run an older build; `ops/down`, then `%s` for the new one" % plan.command())
        return plan

    plan.save()
    if not alive:
        cluster.make_secret()
    missing = [port for port in plan.ports if port not in alive]
    with terminal.Step("starting %d node%s: %s" % (len(missing), "" if len(missing) == 1 else "s",
                                                   ", ".join(map(str, missing)))):
        for port in missing:
            cluster.start_node(plan, port)
    if cluster.needs_password(plan):
        return plan
    with terminal.Step("waiting for the nodes to find each other over the bus"
                       if plan.unsharded or plan.formed else
                       "spreading the slots, and letting the nodes find each other over the bus"):
        if plan.formed:
            cluster.await_ok(plan)
            cluster.await_replicas(plan)
        else:
            cluster.form(plan)
            plan = dataclasses.replace(plan, formed=True)
            plan.save()
        cluster.await_quorum(plan)
        cluster.await_shared_state(plan)
    return plan


def whole(text, low, high):
    value = int(text)
    if not low <= value <= high:
        raise argparse.ArgumentTypeError("must be between %d and %d" % (low, high))
    return value


def main():
    parser = argparse.ArgumentParser(prog="ops/up", description=__doc__)
    parser.add_argument("--nodes", type=lambda text: whole(text, 1, 100), metavar="N",
                        help="primaries, 1 to 100 (3)")
    parser.add_argument("--replicas", type=lambda text: whole(text, 0, 5), metavar="N",
                        help="replicas of each primary, 0 to 5 (1; 2 with --unsharded)")
    parser.add_argument("--unsharded", action="store_true",
                        help="one primary that clients see as a standalone server, and a Sentinel port on each node")
    parser.add_argument("--port", type=lambda text: whole(text, 1, 55535), default=7000, metavar="P",
                        help="client port of the first node; the bus listens 10000 above (7000)")
    parser.add_argument("--write-commit", default=cluster.DEFAULT_COMMIT,
                        choices=(cluster.DEFAULT_COMMIT, "memory", "disk", "replica", "quorum", "quorum-memory"),
                        help="when a write is acknowledged; memory does not wait for replicas (in-sync)")
    parser.add_argument("--demo", action="store_true", help="kill a primary under load, and show what the clients see")
    data = parser.add_mutually_exclusive_group()
    data.add_argument("--fresh", action="store_true", help="delete the data of a stopped cluster, and create a new one")
    data.add_argument("--keep-data", action="store_true", help="start a stopped cluster with its data (the default)")
    parser.add_argument("--no-install", action="store_true", help="skip the dependency check")
    parser.add_argument("--conda", action="store_true",
                        help="build with conda-forge's compiler and libraries, without root; later runs do so too, "
                             "until you delete the link .conda")
    options = parser.parse_args()
    from local_cluster import demo, load  # They need redis-py, which --help does not install.
    if options.conda and not (bazel.ROOT / ".conda").exists():
        parser.error("conda-forge's packages are not installed: run ops/install conda")
    if options.unsharded and options.nodes not in (None, 1):
        parser.error("--unsharded has one primary; use --replicas for more nodes")
    if options.nodes is None:
        options.nodes = 1 if options.unsharded else 3
    if options.replicas is None:
        options.replicas = 2 if options.unsharded else 1
    if options.unsharded and options.demo and options.replicas < 2:
        parser.error("--unsharded --demo needs at least 2 replicas, because an election needs three voters")
    if options.port + options.nodes * (1 + options.replicas) - 1 > 55535:
        parser.error("the last node's bus port would be past 65535; choose a lower --port")
    try:
        with cluster.locked():
            plan = bring_up(options)
            if cluster.needs_password(plan):
                terminal.say("  the nodes are running, and need a password; check them with "
                             "`REDISCLI_AUTH=PASSWORD ops/status`")
                return 0
            with terminal.Step("a short load by a client that asks Sentinel for the primary" if plan.unsharded else
                               "a short load by a cluster client that follows MOVED"):
                load.run(plan)
            if options.demo:
                terminal.say()
                if not demo.run(plan):
                    return 1
    except (cluster.Problem, OSError) as problem:
        print("ops/up: %s" % problem, file=sys.stderr)
        return 1
    terminal.say()
    well = subprocess.run(cluster.status_command(plan), check=False).returncode == 0
    terminal.say()
    client = "redis-cli"
    if not shutil.which(client) and (bazel.ROOT / ".conda").exists():
        client = ".conda/bin/redis-cli"
    if plan.unsharded:
        terminal.say("  connect   %s -p %d" % (client, cluster.primary_port(plan)))
        terminal.say("  sentinel  %s (primary name: %s)" % (
            ", ".join("127.0.0.1:%d" % plan.sentinel_port(port) for port in plan.ports), cluster.SENTINEL_NAME))
    else:
        terminal.say("  connect   %s -c -p %d" % (client, plan.port))
    if proxy_port := cluster.first_proxy_port(plan):
        terminal.say("  one URL   redis://127.0.0.1:%d (all shards, for clients without cluster support)" % proxy_port)
    if plan.http_port(plan.port):
        terminal.say("  console   http://127.0.0.1:%d" % plan.http_port(plan.port))
    terminal.say("  watch     ops/status --watch")
    terminal.say("  logs      %s" % shlex.quote(os.path.relpath(cluster.node_folder(plan.port) / "node.log")))
    terminal.say("  stop      ops/down")
    return 0 if well else 1


if __name__ == "__main__":
    try:
        sys.exit(main())
    except KeyboardInterrupt:
        sys.exit(130)
