#!/usr/bin/python3
"""A machine that plays Kubernetes: it takes rendered manifests and runs their pods by podman, as a kubelet and the
controller of StatefulSets would, behind a DNS that knows the Services.

    machine.py FOLDER NAMESPACE

Runs as the first process of namespaces of its own (world.py) and ends with its standard input; what it started ends
with it. A test talks to it by the socket FOLDER/socket.
"""

import multiprocessing.managers
import os
import pathlib
import signal
import subprocess
import sys
import threading
import time
from typing import Any

import names
import volumes
from pod import Pod, run
from statefulset import StatefulSet

Object = dict[str, Any]

LENGTH = 16


class Machine:
    gateway = "10.89.0.1"

    def __init__(self, folder: pathlib.Path, namespace: str) -> None:
        self.folder, self.namespace = folder, namespace
        self.cgroup = "/" + folder.name
        self.changed = threading.Condition()  # over all that is below
        self._objects: dict[tuple[str, str], Object] = {}
        self._sets: dict[str, StatefulSet] = {}
        self._last_address = 1
        self._began = time.monotonic()
        self._said: list[str] = []
        self.domain = namespace + ".svc.cluster.local"
        # That of every pod, and of clients.
        (folder / "resolv.conf").write_text("search %s svc.cluster.local cluster.local\nnameserver %s\n"
                                            "options ndots:5\n" % (self.domain, self.gateway))
        run("mount", "--bind", str(folder / "resolv.conf"), "/etc/resolv.conf")
        run("ip", "-batch", "-", text="link set lo up\nlink add pods type bridge\nlink set pods up\n"
                                      "address add %s/%d dev pods\n" % (self.gateway, LENGTH))
        names.serve(self.gateway, self._lookup)

    # ---- For pods

    def new_address(self) -> str:
        with self.changed:
            self._last_address += 1
            return "10.89.%d.%d" % divmod(self._last_address, 256)

    def connect(self, name: str, address: str, folder: pathlib.Path) -> None:
        space, link = folder.name, "v" + address[6:].replace(".", "-")
        run("ip", "netns", "add", space)
        run("ip", "-batch", "-", text="link add %s type veth peer name eth0 netns %s\n" % (link, space) +
                                      "link set %s master pods up\n" % link)
        run("ip", "-netns", space, "-batch", "-", text="link set lo up\nlink set eth0 up\n"
                                                       "address add %s/%d dev eth0\n"
                                                       "route add default via %s\n" % (address, LENGTH, self.gateway))

    def disconnect(self, space: str) -> None:
        run("ip", "netns", "delete", space)

    def podman(self, command: str) -> list[str]:
        return ["podman", "--root", str(self.folder / "root"), "--runroot", "/run/podman",
                "--tmpdir", "/run/podman-tmp", "--volumepath", str(self.folder / "volumes"),
                "--network-config-dir", str(self.folder / "networks"), "--events-backend", "none", "--runtime", "runc",
                "--cgroup-manager", "cgroupfs", command,
                "--ulimit", "nofile=20000:20000", "--ulimit", "nproc=4000:4000"]

    def image(self, name: str) -> pathlib.Path:
        """The folder of an image: its name without registry and tag."""
        folder = self.folder / "images" / name.rsplit("/", 1)[-1].split(":")[0]
        if not folder.is_dir():
            raise FileNotFoundError("there is no image %s" % name)
        return folder

    def object(self, kind: str, name: str) -> Object:
        return self._objects[kind, name]

    def has(self, kind: str, name: str) -> bool:
        return (kind, name) in self._objects

    def say(self, what: str) -> None:
        self._said.append("%7.2f %s" % (time.monotonic() - self._began, what))

    def _lookup(self, name: str) -> list[str] | None:
        """The addresses behind SERVICE.NAMESPACE.svc.cluster.local, or of one pod POD.SERVICE.…"""
        suffix = "." + self.domain
        if not name.endswith(suffix):
            return None
        *one, service_name = name[:-len(suffix)].split(".")
        service = self._objects.get(("Service", service_name))
        if service is None:
            return None
        spec = service["spec"]
        with self.changed:
            behind = [pod for pod in self._pods().values()
                      if spec["selector"].items() <= pod.labels.items() and not pod.gone.is_set()
                      and (pod.ready_since is not None or spec.get("publishNotReadyAddresses"))]
        if one:
            behind = [pod for pod in behind if [pod.name] == one and spec.get("clusterIP") == "None"]
            return [pod.address for pod in behind] or None
        return [pod.address for pod in behind]

    def _pods(self) -> dict[str, Pod]:
        return {pod.name: pod for one in self._sets.values() for pod in one.pods.values()}

    # ---- For tests

    def apply(self, objects: list[Object]) -> None:
        """As `kubectl apply`: what is new is made, what has changed is changed, nothing is removed."""
        with self.changed:
            for one in objects:
                self._objects[one["kind"], one["metadata"]["name"]] = one
            for pod in self._pods().values():
                if not pod.ending.is_set():
                    pod.refresh()
            for one in objects:
                if one["kind"] == "StatefulSet":
                    name = one["metadata"]["name"]
                    if name in self._sets:
                        self._sets[name].set(one)
                    else:
                        self._sets[name] = StatefulSet(self, one)
                    self._sets[name].step()

    def pods(self) -> dict[str, Object]:
        with self.changed:
            return {name: {"address": pod.address, "ready": pod.ready_since is not None, "restarts": pod.restarts,
                           "revision": pod.revision} for name, pod in sorted(self._pods().items())}

    def await_settled(self, timeout: float) -> bool:
        """Until every StatefulSet is as it should be: `kubectl rollout status`."""
        end = time.monotonic() + timeout
        with self.changed:
            while not all(one.settled() for one in self._sets.values()):
                if time.monotonic() > end:
                    return False
                self.changed.wait(0.2)  # minReadySeconds pass without an event
        return True

    def await_pod(self, name: str, restarts: int, timeout: float) -> bool:
        """Until a pod's containers have been started again so often, and it is ready."""
        def there() -> bool:
            pod = self._pods().get(name)
            return pod is not None and pod.restarts >= restarts and pod.ready_since is not None

        with self.changed:
            return self.changed.wait_for(there, timeout)

    def await_addresses_other_than(self, old: set[str], timeout: float) -> bool:
        """Until every pod has been replaced."""
        with self.changed:
            return self.changed.wait_for(lambda: not old & {pod.address for pod in self._pods().values()}, timeout)

    def kill(self, pod: str, container: str = "skein") -> None:
        """SIGKILL to the process: the container is started again where it was."""
        self.say("%s: SIGKILL to %s" % (pod, container))
        self._pods()[pod].signal(container, signal.SIGKILL)

    def remove(self, pods: list[str], grace: float | None = None) -> None:
        """As `kubectl delete pod`: others come in their place, at other addresses."""
        for name in pods:
            self._pods()[name].end(grace)

    def enlarge(self, pod: str, size: str) -> None:
        """All claims of a pod, as where the storage class allows it."""
        for folder in (self.folder / "claims").glob("*-" + pod):
            volumes.resize(folder, size)

    def run_pod(self, made: Object, timeout: float) -> tuple[int, str]:
        """One pod that runs to its end, as a hook of `helm test` does: exit code and log."""
        pod = Pod(self, made["metadata"]["name"], made, "", "", {})
        with self.changed:
            self.changed.wait_for(lambda: pod.exit_codes, timeout)
        log = pod.log()
        pod.end(0)
        pod.gone.wait(10)
        return (pod.exit_codes or [-1])[0], log

    def run(self, words: list[str], timeout: float = 60, environment: dict[str, str] | None = None) -> tuple[int, str]:
        """A program of a client, with the cluster's DNS: exit code and output."""
        done = subprocess.run(words, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              text=True, timeout=timeout, check=False, env={**os.environ, **(environment or {})})
        return done.returncode, done.stdout

    def log(self, pod: str) -> str:
        return self._pods()[pod].log()

    def said(self) -> str:
        return "\n".join(self._said)


def main() -> None:
    folder = pathlib.Path(sys.argv[1])
    machine = Machine(folder, sys.argv[2])

    class Manager(multiprocessing.managers.BaseManager):
        pass

    Manager.register("machine", callable=lambda: machine)
    server = Manager(address=str(folder / "socket"), authkey=b"deploy").get_server()
    threading.Thread(target=server.serve_forever, daemon=True).start()
    print("ready", flush=True)
    sys.stdin.buffer.read()
    os._exit(0)


if __name__ == "__main__":
    main()
