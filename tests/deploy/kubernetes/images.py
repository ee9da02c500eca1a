"""Container images as archives that containerd imports. They are built without a registry or a container engine."""

import hashlib
import io
import json
import os
import pathlib
import subprocess
import tarfile
from typing import Any

from kubernetes import tools
from packages import package_files, package_image

PAUSE = """
#include <signal.h>
#include <unistd.h>
int main(void) { signal(SIGTERM, _exit); signal(SIGCHLD, SIG_IGN); for (;;) pause(); }
"""
# Packages are only extracted. This does what is needed of their installation scripts.
FINISH = """cd "$1" && ln -s mawk usr/bin/awk && rm -rf usr/share/doc usr/share/man usr/share/locale &&
cp usr/share/base-passwd/passwd.master etc/passwd && cp usr/share/base-passwd/group.master etc/group &&
cp usr/share/libc-bin/nsswitch.conf etc && /usr/bin/python3 -m compileall -q usr/lib"""


def digest(*files: pathlib.Path) -> str:
    total = hashlib.sha256()
    for file in files:
        total.update(file.read_bytes())
    return total.hexdigest()


def debian(*packages: str) -> pathlib.Path:
    """A layer with Debian's essential packages and these, downloaded on first use."""
    layer = tools.CACHE / "layers" / ("-".join(["bookworm", *packages]) + ".tar")
    if not layer.exists():
        layer.parent.mkdir(parents=True, exist_ok=True)
        partial = layer.with_suffix(".%d.tar" % os.getpid())
        subprocess.run(["mmdebstrap", "--quiet", "--mode=root", "--variant=extract", "--include=?essential",
                        "--include=" + ",".join(["mawk", *packages]), "--extract-hook=" + FINISH, "bookworm", partial],
                       stdin=subprocess.DEVNULL, check=True, timeout=900)
        partial.rename(layer)
    return layer


def write(folder: pathlib.Path, name: str, config: dict[str, Any], *layers: pathlib.Path) -> pathlib.Path:
    files = {
        "config.json": {"os": "linux", "architecture": package_files.output("dpkg", "--print-architecture").strip(),
                        "config": {"Env": ["PATH=/usr/local/bin:/usr/bin:/bin"], **config},
                        "rootfs": {"type": "layers", "diff_ids": ["sha256:" + digest(layer) for layer in layers]}},
        "manifest.json": [{"Config": "config.json", "RepoTags": [name], "Layers": [layer.name for layer in layers]}]}
    with tarfile.open(folder / "image.tar", "w") as archive:
        for file, content in files.items():
            text = json.dumps(content).encode()
            member = tarfile.TarInfo(file)
            member.size = len(text)
            archive.addfile(member, io.BytesIO(text))
        for layer in layers:
            archive.add(layer, layer.name)
    return folder / "image.tar"


def pause(folder: pathlib.Path, name: str) -> pathlib.Path:
    """The process that holds a pod's namespaces."""
    subprocess.run(["cc", "-static", "-Os", "-o", folder / "pause", "-x", "c", "-"], input=PAUSE, text=True, check=True)
    subprocess.run(["tar", "-cf", "pause.tar", "--mode=755", "pause"], cwd=folder, check=True)
    return write(folder, name, {"Entrypoint": ["/pause"]}, folder / "pause.tar")


def client(folder: pathlib.Path, name: str) -> pathlib.Path:
    return write(folder, name, {"Cmd": ["sh"]}, debian("python3-redis", "redis-tools"))


def skein(folder: pathlib.Path, name: str, programs: dict[str, pathlib.Path]) -> pathlib.Path:
    """Equivalent to the last stage of deploy/Containerfile."""
    files = package_image.make(package_files.Build(programs, version="", commit="", time=0), folder)
    layer = folder / "skein.tar"
    subprocess.run(["tar", "-cf", layer, "--mode=a+rX", "-C", files / "root", "."], check=True)
    subprocess.run(["tar", "-rf", layer, "-C", files, "--owner=10001", "--group=10001", "data"], check=True)
    return write(folder, name, {"User": "10001:10001", "WorkingDir": "/data", "Volumes": {"/data": {}},
                                "StopSignal": "SIGTERM", "Entrypoint": ["skein-node"]}, debian(), layer)
