"""Starts and ends a machine (machine.py) in namespaces of its own: processes, network, mounts, host name."""

import contextlib
import multiprocessing.managers
import os
import pathlib
import shutil
import subprocess
import tempfile
from typing import Any, Iterator

import images

HERE = pathlib.Path(__file__).resolve().parent
# It gives itself a /run and an /etc/resolv.conf that nobody else sees.
SETUP = ("mount -t tmpfs -o mode=755 tmpfs /run && mount -t tmpfs -o mode=1777 tmpfs /dev/shm && mkdir /run/netns && "
         "exec /usr/bin/python3 -B \"$@\"")


class Manager(multiprocessing.managers.BaseManager):
    pass


Manager.register("machine")


def remove_cgroups(name: str) -> None:
    """What podman made for containers of a world that is gone."""
    for top in pathlib.Path("/sys/fs/cgroup").glob("**/" + name):
        for folder, _, _ in os.walk(top, topdown=False):
            with contextlib.suppress(OSError):
                os.rmdir(folder)


@contextlib.contextmanager
def world(node: pathlib.Path, namespace: str = "shop") -> Iterator[Any]:
    """The machine, as machine.Machine is; `node` is the binary that its image has."""
    folder = pathlib.Path(tempfile.mkdtemp(prefix="skein-deploy-"))
    started = None
    try:
        images.make(folder / "images" / "skein", [node])
        images.make(folder / "images" / "valkey", [pathlib.Path("/usr/bin", name) for name in
                                                   ("redis-cli", "sh", "cat", "date", "grep", "mkdir", "sleep", "awk",
                                                    "seq", "timeout", "tr")])
        started = subprocess.Popen(
            ["unshare", "--mount", "--net", "--pid", "--ipc", "--uts", "--fork", "--kill-child=KILL", "--mount-proc",
             "bash", "-c", SETUP, "bash", str(HERE / "machine.py"), str(folder), namespace],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env={**os.environ, "TMPDIR": str(folder)})
        assert started.stdout is not None
        if started.stdout.readline() != b"ready\n":
            raise RuntimeError("the machine does not start: see its errors above")
        manager = Manager(address=str(folder / "socket"), authkey=b"deploy")
        manager.connect()
        yield manager.machine()  # type: ignore[attr-defined]
    finally:
        if started is not None:
            # It ends with its standard input, and all that is in its namespaces with it.
            started.communicate()
        remove_cgroups(folder.name)
        shutil.rmtree(folder, ignore_errors=True)
