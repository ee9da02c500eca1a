"""Images as folders: programs of this machine with the libraries that they are linked to, and nothing else."""

import pathlib
import re
import shutil
import subprocess
from typing import Iterable

ETC = {
    "passwd": "root:x:0:0::/:/nologin\nskein:x:10001:10001::/data:/nologin\n",
    "group": "root:x:0:\nskein:x:10001:\n",
    "nsswitch.conf": "hosts: files dns\n",
    # podman wants to mount over them
    "hosts": "", "resolv.conf": "", "hostname": "",
}


def make(folder: pathlib.Path, programs: Iterable[pathlib.Path]) -> pathlib.Path:
    """Each program is found under /usr/bin; links keep their names."""
    for name in ("data", "dev", "etc", "proc", "run", "sys", "tmp", "usr/bin", "usr/lib", "usr/lib64"):
        (folder / name).mkdir(parents=True, exist_ok=True)
    for name in ("bin", "lib", "lib64"):
        (folder / name).symlink_to("usr/" + name)
    for name, text in ETC.items():
        (folder / "etc" / name).write_text(text, encoding="ascii")
    libraries = set()
    for program in programs:
        shutil.copy(program, folder / "usr" / "bin" / program.name)
        linked = subprocess.run(["ldd", str(program)], stdout=subprocess.PIPE, text=True, check=True).stdout
        libraries |= set(re.findall(r"(/\S+) \(0x", linked))
    for library in libraries:
        target = folder / library.lstrip("/")
        target.parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(library, target)
    return folder
