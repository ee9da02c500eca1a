"""The nodes of a cluster, wherever they run: their roles, and whether they agree."""

import contextlib
from typing import Iterable, Sequence

import resp
from connection import Connection
from errors import NO_ANSWER, Unexpected, await_none, await_true
from needs import Need
from node import Node, Row
from targets.net import Network

IN_MEMORY, IN_SYNC = "quorum-memory", "in-sync"
QUORUM_MODES = ("quorum", IN_MEMORY, IN_SYNC)
Roles = dict[Node, list[Node]]  # the replicas of each primary that has slots


def names(nodes: Iterable[Node]) -> str:
    return ", ".join(map(str, nodes))


def why_not_in_sync(info: dict[str, str], me: Row, view: dict[str, Row], quorum: bool) -> str:
    """What a node's CLUSTER INFO says against the mode being as `quorum` says, with all copies of its group in sync."""
    state = info.get("cluster_quorum_state", "off")
    if state != ("on" if quorum else "off"):
        return "cluster_quorum_state is " + state
    primary = view.get(me.primary, me)
    if not quorum or not primary.ranges:
        return ""
    if info["cluster_quorum_stopped"]:
        return "its shard has stopped: " + info["cluster_quorum_stopped"]
    group = {row.id for row in view.values() if primary.id in (row.id, row.primary)}
    if set(info["cluster_quorum_in_sync_nodes"].split(",")) != group:
        return "the in-sync copies (%s) are not the %d nodes of its shard" % (
            info["cluster_quorum_in_sync_nodes"], len(group))
    return ""


class Fleet:
    """`offers`: what the target can do to its nodes, which must be running. `timeout_ms`: for servers that do not tell
    their cluster-node-timeout."""

    def __init__(self, place: str, nodes: Sequence[Node], net: Network, offers: set[Need], timeout_ms: int) -> None:
        self.place = place
        self.nodes = list(nodes)
        self.net = net
        offers = offers | {Need.ISOLATE} if Need.CUT in offers else offers
        self.lacks = {need: need.value for need in Need if need not in offers}
        self.node_timeout = int(nodes[0].setting("cluster-node-timeout") or timeout_ms) / 1000  # seconds
        self.timeout = self.node_timeout  # Faults and deadlines are multiples of it. --defaults shortens it.
        self.patience = max(90.0, 10 * self.timeout)  # seconds that recovery may take
        self.read_modes()
        self.unsharded = nodes[0].cluster_info().get("cluster_sharding") == "no"
        self.proxy_port = 0  # if set, clients send their commands to this port of any node
        self.links_churn = False  # among so many links that are made anew, one is always on its way

    @property
    def data_nodes(self) -> list[Node]:
        return [node for node in self.nodes if not node.witness]

    @property
    def witnesses(self) -> list[Node]:
        return [node for node in self.nodes if node.witness]

    def can(self, need: Need) -> bool:
        return need not in self.lacks

    def through_proxy(self) -> bool:
        """Whether the next client of the load uses proxy-port."""
        return bool(self.proxy_port)

    def connect(self, node: Node, timeout: float, proxy: bool = False) -> resp.Client:
        """Opens a connection for a client of the load, to the node's ordinary port or its proxy-port."""
        return Connection((node.address[0], self.proxy_port), timeout, None) if proxy else node.client(timeout)

    def offer_clients(self, linearizable: bool) -> None:
        del self.lacks[Need.LOAD]
        if linearizable:
            del self.lacks[Need.LINEAR]

    def survey(self) -> None:
        """Learns what the servers and the shape of the cluster allow."""
        roles = self.roles()
        atomic = all(node.accepts("CLUSTER", "GETSLOTMIGRATIONS") for node in roles)
        by_key = all(node.accepts("COMMAND", "GETKEYS", "MIGRATE", "host", 1, "key", 0, 1) for node in roles)
        logs = all(node.info("persistence").get("aof_enabled") == "1" for node in self.data_nodes)
        saves = all(node.setting("save") for node in self.data_nodes)
        in_memory = any(node.setting("write-commit") == IN_MEMORY for node in self.data_nodes)
        unsynced = any(node.setting("write-commit") == IN_SYNC and node.setting("appendfsync") != "always"
                       for node in self.data_nodes)
        found = {Need.REPLICAS: all(roles.values()), Need.SHARDS: len(roles) >= 3, Need.ATOMIC: atomic,
                 Need.MAJORITY: len(self.nodes if self.unsharded else roles) >= 3,
                 Need.UNSHARDED: self.unsharded, Need.WITNESS: bool(self.witnesses),
                 Need.MOVE: len(roles) >= 2 and (atomic or by_key), Need.BY_KEY: by_key, Need.LINEAR: self.quorum,
                 Need.PROMISE: self.quorum,
                 Need.QUORUM: all("cluster_quorum_state" in node.cluster_info() for node in self.nodes),
                 Need.SAVED: (logs or saves) and not in_memory,
                 Need.LOG: logs and not in_memory, Need.LOG_OR_IN_MEMORY: logs or in_memory,
                 Need.IN_MEMORY: in_memory and self.quorum, Need.RESTART_ALL: not in_memory,
                 Need.UNPLUG_ALL: not in_memory and not unsynced}
        self.lacks = {need: why for need, why in self.lacks.items() if not found.get(need)}

    def all_set(self, directive: str, value: str) -> bool:
        return all(node.setting(directive) == value for node in self.data_nodes)

    def read_modes(self) -> None:
        """During an upgrade, only some nodes may have a quorum mode. They wait for the others."""
        wishes = [node.setting("write-commit") in QUORUM_MODES for node in self.data_nodes]
        self.quorum, self._modes_differ = all(wishes), any(wishes) and not all(wishes)

    def others(self, *nodes: Node) -> list[Node]:
        return [node for node in self.nodes if node not in nodes]

    def roles(self) -> Roles:
        """As each node tells of itself. All must answer."""
        rows = {node: node.myself() for node in self.nodes}
        return {primary: [node for node in self.nodes if rows[node].primary == primary.id]
                for primary in self.nodes if rows[primary].ranges}

    def owners(self) -> dict[int, Node]:
        return {slot: node for node in self.nodes for slot in node.slots()}

    def why_not_well(self) -> str:
        """What keeps all nodes from being there and agreeing, and every replica from following; or ""."""
        known = {node.id: node for node in self.nodes}
        agreed = None
        for node in self.nodes:
            if node.crash():
                raise Unexpected(node.crash())
            try:
                info, view, flow = node.cluster_info(), node.view(), node.info("replication")
            except NO_ANSWER as error:
                return "%s: %s" % (node, error)
            if info["cluster_state"] != "ok":
                return "%s: cluster_state is %s" % (node, info["cluster_state"])
            if view.keys() != known.keys():
                return "%s knows %d nodes, of which %d are among these %d" % (
                    node, len(view), len(view.keys() & known.keys()), len(known))
            for row in view.values():
                if (row.flags - {"myself", "nofailover", "witness"} not in ({"master"}, {"slave"})
                        or row.address[0] and known[row.id].announced not in (None, row.address[0])
                        or not (row.connected or self.links_churn)):
                    return "%s sees %s at %s as %s, %sconnected" % (
                        node, known[row.id], row.address[0], ",".join(sorted(row.flags)),
                        "" if row.connected else "dis")
            seen = {row.id: (row.ranges, row.primary) for row in view.values()}
            if agreed not in (None, seen):
                return "%s disagrees with %s about roles or slot owners" % (node, self.nodes[0])
            agreed = seen
            if node.witness:
                continue
            if flow["role"] not in view[node.id].flags:
                return "%s has not assumed its role" % node
            if flow["role"] == "slave" and flow["master_link_status"] != "up":
                return "%s is not replicating from its primary" % node
            if (view[node.id].ranges and "min_slaves_good_slaves" in flow
                    and int(flow["min_slaves_good_slaves"]) < int(node.setting("min-replicas-to-write") or 0)):
                return "%s has too few replicas to accept writes" % node
            if self._modes_differ and info.get("cluster_quorum_state") == "starting":
                continue
            if why := why_not_in_sync(info, view[node.id], view, self.quorum):
                return "%s: %s" % (node, why)
        return ""

    def await_well(self) -> float:
        return await_none(self.why_not_well, self.patience)

    def await_voters(self) -> None:
        """A node that has just joined an unsharded cluster votes only after the primary has appointed it. Gives up
        silently, because some configurations never survive the loss of their primary."""
        if self.unsharded and self.can(Need.MAJORITY):
            with contextlib.suppress(Unexpected):
                await_true(lambda: all(replica.call("CLUSTER", "CAN-STOP", primary.id)[1]
                                       for primary, replicas in self.roles().items() for replica in replicas),
                           3 * self.timeout, "the primary cannot be replaced yet", 0.1)

    def await_failed(self, lost: Sequence[Node]) -> float:
        """Until every other node says that these have failed."""
        def failed() -> bool:
            self._check_faults()
            views = (node.view() for node in self.others(*lost))
            return all("fail" in view[node.id].flags for view in views for node in lost)
        return await_true(failed, 5 * self.node_timeout + 10, "not every node reports %s as failed" % names(lost), 0.05)

    def await_promotion(self, replicas: Sequence[Node], seconds: float | None = None) -> Node:
        """The one of them that has become a primary."""
        found: list[Node] = []

        def promoted() -> bool:
            found.extend(node for node in replicas if node.myself().ranges)
            if not found:
                self._check_faults()
            return bool(found)
        await_true(promoted, seconds or max(60, 10 * self.timeout), "no replica takes over: %s" % names(replicas))
        return found[0]

    def promote(self, replica: Node) -> None:
        """A manual failover. Servers give one up after some seconds, so a slow machine may need several."""
        for _ in range(10):
            if replica.call("ROLE")[0] == b"slave":
                replica.call("CLUSTER", "FAILOVER")
            with contextlib.suppress(Unexpected):
                self.await_promotion([replica], 6)
                return
        raise Unexpected("%s does not take over after CLUSTER FAILOVER" % replica)

    def _check_faults(self) -> None:
        for node in self.nodes:
            node.check_fault()
