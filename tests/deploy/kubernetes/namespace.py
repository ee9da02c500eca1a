"""A namespace that belongs to one test."""

import contextlib
import functools
import json
import uuid
from typing import Any

from kubernetes.client import Client
from kubernetes.cluster import Cluster, Failed, Object


class Namespace:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.name = cluster, "skein-test-" + uuid.uuid4().hex[:6]
        cluster.prepare()
        cluster.kubectl("create", "namespace", self.name)

    def delete(self, wait: bool = False) -> None:
        if "client" in vars(self):
            vars(self).pop("client").close()
        self.cluster.kubectl("delete", "namespace", self.name, "--ignore-not-found", "--wait=%s" % wait)

    @functools.cached_property
    def client(self) -> Client:
        """Its pod is started on first use."""
        return Client(self.cluster, self.name)

    def kubectl(self, *words: Any, stdin: str = "") -> str:
        return self.cluster.kubectl("--namespace=" + self.name, *words, stdin=stdin)

    def helm(self, *words: Any) -> str:
        return self.cluster.run(*self.cluster.command("helm"), "--namespace=" + self.name, *words, timeout=1200)

    def apply(self, *objects: Object) -> None:
        self.kubectl("apply", "--filename=-", stdin="\n".join(map(json.dumps, objects)))

    def get(self, kind: str, name: str) -> Object:
        return dict(json.loads(self.kubectl("get", kind, name, "--output=json")))

    def list(self, kind: str, selector: str = "") -> dict[str, Object]:
        """By name."""
        found = json.loads(self.kubectl("get", kind, "--selector=" + selector, "--output=json"))
        return {one["metadata"]["name"]: one for one in found["items"]}

    def evict(self, pod: str) -> bool:
        """As `kubectl drain` does. False if a PodDisruptionBudget forbids it."""
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": pod}}
        try:
            self.kubectl("create", "--raw=/api/v1/namespaces/%s/pods/%s/eviction" % (self.name, pod), "--filename=-",
                         stdin=json.dumps(eviction))
        except Failed as error:
            if "disruption budget" not in str(error):
                raise
            return False
        return True

    def describe(self) -> str:
        """Pods, warnings and logs, for the report of a failed test."""
        parts = [self.kubectl("get", "pods", "--output=wide"),
                 self.kubectl("get", "events", "--field-selector=type=Warning,reason!=Unhealthy")]
        for pod in self.list("pods"):
            with contextlib.suppress(Failed):
                parts.append("---- %s\n%s" % (pod, self.kubectl("logs", pod, "--all-containers", "--tail=40")))
        return "\n".join(parts)
