"""One StatefulSet of real nodes, with as much of the Kubernetes API and the kubelet as the chart's controller uses."""

import contextlib
import dataclasses
import http.client
import json
import os
import pathlib
import subprocess
import uuid
from typing import Any, Callable

import resp
from support import harness, object_store
from support.waits import await_that

Object = dict[str, Any]


@dataclasses.dataclass
class Pod:
    node: harness.Node
    revision: str
    uid: str = dataclasses.field(default_factory=lambda: uuid.uuid4().hex)
    ready: bool = False
    deleted: bool = False
    hook: subprocess.Popen | None = None
    signalled: bool = False
    stuck: bool = False  # The kubelet neither signals nor removes it.


class StatefulSet(contextlib.ExitStack):
    """Its name is kv. Pods have no volumes, and start or stop only during wait()."""

    def __init__(self, make_node: Callable[..., harness.Node], folder: pathlib.Path, commit: str = "default") -> None:
        super().__init__()
        self.make_node, self.folder, self.commit = make_node, folder, commit
        self.port, self.http_port = harness.free_port(), harness.free_port()
        self.size, self.primaries, self.checksum, self.revision = 0, 0, "", "first"
        self.appendonly = "yes"
        self.pods: dict[int, Pod] = {}
        self.events: list[str] = []
        self.refusal = 0  # the status with which the API answers every request
        self.refused = self.listings = 0
        self.budget = True  # whether the disruption budget allows an eviction
        self.conditions: list[Object] = []  # that the controller has written to its Deployment
        self.available_for = 0  # the number of reports until the controller's readiness probe fails
        self.annotations: dict[str, str] = {}  # of the StatefulSet, besides its checksum
        self.secret: dict[str, str] = {}
        self.controller: subprocess.Popen | None = None
        for name in ("namespace", "token", "log", "state"):
            (folder / name).write_text("test")
        self.api_port = self.enter_context(object_store.serving(self._answer, object_store.self_signed(folder)))

    def apply(self, primaries: int, *options: str, revision: str = "") -> None:
        """Changes the size, with one replica of each primary, and replaces the controller."""
        if self.controller:
            self.controller.kill()
            self.controller.wait()
        (self.folder / "state").write_text("")
        self.checksum, self.primaries = uuid.uuid4().hex, primaries
        self.size = self.size if "--set-sizes" in options else 2 * primaries
        self.revision = revision or self.revision
        self.controller = self._run("roll", "--watch", self.checksum, "--selector=a", "--domain=nodes.invalid",
                                    "--set=kv=%d" % (2 * primaries), "--primaries", primaries, "--replicas=1",
                                    "--grace=2", "--name=controller", "--folder", self.folder, *options)

    def state(self) -> str:
        return (self.folder / "state").read_text()

    def wait(self, condition: Callable[[], object]) -> None:
        def step() -> object:
            for ordinal in sorted({*self.pods, *range(self.size)}):
                self._tend(ordinal)
            return condition()

        await_that(step, (self.folder / "log").read_text, 300, 0.5)

    def settle(self) -> None:
        """Waits until the controller is ready, and the pods are up to date and the only members."""
        def fits(pod: Pod) -> bool:
            info = pod.node.cluster_info()
            return (pod.ready and not pod.deleted and pod.revision == self.revision
                    and (int(info["cluster_known_nodes"]), int(info["cluster_size"])) == (self.size, self.primaries))

        self.wait(lambda: self.state().startswith("Ready") and len(self.pods) == self.size
                  and all(map(fits, self.pods.values())))

    def _run(self, *words: Any, **variables: str) -> subprocess.Popen:
        words += ("--account", self.folder, "--files", self.folder, "--port", self.port)
        variables.update(KUBERNETES_SERVICE_HOST="127.0.0.1", KUBERNETES_SERVICE_PORT=str(self.api_port))
        with open(self.folder / "log", "ab") as log:
            program = self.enter_context(subprocess.Popen([harness.admin_binary(), "kubernetes", *map(str, words)],
                                                          stdout=log, stderr=log, env=os.environ | variables))
        self.callback(program.kill)
        return program

    def _start(self, ordinal: int) -> Pod:
        ip = "127.0.0.%d" % (ordinal + 1)
        node = self.make_node(
            port=self.port, bind=ip, http_port=self.http_port, cluster_announce_ip=ip, protected_mode="no",
            cluster_announce_hostname="kv-%d.nodes.invalid" % ordinal,
            cluster_announce_human_nodename="kv-%d" % ordinal, cluster_primaries=self.primaries, cluster_replicas=1,
            cluster_seeds=["127.0.0.%d:%d" % (number, self.port + 10000) for number in (1, 2)],
            cluster_auto_balance="yes", cluster_auto_balance_delay=100, write_commit=self.commit,
            appendonly=self.appendonly)
        setattr(node, "client", lambda timeout=30: resp.Client(self.port, host=ip, timeout=timeout))
        return Pod(node.launch(), self.revision)

    def _is_ready(self, node: harness.Node) -> bool:
        probe = http.client.HTTPConnection(node.announced, self.http_port, timeout=30)
        with contextlib.suppress(OSError), contextlib.closing(probe):
            probe.request("GET", "/readyz")
            return probe.getresponse().status == 200
        return False

    def _tend(self, ordinal: int) -> None:
        if ordinal not in self.pods:
            self.pods[ordinal] = self._start(ordinal)
        pod = self.pods[ordinal]
        pod.ready = not pod.stuck and self._is_ready(pod.node)
        if pod.stuck or (not pod.deleted and ordinal < self.size):
            return
        pod.deleted = True
        pod.hook = pod.hook or self._run("pre-stop", "--first-set=kv", "--grace=0", POD_NAME="kv-%d" % ordinal,
                                         POD_IP=pod.node.announced)
        if not pod.node.is_running():
            pod.hook.kill()
            del self.pods[ordinal]
        elif pod.hook.poll() is not None and not pod.signalled:
            pod.signalled = True
            pod.node.process.terminate()

    def _list_pods(self) -> list[Object]:
        self.listings += 1
        return [{"metadata": {"name": "kv-%d" % ordinal, "uid": pod.uid, "deletionTimestamp": "now" * pod.deleted,
                              "labels": {"controller-revision-hash": pod.revision}},
                 "status": {"podIP": pod.node.announced, "conditions": [{"type": "Ready", "status": str(pod.ready)}]}}
                for ordinal, pod in self.pods.copy().items()]

    def _describe(self) -> Object:
        revision = self.revision  # A test changes the checksum first.
        annotations = {"skein/checksum": self.checksum, **self.annotations}
        found: Object = {"metadata": {"name": "kv", "annotations": annotations},
                         "spec": {"replicas": self.size, "updateStrategy": {"type": "OnDelete"}},
                         "status": {"updateRevision": revision}}
        found["metadata"]["resourceVersion"] = str(hash(json.dumps([found, self._list_pods()])))
        return found

    def _answer(self, exchange: object_store.Exchange) -> None:
        kind, _, name = exchange.path.partition("?")[0].partition("/namespaces/test/")[2].partition("/")
        body = json.loads(exchange.body or "{}")
        if status := self.refusal or (429 if name.endswith("/eviction") and not self.budget else 0):
            self.refused += 1
            return exchange.reply(status, json.dumps({"message": "refused with %d" % status}).encode())
        if kind == "pods" and name:
            self.pods[int(name.removeprefix("kv-").removesuffix("/eviction"))].deleted = True
        elif kind == "deployments":
            self.conditions += body["status"]["conditions"]
            body["status"]["availableReplicas"] = int(self.available_for > 0)
            self.available_for -= 1
        elif exchange.command == "POST":
            self.events.append(body["message"])
        elif "metadata" in body:
            self.annotations.update(body["metadata"]["annotations"])
        elif exchange.command == "PATCH":
            added = {one["path"]: one["value"] for one in body}
            self.size = added.get("/spec/replicas", self.size)
            self.secret.update(added.get("/stringData", {}))
        replies = {"statefulsets": self._describe(), "pods": {"items": self._list_pods()},
                   "secrets": {"data": self.secret}, "events": body, "deployments": body}
        exchange.reply(200, json.dumps(replies[kind]).encode())
