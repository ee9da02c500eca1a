"""Controls ops/chaos/targets/faulty_disk.c, which delays or fails a node's reads, writes and syncs."""

import os
import pathlib
import subprocess

SOURCE = pathlib.Path(__file__).resolve().parents[1] / "chaos" / "targets" / "faulty_disk.c"


def library(folder: pathlib.Path) -> pathlib.Path:
    """The library that SKEIN_FAULTY_DISK names, or else one compiled into `folder`."""
    if os.environ.get("SKEIN_FAULTY_DISK"):
        return pathlib.Path(os.environ["SKEIN_FAULTY_DISK"]).absolute()
    compiled = folder / "faulty_disk.so"
    subprocess.run(["gcc", "-shared", "-fPIC", "-O1", "-o", compiled, SOURCE, "-ldl"], check=True)
    return compiled


class Disk:
    """The files whose paths start with `prefix`, as seen by the nodes that are started with environment()."""

    def __init__(self, preload: str | pathlib.Path, prefix: str | pathlib.Path, control: pathlib.Path) -> None:
        self._preload, self._prefix, self.control = preload, prefix, control
        self.set()

    def environment(self) -> dict[str, str]:
        return {"LD_PRELOAD": str(self._preload), "SKEIN_FAULT_DIR": str(self._prefix),
                "SKEIN_FAULT_CONTROL": str(self.control)}

    def set(self, *faults: str) -> None:
        """Replaces the faults, such as "fdatasync fail 5" or "pread delay 100". With none the disk is healthy."""
        new = self.control.with_suffix(".new")
        new.write_text("".join(fault + "\n" for fault in faults), encoding="ascii")
        new.replace(self.control)
