"""Finds the Kubernetes programs: those of `ops/install deploy`, or else those on PATH.

    tools.py NAME    prints the path of helm or kubectl; exit code 1 if it is not installed
"""

import os
import pathlib
import shutil
import sys

CACHE = pathlib.Path.home() / ".cache" / "skein-kubernetes"
MISSING = "%s is not installed: run ops/install deploy"


def find(name: str) -> str | None:
    return shutil.which(name, path=os.pathsep.join([str(CACHE / "tools" / "bin"), *os.get_exec_path(), "/usr/sbin"]))


if __name__ == "__main__":
    print(find(sys.argv[1]) or sys.exit(MISSING % sys.argv[1]))
