"""Sets up what docs/production.md describes, with a network namespace in place of each host."""

import argparse
import dataclasses
import pathlib
import random

from errors import await_true
from needs import Need
from production.admin import Admin, Follower
from production.cluster import ADMIN, HTTPS_PORT, Cluster, Machine, client_context, new_password
from production.manual import Manual
from targets import local, net
from targets.certificates import Authority
from targets.local_node import Setup
from targets.namespaces import Namespaces
from undo import Undo, uninterrupted

# Each node gets its own directory and certificate.
PER_NODE = ("dir", "tls-cert-file", "tls-key-file", "tls-ca-cert-file")
# What the manual of the previous release recommends in addition. An upgraded cluster keeps these lines.
PREVIOUS_RELEASE = {"tls-cluster": "yes", "cluster-shared-state": "yes", "appendonly": "yes", "write-commit": "quorum"}


@dataclasses.dataclass
class Site:
    manual: Manual
    setup: Setup
    network: Namespaces
    cluster: Cluster
    admin: Admin
    follower: Follower


def directives(manual: Manual, options: argparse.Namespace, password: str) -> dict[str, object]:
    """Those of the manual, with the only changes that the campaign makes."""
    addresses = {"tls-port": net.PORT, "proxy-port": net.PROXY_PORT, "https-port": HTTPS_PORT,
                 "cluster-seeds": local.SEED_NAME, "requirepass": password}
    shorter_waits = {"cluster-node-timeout": options.timeout, "cluster-quorum-timeout": options.timeout * 2 // 5,
                     "cluster-auto-balance-delay": 200}
    # The checks compare digests, and some faults run DEBUG SLEEP.
    for_testing = {"client-loops": options.loops, "storage-shards": options.loops, "clients-per-loop": 1,
                   "enable-debug-command": "yes"}
    kept = {name: addresses.get(name, value) for name, value in manual.directives.items() if name not in PER_NODE}
    return {**kept, **shorter_waits, **for_testing, **dict(options.set or ())}


def open_site(manual: Manual, options: argparse.Namespace, first_binary: str, libraries: dict[Need, str],
              folder: pathlib.Path, chance: random.Random, undo: Undo) -> Site:
    """Returns when the cluster is healthy, has its users, and is being archived."""
    passwords = {user: new_password() for user in (ADMIN, *manual.users)}
    settings = directives(manual, options, passwords[ADMIN])
    if first_binary != options.node:
        settings = PREVIOUS_RELEASE | settings
    with uninterrupted():
        network = Namespaces()
        undo.add("remove the network", network.close)
    setup = Setup(folder, network, options.node, first_binary, True, settings, list(libraries.values()),
                  Authority(folder / "certificates"))
    authority = folder / "certificates" / "ca.crt"
    copies = 1 + int(str(settings["cluster-replicas"]))
    count, tls = int(str(settings["cluster-primaries"])) * copies, client_context(authority)
    machines = [Machine(setup, index, tls, passwords[ADMIN]) for index in range(count + copies)]
    for spare in machines[count:]:
        undo.add("stop %s" % spare, spare.close)
    local.start_nodes(machines[:count], undo)
    offers = {Need.LOCAL, Need.KILL, Need.STOP, Need.STAY_DOWN, Need.FREEZE, Need.SKEIN, Need.TLS, Need.REDIS_CLI,
              *network.OFFERS, *libraries}
    cluster = Cluster(machines[:count], machines[count:], offers, passwords)
    cluster.await_well()
    cluster.offer_clients(linearizable=True)
    cluster.survey()

    admin = Admin(options.admin, folder, authority, passwords)
    for user, rules in manual.users.items():
        admin.on(machines[0], "acl", "setuser", user, *rules, "-x", text=">%s\n" % passwords[user])
    follower = Follower(admin, chance.choice(cluster.members), folder, manual.follower)
    undo.add("stop the follower", follower.stop)
    follower.start()
    await_true(lambda: "Following" in follower.output(), cluster.patience, "the follower does not start", 0.1)
    return Site(manual, setup, network, cluster, admin, follower)
