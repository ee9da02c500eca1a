"""Real containers under podman, in namespaces that end with the test. Needs root and `ops/install deploy`."""

import contextlib
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import tempfile
from typing import Iterator

import pytest

import rootfs
from benchmarks import servers
from driver import output, started
from errors import CannotRun, await_true
from targets import tool

pytestmark = pytest.mark.deploy

HOSTS = {"kv-%d" % index: "10.89.78.%d" % (10 + index) for index in range(6)}
SETUP = ("mount -t tmpfs tmpfs /run && mount -t tmpfs tmpfs /dev/shm && mkdir /run/netns && ip link set lo up && "
         "echo ready && read -r")


def child_of(pid: int) -> int:
    return int(tool.run("pgrep", "-P", pid))


def remove_cgroups(name: str) -> None:
    for top in pathlib.Path("/sys/fs/cgroup").glob("**/" + name):
        for folder, _, _ in os.walk(top, topdown=False):
            with contextlib.suppress(OSError):
                os.rmdir(folder)


class Machine:
    def __init__(self, folder: pathlib.Path, pid: int) -> None:
        self.enter = ["nsenter", "--target", str(pid), "--mount", "--net", "--pid"]
        engine = ["podman", "--runtime=runc", "--cgroup-manager=cgroupfs", "--events-backend=file", *(
            "--%s=%s" % (name, folder / name) for name in ("root", "runroot", "tmpdir", "network-config-dir"))]
        self.podman = [*self.enter, *engine]
        self.target = ["--containers", *HOSTS, "--engine", shlex.join(engine), "--yes", "--short", "--rate=400"]

    def disturbed(self) -> bool:
        rows = tool.run(*self.podman, "inspect", "--format={{.State.Status}} {{.State.Pid}}", *HOSTS).splitlines()
        try:
            return any(state != "running"
                       or "blackhole" in tool.run(*self.enter, "nsenter", "-t", pid, "-n", "ip", "route")
                       for state, pid in map(str.split, rows))
        except CannotRun as error:
            if "/ns/net" not in str(error):
                raise
            return True  # The container has been killed since it was inspected.


def start_cluster(machine: Machine, folder: pathlib.Path) -> None:
    image = rootfs.make(folder / "image", [pathlib.Path(shutil.copy(servers.built_node(), folder / "skein-node"))])
    tool.run(*machine.podman, "network", "create", "--internal", "--disable-dns", "--subnet=10.89.78.0/24", "kv")
    for index, (name, host) in enumerate(HOSTS.items()):
        (folder / name).mkdir()
        tool.run(*machine.podman, "run", "--detach", "--name", name, "--network=kv", "--ip", host,
                 "--mac-address=02:00:00:00:00:0%d" % index, "--restart=always", "--cgroup-parent=/" + folder.name,
                 "--ulimit=nofile=20000:20000", "--ulimit=nproc=4000:4000", "--volume=%s:/data" % (folder / name),
                 "--rootfs", image, "/usr/bin/skein-node", "--dir=/data", "--protected-mode=no", "--appendonly=yes",
                 "--write-commit=replica", "--cluster-node-timeout=3000")
    # A bridge without an address of its own changes it whenever a container leaves.
    tool.run(*machine.enter, "ip", "link", "set", "podman1", "address", "02:00:00:00:01:00")
    tool.run(*machine.enter, "ip", "address", "replace", "10.89.78.1/24", "dev", "podman1")
    for host in HOSTS.values():
        await_true(lambda: subprocess.run([*machine.enter, "redis-cli", "-h", host, "PING"], capture_output=True,
                                          check=False).stdout == b"PONG\n", 60, host + " does not answer")
    tool.run(*machine.enter, "redis-cli", "--cluster", "create", *(host + ":6379" for host in HOSTS.values()),
             "--cluster-replicas", 1, "--cluster-yes")


@pytest.fixture(scope="module")
def machine() -> Iterator[Machine]:
    with tempfile.TemporaryDirectory(prefix="skein-podman-") as name:  # short, for podman's sockets
        folder = pathlib.Path(name)
        try:
            with subprocess.Popen(["unshare", "--mount", "--net", "--pid", "--kill-child", "--mount-proc", "bash", "-c",
                                   SETUP], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
                assert holder.stdout and holder.stdout.readline() == b"ready\n"
                made = Machine(folder, child_of(holder.pid))
                start_cluster(made, folder)
                yield made
        finally:
            remove_cgroups(folder.name)


def test_containers_are_killed_frozen_and_cut_off(machine: Machine, tmp_path: pathlib.Path) -> None:
    with started(tmp_path, *machine.target, "--only", "kill-primary", "terminate-primary", "stop-primary",
                 "cut-primary-off", "move-and-kill-both", before=machine.enter) as run:
        assert output(run, 0).endswith("5 passed, 0 failed\n")


@pytest.mark.parametrize("fault", ["kill-two-primaries", "stop-pair", "cut-replication-for-long"])
def test_ctrl_c_ends_the_fault(machine: Machine, tmp_path: pathlib.Path, fault: str) -> None:
    with started(tmp_path, *machine.target, "--only", fault, before=machine.enter) as run:
        await_true(machine.disturbed, 60, "no fault begins", 0.2)
        os.kill(child_of(run.pid), signal.SIGINT)
        output(run, 130)
    assert not machine.disturbed()
    assert "] 0 keys in 3 " in tool.run(*machine.enter, "redis-cli", "--cluster", "check", HOSTS["kv-0"] + ":6379")
