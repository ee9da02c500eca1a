"""Target: a cluster of skein-node, redis-server or valkey-server that the harness starts on this machine."""

import argparse
import os
import pathlib
import secrets
import shutil
import time
from typing import Sequence

import faulty_disk
import installation
import redis_server
from errors import CannotRun, Unexpected, await_true
from fleet import IN_MEMORY, Fleet
from needs import Need
from node import Node
from slots import SLOTS
from targets import namespaces, net, power, relay, tool, wires
from targets.certificates import Authority
from targets.local_node import LocalNode, Setup, local
from undo import Undo, uninterrupted

HERE = pathlib.Path(__file__).resolve().parent
NETWORKS = {"loopback": net.Loopback, "wires": wires.Wires, "namespaces": namespaces.Namespaces, "relay": relay.Relay}
SEED_NAME = "skein-seeds"


def open_fleet(options: argparse.Namespace, folder: pathlib.Path, wanted: set[Need], undo: Undo) -> Fleet:
    """`wanted`: what the faults of the run need. No library is loaded into the nodes for others."""
    binary = find_program(options.node)
    first = find_program(options.upgrade_from) if options.upgrade_from else binary
    skein = _is_skein(binary)
    if options.upgrade_from and os.path.samefile(first, binary):
        raise CannotRun("--upgrade-from names the program under test")
    if skein != _is_skein(first):
        raise CannotRun("skein-node and other servers cannot be in one cluster: see --upgrade-from")
    if not skein and (options.tls or options.write_commit or options.unsharded or options.proxy or options.search
                      or options.defaults):
        raise CannotRun("--tls, --write-commit, --defaults, --proxy, --search, --unsharded and --witness "
                        "need skein-node")
    libraries = build_libraries(options, folder, wanted if skein else wanted - {Need.DISK})
    with uninterrupted():
        network = NETWORKS[options.network]()
        undo.add("remove the network", network.close)
    setup = Setup(folder, network, binary, first, skein, _directives(options, skein), list(libraries.values()),
                  Authority(folder / "certificates") if options.tls else None)
    nodes = [LocalNode(setup, index, first) for index in range(options.primaries * (1 + options.replicas))]
    if options.witness:
        nodes.append(LocalNode(setup, len(nodes), first))
        nodes[-1].witness = True
    start_nodes(nodes, undo)
    offers = {Need.LOCAL, Need.KILL, Need.STOP, Need.STAY_DOWN, Need.FREEZE, Need.SKEIN, Need.TLS, Need.UPGRADE,
              Need.REDIS_CLI, *network.OFFERS, *libraries}
    only_if = {Need.SKEIN: skein, Need.SEEDS: "cluster-seeds" in setup.directives, Need.TLS: options.tls,
               Need.UPGRADE: options.upgrade_from, Need.REDIS_CLI: shutil.which("redis-cli")}
    fleet = Fleet("", nodes, network, {need for need in offers if only_if.get(need, True)}, options.timeout)
    if options.defaults:  # The default mode does not wait for the node timeout to replace a node.
        fleet.timeout = options.timeout / 1000
    fleet.proxy_port = net.PROXY_PORT if options.proxy else 0
    fleet.place = "%s on this machine (%s%s), formed in %.1f s" % (
        os.path.basename(binary), options.network, ", TLS" if options.tls else "", form(fleet, options.primaries))
    return fleet


def write_hosts(nodes: Sequence[Node]) -> None:
    """The name of the seeds leads to every node, as that of a headless Service does."""
    lines = ["127.0.0.1 localhost"] + ["%s %s" % (node.address[0], SEED_NAME) for node in nodes]
    # In place: the nodes have the file itself mounted.
    (local(nodes[0]).setup.folder / "hosts").write_text("\n".join(lines) + "\n", encoding="ascii")


def find_program(name: str | None) -> str:
    try:
        if name == "redis-server" and shutil.which("redis-check-rdb"):
            redis_server.put_on_path()
        program = name or installation.skein_node()
    except RuntimeError as error:
        raise CannotRun(str(error)) from None
    path = shutil.which(program)
    if path is None:
        raise CannotRun("%s is not a program" % program)
    return os.path.abspath(path)


def _is_skein(binary: str) -> bool:
    version = tool.run(binary, "--version")
    if not version.startswith("skein-node") and " v=" not in version:
        raise CannotRun("%s is not skein-node, redis-server or valkey-server" % binary)
    return version.startswith("skein-node")


def build_libraries(options: argparse.Namespace, folder: pathlib.Path, wanted: set[Need]) -> dict[Need, str]:
    sources = {Need.DISK: faulty_disk.SOURCE, Need.CLOCK: HERE / "skewed_clock.c"}
    if options.linearizable and power.supported(folder):
        sources[Need.POWER] = power.SOURCE
    given = options.faulty_disk or os.environ.get("SKEIN_FAULTY_DISK")
    libraries: dict[Need, str] = {}
    for need in wanted & sources.keys():
        if need is Need.DISK and given:
            libraries[need] = os.path.abspath(given)
        elif shutil.which("cc"):
            libraries[need] = str(folder / (sources[need].stem + ".so"))
            tool.run("cc", "-O1", "-shared", "-fPIC", "-o", libraries[need], sources[need], "-ldl")
    return libraries


def _tuning(options: argparse.Namespace, skein: bool) -> dict[str, object]:
    """The directives that --defaults leaves out."""
    directives = {"cluster-enabled": "yes", "cluster-node-timeout": options.timeout, "save": "",
                  "appendonly": "no" if options.idle or options.write_commit == IN_MEMORY else "yes",
                  "appendfsync": options.fsync}
    if not skein:
        return {**directives, "repl-diskless-sync-delay": 0}
    directives.update({"client-loops": options.shards, "storage-shards": 1 if options.unsharded else options.shards,
                       "write-commit": options.write_commit or "memory"})
    if options.search and not options.unsharded:
        directives["cluster-shared-state"] = "yes"
    if options.network == "namespaces":
        directives["cluster-seeds"] = SEED_NAME
    return directives


def _directives(options: argparse.Namespace, skein: bool) -> dict[str, object]:
    # The clients have no password, and the checks compare digests.
    directives: dict[str, object] = {"protected-mode": "no", "enable-debug-command": "yes"}
    if not options.defaults:
        directives.update(_tuning(options, skein))
    if options.unsharded:
        directives["cluster-sharding"] = "no"
    if options.proxy:
        directives["proxy-port"] = net.PROXY_PORT
    if options.proxy or options.search and not options.unsharded:
        directives["cluster-secret"] = secrets.token_hex(16)
    return {**directives, **dict(options.set or ())}


def start_nodes(nodes: Sequence[LocalNode], undo: Undo) -> None:
    write_hosts(nodes)
    with uninterrupted():
        for node in nodes:
            undo.add("stop %s" % node, node.close)
            node.start()
    try:
        for node in nodes:
            node.await_start()
    except Unexpected as error:
        raise CannotRun(str(error)) from None


def _meet(first: Node, others: Sequence[Node]) -> bool:
    """Whether all have joined. Sends MEET where no handshake is under way, since a server may give one up."""
    view = first.view()
    for host in {node.announced for node in others} - {row.address[0] for row in view.values()}:
        first.call("CLUSTER", "MEET", host, net.PORT)
    if not all(node.id in view for node in others):
        return False
    # A node that got its slots just after a seed had led to it accepts only an operator's introduction.
    unaware = [node for node in others if node.cluster_info()["cluster_known_nodes"] == "1"]
    for node in unaware:
        first.call("CLUSTER", "MEET", node.announced, net.PORT)
    return not unaware


def form(fleet: Fleet, count: int) -> float:
    """The first `count` nodes become primaries. Returns the seconds from the first MEET until all agree."""
    nodes = fleet.nodes
    for index, node in enumerate(nodes):
        if index < count:
            node.call("CLUSTER", "ADDSLOTSRANGE", SLOTS * index // count, SLOTS * (index + 1) // count - 1)
        # Refused to one that the seeds have led to others already; then epochs that collide are told apart later.
        node.accepts("CLUSTER", "SET-CONFIG-EPOCH", index + 1)
    began = time.monotonic()
    await_true(lambda: _meet(nodes[0], nodes[1:]), 60, "the nodes do not join the cluster", 0.1)
    for index, node in enumerate(fleet.data_nodes[count:]):
        await_true(lambda: node.call("CLUSTER", "REPLICATE", nodes[index % count].id), 30, "%s does not join" % node)
    fleet.await_well()
    return time.monotonic() - began
