"""A client in a pod, controlled through `kubectl exec`. The tests therefore need no route to the pods."""

import contextlib
import dataclasses
import json
import pathlib
import select
import subprocess
from typing import Any

import resp
from kubernetes.cluster import Cluster, Failed, Object, wait_for

NAME = "test-client"
SOURCES = [*pathlib.Path(__file__).with_name("pod").glob("*.py"), pathlib.Path(resp.__file__)]


@dataclasses.dataclass
class Access:
    password: str = ""
    user: str = "default"
    authority: str = ""  # the CA certificate in PEM format; empty without TLS


def objects(image: str) -> list[Object]:
    """The pod satisfies quotas and the `restricted` Pod Security Standard."""
    container = {
        "name": "client", "image": image, "command": ["sleep", "infinity"],
        "volumeMounts": [{"name": "code", "mountPath": "/code"}],
        "resources": {"requests": {"cpu": "20m", "memory": "64Mi"}, "limits": {"cpu": "1", "memory": "256Mi"}},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}, "runAsNonRoot": True,
                            "runAsUser": 10001, "seccompProfile": {"type": "RuntimeDefault"}}}
    return [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": NAME},
             "data": {source.name: source.read_text() for source in SOURCES}},
            {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": NAME, "labels": {"app": NAME}},
             "spec": {"containers": [container], "volumes": [{"name": "code", "configMap": {"name": NAME}}],
                      "automountServiceAccountToken": False, "terminationGracePeriodSeconds": 0}}]


class Client:
    """For one thread."""

    def __init__(self, cluster: Cluster, namespace: str) -> None:
        kubectl = [*cluster.command("kubectl"), "--namespace=" + namespace]
        wait_for("the service account", lambda: cluster.run(*kubectl, "get", "serviceaccount/default",
                                                            "--ignore-not-found"))
        cluster.run(*kubectl, "create", "--filename=-", stdin="\n".join(map(json.dumps, objects(cluster.client_image))))
        cluster.run(*kubectl, "wait", "--for=condition=Ready", "--timeout=300s", "pod/" + NAME)
        # On a busy machine, kubectl's WebSocket connection has stopped sending for good after a write timeout.
        self._agent = cluster.start(["env", "KUBECTL_REMOTE_COMMAND_WEBSOCKETS=false", *kubectl, "exec", "--stdin",
                                     NAME, "--", "python3", "-B", "/code/agent.py"],
                                    stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def close(self) -> None:
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._agent.communicate(timeout=5)
        self._agent.kill()
        self._agent.wait()

    def request(self, method: str, **arguments: Any) -> Any:
        """Calls a method of Agent in pod/agent.py. Raises resp.Error and ConnectionError as that does."""
        assert self._agent.stdin and self._agent.stdout
        print(json.dumps([method, arguments], default=dataclasses.asdict), file=self._agent.stdin, flush=True)
        line = select.select([self._agent.stdout], [], [], 300)[0] and self._agent.stdout.readline()
        if not line:
            raise Failed("the client in pod %s does not answer: see standard error" % NAME)
        kind, value = json.loads(line)
        if kind != "result":
            raise (resp.Error if kind == "error reply" else ConnectionError)(value)
        return value
