"""The cluster that `up` starts, and what needs access to its node: images, volumes and signals."""

import contextlib
import functools
import json
import os
import pathlib
import subprocess
import tempfile
import uuid
from typing import Callable, Iterable, Iterator

from kubernetes import images, tools
from kubernetes.cluster import Cluster, Failed, Object

HERE = pathlib.Path(__file__).resolve().parent
PROGRAMS = ("etcd", "coredns", "kube-apiserver", "kubelet", "helm", "containerd", "runc", "iptables", "mmdebstrap")
SPARE_VOLUMES = 24
CTR = ("ctr", "--namespace=k8s.io")


def obstacle() -> str:
    """Why this machine cannot run the cluster; empty if it can."""
    if os.geteuid() != 0:
        return "the local cluster needs root"
    if not os.path.isdir("/sys/fs/cgroup/memory"):
        return "the local cluster needs cgroup v1"
    return next((tools.MISSING % name for name in PROGRAMS if tools.find(name) is None), "")


@contextlib.contextmanager
def started() -> Iterator[pathlib.Path]:
    """Yields the state folder of a new cluster. It ends with this process, even if that is killed."""
    folder = tempfile.mkdtemp(prefix="skein-kubernetes-")
    script = '"$1/up" "$2/state" >&2; (echo $?); read -r; [[ ! -d $2/state ]] || "$1/down" "$2/state" && rmdir "$2"'
    with subprocess.Popen(["bash", "-c", script, "bash", HERE, folder], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True) as owner:
        assert owner.stdout and owner.stdout.readline() == "0\n", "the cluster did not start: see standard error"
        yield pathlib.Path(folder, "state")
    assert owner.returncode == 0, "the cluster in %s was not removed" % folder


class LocalCluster(Cluster):
    def __init__(self, state: pathlib.Path, programs: dict[str, pathlib.Path]) -> None:
        super().__init__(state / "kubeconfig", image="", client_image="localhost/client:1")
        self._state = state
        self.prefix = [str(HERE / "run"), str(state)]
        self._load("localhost/pause:1", images.pause)
        self._load(self.client_image, images.client)
        self.image = self.load_image(programs)
        self.values_files.append(state / "values.json")
        self.values_files[-1].write_text(json.dumps({"reload": {"image": self.client_image}}))

    def load_image(self, programs: dict[str, pathlib.Path]) -> str:
        """Builds a Skein image with these programs, and returns its name."""
        name = "localhost/skein:sha-" + images.digest(*programs.values())[:12]
        self._load(name, functools.partial(images.skein, programs=programs))
        return name

    def _load(self, name: str, build: Callable[[pathlib.Path, str], pathlib.Path]) -> None:
        if name not in self.run(*CTR, "images", "list", "--quiet").split():
            with tempfile.TemporaryDirectory(dir=self._state) as folder:
                self.run(*CTR, "images", "import", build(pathlib.Path(folder), name))

    def zones(self) -> list[str]:
        return ["a", "b", "c"]

    def prepare(self) -> None:
        """There is no provisioner, and each volume is used once."""
        phases = self.kubectl("get", "persistentvolumes", "--output=jsonpath={.items[*].status.phase}").split()
        self.add_volumes("local", SPARE_VOLUMES - phases.count("Available"))

    def add_volumes(self, storage_class: str, count: int) -> list[str]:
        """Returns their folders on the node. Their capacity is not enforced."""
        names = ["%s-%s" % (storage_class, uuid.uuid4().hex[:8]) for _ in range(count)]
        anywhere = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
        volumes = [{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name},
                    "spec": {"storageClassName": storage_class, "capacity": {"storage": "64Gi"},
                             "accessModes": ["ReadWriteOnce"], "local": {"path": "/var/lib/volumes/" + name},
                             "nodeAffinity": {"required": {"nodeSelectorTerms": [anywhere]}}}} for name in names]
        for name in names:
            (self._state / "lib" / "volumes" / name).mkdir(parents=True)
        if volumes:
            self.kubectl("create", "--validate=false", "--filename=-", stdin="\n".join(map(json.dumps, volumes)))
        return ["/var/lib/volumes/" + name for name in names]

    def pids(self, pods: Iterable[Object]) -> list[str]:
        """The skein-node process of each pod, for commands of run()."""
        containers = {status["containerID"].split("//")[1] for pod in pods
                      for status in pod["status"]["containerStatuses"] if status["name"] == "skein"}
        tasks = map(str.split, self.run(*CTR, "tasks", "list").splitlines())
        pids = [pid for task, pid, state in tasks if task in containers and state == "RUNNING"]
        assert len(pids) == len(containers), "not all of these pods run a node"
        return pids

    @contextlib.contextmanager
    def crashing(self, pods: Iterable[Object]) -> Iterator[None]:
        """The nodes are stopped during the block and killed after it. Deleting their pods meanwhile therefore
        resembles the loss of their machine: no primary can fail over first."""
        pids = self.pids(pods)
        self.run("kill", "-STOP", *pids)
        try:
            yield
        finally:
            with contextlib.suppress(Failed):  # The kubelet may have been faster.
                self.run("kill", "-KILL", *pids)
