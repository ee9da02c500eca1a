"""The command line."""

import argparse
import difflib
import os
import pathlib
import random
import re
from typing import Any, Callable

from faults import catalogue
from fleet import QUORUM_MODES
from node import Address, parse_address
from targets import user_commands

ABOUT = """Injects faults into a cluster under load, and checks that its data matches the replies to its clients.
Without --cluster, --containers or --pods, it starts a cluster on this machine.
For many short rounds, see skein-chaos campaign --help.

Exit code: 0 passed, 1 the cluster failed, 2 the harness failed to run or clean up, 130 interrupted."""
ABOUT_COMMANDS = """Each runs on this machine with /bin/sh. The environment names the node:
NODE_HOST, NODE_PORT, NODE_BUS_PORT, NODE_ID and PEER_HOSTS."""
DEFAULTS: dict[str, Any] = {
    "primaries": 3, "replicas": 1, "shards": 2, "timeout": 2000, "fsync": "everysec", "network": "wires", "rate": 2000,
    "calm": 1.0, "page": pathlib.Path("chaos.html"), "port": 6379, "kubectl": "kubectl",
    "selector": "app.kubernetes.io/name=skein", "command_timeout": 60}
SUITE_DEFAULTS: dict[str, dict[str, Any]] = {
    "cluster": {"primaries": 40, "replicas": 0, "shards": 1, "timeout": 5000, "network": "namespaces", "idle": True,
                "page": None},
    "failover": {"network": "loopback", "rate": 0, "page": None}}
# The options that only some targets take.
ONLY_FOR = {
    ("local",): ("node", "upgrade_from", "primaries", "replicas", "shards", "fsync", "write_commit", "set", "network",
                 "faulty_disk", "idle", "keep", "zoo", "suite", "unsharded", "witness", "proxy", "search", "defaults"),
    ("cluster",): (*(action + "_command" for action in user_commands.ACTIONS), "command_timeout"),
    ("cluster", "containers", "pods"): ("user", "cacert", "cert", "key", "tls_name", "clean_up"),
    ("containers", "pods"): ("port",),
    ("containers",): ("engine",), ("pods",): ("kubectl", "context", "selector", "direct")}


def number(least: float, most: float = 10 ** 9, kind: type = int) -> Callable[[str], Any]:
    def check(text: str) -> Any:
        if not least <= kind(text) <= most:
            raise argparse.ArgumentTypeError("%s is not between %d and %d" % (text, least, most))
        return kind(text)
    return check


def _matching(pattern: str, what: str, convert: Callable[[str], Any] = str) -> Callable[[str], Any]:
    def check(text: str) -> Any:
        if not re.fullmatch(pattern, text):
            raise argparse.ArgumentTypeError("%r is not %s" % (text, what))
        return convert(text)
    return check


directive = _matching(r"\w[\w-]*=.*", "NAME=VALUE", lambda text: text.split("=", 1))


def _address(text: str) -> Address:
    """The port is 0 if there is none."""
    if ":" not in text:
        return text, 0
    number(1, 65535)(text.rpartition(":")[2])
    return parse_address(text)


def _fault(text: str) -> str:
    name = text.replace("_", "-")
    known = [*catalogue.FAULTS, *catalogue.KINDS, *catalogue.ALIASES]
    if name not in known:
        near = "".join("; did you mean %s?" % one for one in difflib.get_close_matches(name, known, 1))
        raise argparse.ArgumentTypeError("there is no fault %r (see --list)%s" % (text, near))
    return catalogue.ALIASES.get(name, name)


def _input(text: str) -> str:
    if not os.path.isfile(text):
        raise argparse.ArgumentTypeError("there is no file %s" % text)
    return text


def _add_run(add: Callable[..., object], add_one_of: Callable[..., object]) -> None:
    add_one_of("--only", nargs="+", action="extend", type=_fault, metavar="FAULT", help="run these faults or kinds")
    add_one_of("--zoo", action="store_true", default=None,
               help="self-test: damage the data, and pass if that is detected")
    add("--short", action="store_true", help="run a few faults in quick succession")
    add("--skip", nargs="+", action="extend", type=_fault, metavar="FAULT", help="skip these faults or kinds")
    add("--list", action="store_true", help="print all faults by kind, and exit")
    add("--suite", choices=SUITE_DEFAULTS, help="a preset: cluster (40 idle primaries, "
        "--namespaces, --timeout 5000) or failover (--loopback, --rate 0)")
    add("--rounds", type=number(1), default=1, metavar="N", help="how often each fault runs (1)")
    add("--seed", type=int, default=random.randrange(1, 10 ** 6), metavar="N", help="seed of the first round (random)")
    add("--strict", action="store_true", help="fail on any lost write, even if the configuration allows it")
    add("--linearizable", action="store_true", help="--strict, and clients that share keys must see a linearizable "
        "history; implied by write-commit quorum")
    add("--pubsub", action="store_true", help="also publish and subscribe on every node, and fail if a subscriber "
        "misses a message without being disconnected")
    add("--rate", type=number(0), metavar="N", help="maximum requests per second (2000; 0: no limit)")
    add("--calm", type=number(0, 86400, float), metavar="SECONDS", help="load before and after each fault (1)")
    add("--timeout", "--node-timeout", type=number(100), metavar="MS",
        help="cluster-node-timeout of a local cluster (2000), or of servers that refuse CONFIG GET (15000)")
    add("--tls", action="store_true", help="use TLS on a local cluster's bus, or to connect to a running cluster")
    add("--page", type=pathlib.Path, metavar="FILE", help="the HTML report (chaos.html; none in a suite)")


def _add_local(add: Callable[..., object]) -> None:
    add("--node", metavar="PROGRAM", help="skein-node, redis-server or valkey-server (SKEIN_NODE, or skein-node)")
    add("--upgrade-from", metavar="PROGRAM", help="start with this program, and upgrade to --node under load")
    add("--primaries", "--nodes", type=number(1, 1000), metavar="N", help="number of primaries (3)")
    add("--replicas", type=number(0, 100), metavar="N", help="replicas per primary (1)")
    add("--unsharded", action="store_true", default=None, help="cluster-sharding no: one primary and two replicas")
    add("--witness", action="store_true", default=None, help="--unsharded with one replica and a witness")
    add("--search", action="store_true", default=None, help="add clients that check search indexes")
    add("--proxy", action="store_true", default=None, help="the clients use proxy-port, on any node")
    add("--shards", type=number(1, 1000), metavar="N", help="storage shards and client loops per node (2)")
    add("--fsync", choices=("always", "everysec", "no"), help="appendfsync (everysec)")
    add("--write-commit", choices=("memory", "disk", "replica", *QUORUM_MODES),
        help="the commit mode (memory); quorum-memory runs without an AOF")
    add("--defaults", action="store_true", default=None, help="leave the commit mode, persistence, timeouts and "
        "threads to the nodes; --timeout then only scales the faults")
    add("--set", action="append", type=directive, metavar="NAME=VALUE", help="set a directive on every node")
    for name, words in (("wires", "a proxy in front of each node: partitions and delay without root (default)"),
                        ("namespaces", "a network namespace per node: partitions; needs root and iproute2"),
                        ("loopback", "direct connections: no partitions or delay")):
        add("--" + name, dest="network", action="store_const", const=name, help=words)
    add("--idle", action="store_true", default=None, help="run without clients or AOF; check for leaks at the end")
    add("--faulty-disk", type=_input, metavar="LIB", help="libfaulty_disk.so (SKEIN_FAULTY_DISK, or built with cc)")
    add("--keep", action="store_true", default=None, help="keep the nodes' directories even if the run passes")


def _add_running(add: Callable[..., object], add_one_of: Callable[..., object]) -> None:
    command = _matching(r"\S.*", "a command")
    add_one_of("--cluster", type=_matching(r".+:\d+", "HOST:PORT", _address), metavar="HOST:PORT", help="any node")
    add_one_of("--containers", nargs="+", type=_matching(r"\w[\w.-]*(:\d+)?", "NAME[:PORT]", _address),
               metavar="NAME[:PORT]", help="the containers of all nodes")
    add_one_of("--pods", type=_matching(r"[a-z0-9-]+", "a namespace"), metavar="NAMESPACE", help="the pods' namespace")
    add("--yes", action="store_true", help="do not ask for confirmation")
    add("--prefix", type=_matching(r"[^{}]+", "a prefix without braces"), default="skein-chaos:",
        help="prefix of all test keys (skein-chaos:)")
    add("--clean-up", type=_matching(r"[0-9a-f]{8}", "a run ID (8 hexadecimal digits)"), metavar="RUN",
        help="only delete the keys and function library of an earlier run, whose plan shows this ID")
    add("--port", type=number(1, 65535), help="client port inside a container or pod (6379)")
    add("--engine", type=command, metavar="COMMAND", help="container engine (podman if installed, or docker)")
    add("--kubectl", type=command, metavar="COMMAND", help="how to run kubectl (kubectl)")
    add("--context", help="kubectl context (the current one)")
    add("--selector", help="labels of the pods (%s)" % DEFAULTS["selector"])
    add("--direct", action="store_true", default=None, help="connect to the pods' addresses, without port-forward")
    add("--user", help="ACL user; the password is read from REDISCLI_AUTH")
    for name, words in (("cacert", "CA certificate"), ("cert", "client certificate"), ("key", "private key")):
        add("--" + name, type=_input, metavar="FILE", help="with --tls: " + words)
    add("--tls-name", action="append", metavar="NAME",
        help="with --tls: accept certificates for this name, or for any with '*', besides a node's address")


def _add_commands(add: Callable[..., object]) -> None:
    for action, words in user_commands.ACTIONS.items():
        add("--%s-command" % action, type=_matching(r"(?s)\s*\S.*", "a command"), metavar="COMMAND", help=words)
    add("--command-timeout", type=number(1, 86400, float), metavar="SECONDS",
        help="time limit for each command, and then for its effect (60)")


def parse(arguments: list[str]) -> argparse.Namespace:
    """Adds `target`: local, cluster, containers or pods. Exits with code 2 at bad input."""
    parser = argparse.ArgumentParser(prog="skein-chaos", usage="%(prog)s [options]", description=ABOUT,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    _add_run(parser.add_argument, parser.add_mutually_exclusive_group().add_argument)
    _add_local(parser.add_argument_group("a local cluster").add_argument)
    running = parser.add_argument_group("a running cluster")
    _add_running(running.add_argument, running.add_mutually_exclusive_group().add_argument)
    _add_commands(parser.add_argument_group("fault commands for --cluster", ABOUT_COMMANDS).add_argument)
    options = parser.parse_args(arguments)
    values = vars(options)
    options.target = next((name for name in ("cluster", "containers", "pods") if values[name]), "local")
    for targets, names in ONLY_FOR.items():
        for name in names:
            if values[name] is not None and options.target not in targets:
                parser.error("--%s is only for %s" % (
                    options.network if name == "network" else name.replace("_", "-"),
                    " or ".join("a local cluster" if one == "local" else "--" + one for one in targets)))
    if (options.cacert or options.cert or options.tls_name) and not options.tls or options.key and not options.cert:
        parser.error("--cacert, --cert and --tls-name need --tls, and --key needs --cert")
    commands = user_commands.given(options)
    for action, reverse in user_commands.UNDONE_BY.items():
        if action in commands and reverse not in commands:
            parser.error("--%s-command needs --%s-command to undo it" % (action, reverse))
    options.unsharded = options.unsharded or options.witness
    if options.search and (options.upgrade_from or options.idle or options.zoo):
        parser.error("--search does not work with --upgrade-from, --idle or --zoo")
    if options.unsharded and options.primaries not in (None, 1):
        parser.error("an unsharded cluster has one primary: remove --primaries")
    if options.proxy and (options.unsharded or options.upgrade_from):
        parser.error("--proxy does not work with --unsharded, --witness or --upgrade-from")
    if options.rate and options.rate < 50:
        parser.error("--rate must be 0, or at least 50")
    if options.defaults and (options.write_commit or options.fsync or options.shards or options.idle or options.zoo):
        parser.error("--defaults does not work with --write-commit, --fsync, --shards, --idle or --zoo")
    options.linearizable |= options.write_commit in QUORUM_MODES or bool(options.defaults and not options.upgrade_from)
    if options.linearizable and (options.zoo or options.idle):
        parser.error("--zoo and --idle do not work with --linearizable or --write-commit quorum")
    values.update({name: value for name, value in _defaults(options).items() if values[name] is None})
    page = options.page
    if page and (page.is_dir() or not os.access(page if page.exists() else page.parent, os.W_OK)):
        parser.error("cannot write the report to %s: see --page" % page)
    return options


def _defaults(options: argparse.Namespace) -> dict[str, Any]:
    defaults = {**DEFAULTS, **SUITE_DEFAULTS.get(options.suite, {})}
    if options.short:
        defaults["calm"] = 0.3
    if options.unsharded:
        defaults.update(primaries=1, replicas=1 if options.witness else 2)
    if options.clean_up:
        defaults["page"] = None
    if options.zoo:  # No primary is to be replaced while the judge looks, and no sync to be waited for.
        defaults.update(calm=0, timeout=15000, fsync="always", shards=1)
    if options.target != "local":
        defaults["timeout"] = 15000
    return defaults
