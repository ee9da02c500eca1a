"""Target: a running cluster with one node a pod, through kubectl."""

import argparse
import contextlib
import re
import select
import shlex
import subprocess
import threading
from typing import Any

import resp
from errors import NO_ANSWER, CannotRun, await_true
from fleet import Fleet
from needs import Need
from node import Access, Node
from targets import running, tool
from targets.net import Network
from undo import Undo


class Forward:
    """`kubectl port-forward` to a pod, started again whenever it has ended. Any thread."""

    def __init__(self, command: list[str]) -> None:
        self._command = command
        self._process: subprocess.Popen[bytes] | None = None
        self._port = 0
        self._lock = threading.RLock()

    def port(self) -> int:
        with self._lock:
            if self._process is None or self._process.poll() is not None:
                self._process = subprocess.Popen(self._command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                                 stderr=subprocess.STDOUT, start_new_session=True)
                self._port = self._await_port(self._process.stdout)
            return self._port

    def close(self) -> None:
        with self._lock:
            if self._process is not None:
                self._process.kill()
                self._process.wait()

    def _await_port(self, output: Any) -> int:
        said = b""
        while select.select([output], [], [], 30)[0] and (more := output.read1()):
            said += more
            if found := re.search(rb"Forwarding from 127\.0\.0\.1:(\d+) ", said):
                # It prints a line for each connection, and would stop at a full pipe.
                threading.Thread(target=all, args=(output,), daemon=True).start()
                return int(found[1])
        self.close()
        raise ConnectionError("kubectl port-forward: " + (said.decode(errors="replace").strip() or "no answer"))


class Pod(Node):
    START_SECONDS = 300

    def __init__(self, kubectl: list[str], pod: dict[str, Any], port: int, direct: bool, access: Access) -> None:
        super().__init__(pod["metadata"]["name"], (pod["status"]["podIP"], port), access)
        self._kubectl, self._port, self._direct = kubectl, port, direct
        self._deleted = ""  # the uid of the pod, until another one runs under its name
        self._gone = False  # Its address may be another pod's by now.
        self.forward = Forward([*kubectl, "port-forward", "--address=127.0.0.1", "pod/" + self.name, ":%d" % port])

    def client(self, timeout: float = 10) -> resp.Client:
        if self._gone:
            raise ConnectionError("the pod is being replaced")
        if not self._direct:
            self.address = ("127.0.0.1", self.forward.port())
        return super().client(timeout)

    def end(self, clean: bool) -> None:
        """Kubernetes cannot send SIGKILL at once. The nearest is a server that exits without a hand-over."""
        uid = self._state()[0]
        tool.run(*self._kubectl, "delete", "pod", self.name, "--wait=false", *([] if clean else ["--grace-period=1"]))
        self._deleted = uid
        if not clean:
            with contextlib.suppress(*NO_ANSWER):
                self.call("SHUTDOWN", "NOSAVE", "NOW")
        self._gone = True  # Connections that are open go on.

    def await_end(self, clean: bool) -> None:
        await_true(lambda: self._state()[0] != self._deleted, self.START_SECONDS, "%s does not exit" % self, 0.5)
        self.forward.close()

    def start(self) -> None:
        """Its StatefulSet does."""

    def await_start(self) -> None:
        def replaced() -> bool:
            uid, phase, host = self._state()
            self.address = (host, self._port)
            return uid != self._deleted and phase == "Running" and bool(host)
        await_true(replaced, self.START_SECONDS, "%s does not come back" % self, 0.5)
        self._gone = False
        super().await_start()

    def _state(self) -> list[str]:
        """Its uid, phase and address, each empty while there is none."""
        return (tool.run(*self._kubectl, "get", "pod", self.name, "--ignore-not-found",
                         "--output=jsonpath={.metadata.uid},{.status.phase},{.status.podIP}") or ",,").split(",")


def comes_back(pod: dict[str, Any]) -> bool:
    """Under its name, and with its files."""
    return (any(owner["kind"] == "StatefulSet" for owner in pod["metadata"].get("ownerReferences", ()))
            and any("persistentVolumeClaim" in volume for volume in pod["spec"].get("volumes", ())))


def open_fleet(options: argparse.Namespace, undo: Undo) -> Fleet:
    kubectl = [*shlex.split(options.kubectl), "--namespace=" + options.pods]
    context = options.context
    if not context:
        with contextlib.suppress(CannotRun):  # Inside a pod there is none.
            context = tool.run(*kubectl, "config", "current-context").strip()
    if context:  # It stays the same if the user switches to another during the run.
        kubectl.append("--context=" + context)
    pods = tool.run_json(*kubectl, "get", "pods", "--selector=" + options.selector, "--output=json")["items"]
    pods = [pod for pod in pods if pod["status"]["phase"] == "Running"]
    if not pods:
        raise CannotRun("namespace %s has no running pod with %s: see --selector" % (options.pods, options.selector))
    access = running.access_of(options)
    nodes = [Pod(kubectl, pod, options.port, options.direct, access) for pod in pods]
    for node in nodes:
        undo.add("stop forwarding to %s" % node, node.forward.close)
    fleet = running.adopt("pods of namespace %s%s" % (options.pods, " in context " + context if context else ""),
                          nodes, Network(), {Need.KILL, Need.STOP}, options)
    if not all(map(comes_back, pods)):
        fleet.lacks[Need.KILL] = fleet.lacks[Need.STOP] = "pods of a StatefulSet with persistent volumes"
    return fleet
