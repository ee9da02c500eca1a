"""A release of the chart: helm commands, the state of its nodes, and clients that write to it."""

import base64
import contextlib
import dataclasses
import json
import pathlib
import uuid
from typing import Any, Iterator

import resp
from kubernetes.client import Access
from kubernetes.cluster import Object, image_values, wait_for
from kubernetes.namespace import Namespace

CHART = pathlib.Path(__file__).resolve().parents[3] / "deploy" / "helm" / "skein"
WITH_HOOKS = "--api-versions=apps/v1/StatefulSet"  # for `helm template`, as Argo CD runs it


@dataclasses.dataclass
class Report:
    """What the writing clients saw."""

    writes: int = 0  # acknowledged
    lost: dict[str, int] = dataclasses.field(default_factory=dict)  # acknowledged and missing, by key
    errors: dict[str, int] = dataclasses.field(default_factory=dict)  # of the clients that never retry
    library_errors: dict[str, int] = dataclasses.field(default_factory=dict)  # that redis-py passed to its caller
    pauses: dict[str, float] = dataclasses.field(default_factory=dict)  # the longest in seconds, by primary


@dataclasses.dataclass(frozen=True)
class Node:
    """A line of CLUSTER NODES."""

    id: str
    pod: str
    flags: list[str]
    primary: str  # the ID of its primary, or its own
    connected: bool
    slots: list[str]

    @staticmethod
    def parse(line: str) -> "Node":
        name, address, flags, primary, _, _, _, link, *slots = line.split()
        return Node(name, address.partition(",")[2].split(".")[0], flags.split(","),
                    name if primary == "-" else primary, link == "connected", slots)


def is_ready(pod: Object) -> bool:
    return "deletionTimestamp" not in pod["metadata"] and any(
        one["type"] == "Ready" and one["status"] == "True" for one in pod["status"].get("conditions", ()))


def flags(values: tuple[str, ...]) -> list[str]:
    return [value if value.startswith("--") else "--set=" + value for value in values]


class Release:
    """`values` are `name=value` as for --set, or options of helm that begin with `--`."""

    def __init__(self, namespace: Namespace, name: str = "kv") -> None:
        self.namespace, self.name = namespace, name
        self.service = name + "-skein"
        self.selector = "app.kubernetes.io/name=skein,app.kubernetes.io/instance=" + name
        self.chart = CHART
        self.access = Access()

    def install(self, *values: str, wait: bool = True) -> None:
        """Takes the password from the Secret. With `wait`, returns when the cluster has settled."""
        cluster = self.namespace.cluster
        self.namespace.helm("install", self.name, self.chart, *("--values=%s" % file for file in cluster.values_files),
                            *(["--wait"] if wait else []), *flags((*image_values(cluster.image), *values)))
        self.access.password = self.stored_password()
        if wait:
            self.settle()

    def upgrade(self, *values: str, wait: bool = True) -> None:
        """Keeps the earlier values. Raises Failed if helm fails."""
        self.namespace.helm("upgrade", self.name, self.chart, "--reset-then-reuse-values", "--timeout=10m",
                            *(["--wait"] if wait else []), *flags(values))
        if wait:
            self.settle()

    def uninstall(self) -> None:
        self.namespace.helm("uninstall", self.name, "--wait")
        wait_for("the pods to end", lambda: not self.pods())

    def values(self) -> Object:
        return dict(json.loads(self.namespace.helm("get", "values", self.name, "--all", "--output=json")))

    def stored_password(self) -> str:
        secret = self.namespace.get("secret", self.values()["auth"]["existingSecret"] or self.service)
        return base64.b64decode(secret["data"]["password"]).decode()

    def pods(self) -> dict[str, Object]:
        return self.namespace.list("pods", self.selector)

    def incarnations(self) -> dict[str, tuple[str, int]]:
        """The UID and the restart count of each pod."""
        return {name: (pod["metadata"]["uid"],
                       sum(one["restartCount"] for one in pod["status"].get("containerStatuses", ())))
                for name, pod in self.pods().items()}

    def delete_pods(self, *pods: str, volumes: bool = False) -> None:
        """Returns once their successors exist. With `volumes`, those start with empty ones."""
        before = self.incarnations()
        claims = ["persistentvolumeclaim/data-" + pod for pod in pods if volumes]
        self.namespace.kubectl("delete", "--wait=false", *claims, *("pod/" + pod for pod in pods))
        self.await_successors({pod: before[pod] for pod in pods})

    def await_successors(self, before: dict[str, tuple[str, int]]) -> None:
        """Waits until each of these incarnations has been replaced or restarted."""
        def replaced() -> bool:
            now = self.incarnations()
            return all(now.get(pod, old) != old for pod, old in before.items())
        wait_for("successors of " + ", ".join(before), replaced, interval=1)

    def host(self, pod: str) -> str:
        return "%s.%s-nodes" % (pod, self.service)

    def ask(self, pod: str, *words: Any) -> Any:
        """Sends a command to one pod. Bulk strings are returned as text. Raises resp.Error or ConnectionError."""
        return self.namespace.client.request("ask", host=self.host(pod), access=self.access, words=words)

    def call(self, *words: Any) -> Any:
        """As ask(), but starts at the Service and follows redirections."""
        return self.namespace.client.request("call", host=self.service, access=self.access, words=words)

    def info(self, pod: str, *words: str) -> dict[str, str]:
        """The fields of a command such as INFO or CLUSTER INFO."""
        return dict(resp.fields(self.ask(pod, *words).encode()))

    def metrics(self, pod: str) -> str:
        return str(self.namespace.client.request("fetch", url="http://%s:9121/metrics" % self.host(pod)))

    def nodes(self, pod: str = "") -> list[Node]:
        """As that pod sees them, or any ready pod."""
        text = self.ask(pod, "CLUSTER", "NODES") if pod else self.call("CLUSTER", "NODES")
        return [Node.parse(line) for line in text.splitlines()]

    def shards(self, pod: str = "") -> dict[str, list[str]]:
        """The pod of each primary with slots, and the pods of its replicas. Unreachable nodes are left out."""
        nodes = [node for node in self.nodes(pod) if node.connected and not {"fail", "fail?"} & set(node.flags)]
        return {primary.pod: sorted(node.pod for node in nodes if node.primary == primary.id and node is not primary)
                for primary in sorted(nodes, key=lambda node: node.pod) if primary.slots}

    def settle(self, timeout: float = 240) -> None:
        """Waits until all pods are updated and ready, and form the cluster that the values describe."""
        values = self.values()
        wait_for("the cluster to settle", lambda: self._check_nodes(self._check_pods(values), values), timeout, 1)

    def _check_pods(self, values: Object) -> list[str]:
        found = json.loads(self.namespace.kubectl("get", "statefulsets,pods", "--selector=" + self.selector,
                                                  "--output=json"))["items"]
        pods = {one["metadata"]["name"]: one for one in found if one["kind"] == "Pod"}
        assert all(map(is_ready, pods.values())), "not ready: %s" % [pod for pod in pods if not is_ready(pods[pod])]
        for one in (one for one in found if one["kind"] == "StatefulSet"):
            spec, status = one["spec"], one["status"]
            held_back = spec["updateStrategy"].get("rollingUpdate", {}).get("partition", 0)
            if values["updateZone"] and not one["metadata"]["name"].endswith("-%s" % values["updateZone"]):
                held_back = spec["replicas"]
            assert (status.get("observedGeneration") == one["metadata"]["generation"]
                    and status.get("updatedReplicas", 0) >= spec["replicas"] - held_back), status
        return list(pods)

    def _check_nodes(self, pods: list[str], values: Object) -> bool:
        primaries, replicas = values["primaries"], values["replicasPerPrimary"]
        witnesses = int(values.get("witness", {}).get("enabled", False))
        if not values.get("sharding", True):
            primaries, replicas = 1, max(replicas, 2 - witnesses)
        assert len(pods) == primaries * (1 + replicas) + witnesses, pods
        views = [self.shards(pod) for pod in pods]
        assert all(view == views[0] for view in views), views
        assert [len(others) for others in views[0].values()] == primaries * [replicas], views[0]
        for pod in pods:
            info = self.info(pod, "CLUSTER", "INFO") | self.info(pod, "INFO", "replication")
            assert info["cluster_state"] == "ok" and info.get("master_link_status", "up") == "up", (pod, info)
            if values["writeCommit"] not in ("memory", "disk", "replica") and info.get("cluster_witness") != "yes":
                assert info["cluster_quorum_state"] == "on", (pod, info)
                assert int(info["cluster_quorum_in_sync"]) == 1 + replicas, (pod, info)
                assert not witnesses or int(info["cluster_quorum_voters"]) >= 3, (pod, info)
        return True

    def fill(self, count: int) -> None:
        """Sets key:0, key:1 and so on."""
        assert self._count([["SET", "key:%d" % number, "value"] for number in range(count)], "OK") == count

    def readable(self, count: int) -> int:
        """How many of the keys of fill() can be read."""
        return self._count([["GET", "key:%d" % number] for number in range(count)], "value")

    def _count(self, commands: list[list[str]], reply: str) -> int:
        """Every primary gets all commands, and redirects those for other slots."""
        return sum(self.namespace.client.request("count", host=self.host(pod), access=self.access, commands=commands,
                                                 reply=reply) for pod in self.shards())

    @contextlib.contextmanager
    def writing(self, what: str, may_lose: bool = False, reconnect: bool = False) -> Iterator[Report]:
        """Clients write during the block, and the report is filled in after it. Fails if writes do not resume, or if
        an acknowledged write is missing. With `reconnect`, one client connects and authenticates for every write."""
        client, name, report = self.namespace.client, uuid.uuid4().hex, Report()
        sentinels = [] if self.values().get("sharding", True) else [self.host(pod) for pod in self.pods()]
        client.request("start_load", name=name, host=self.service, access=self.access, reconnect=reconnect,
                       sentinels=sentinels)
        try:
            yield report
        except BaseException:
            client.request("abandon_load", name=name)
            raise
        vars(report).update(client.request("finish_load", name=name, access=self.access))
        print("\n%s: %d writes, %d lost; longest pause by primary: %s; errors %s; errors of redis-py %s" % (
            what, report.writes, sum(report.lost.values()),
            ", ".join("%s %.2f s" % pair for pair in report.pauses.items()), report.errors, report.library_errors))
        assert may_lose or not report.lost, "acknowledged writes are lost: %s" % report.lost
