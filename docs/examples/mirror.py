#!/usr/bin/env python3
"""Keeps an exact copy of a cluster's keys in a file. It is an example consumer of skein-admin changes.

    python3 mirror.py FILE skein-admin changes HOST:PORT [OPTION ...]

The file holds the data together with the cursor, and is replaced as a whole at each checkpoint. The program can
therefore be killed at any moment, and still applies each change exactly once. With a database instead of the file,
store the cursor in the transaction that stores the changes.
"""

import json
import os
import pickle
import subprocess
import sys
from typing import Any

import mirror_ops


class Mirror:
    def __init__(self) -> None:
        self.cursor = ""
        self.data: mirror_ops.Data = {}
        self.valid: set[int] = set()  # The copy of the other slots is unreliable until their next snapshot.

    def read(self, line: dict[str, Any]) -> None:
        kind = line["type"]
        if kind == "start" and line["version"] != 1:
            raise ValueError("unknown format version %r" % line["version"])
        if kind == "resync":
            self.valid -= mirror_ops.slots_of(line)
        elif kind == "snapshot":
            for slot in mirror_ops.slots_of(line):
                self.data.pop(slot, None)
                self.valid.add(slot)
        elif kind in ("change", "key"):
            for op in line["ops"]:
                if "slot" not in op or op["slot"] in self.valid:
                    mirror_ops.apply(self.data, op)
        elif kind == "checkpoint":
            self.cursor = line["cursor"]

    def load(self, path: str) -> None:
        with open(path, "rb") as file:
            self.cursor, self.data, self.valid = pickle.load(file)

    def save(self, path: str) -> None:
        with open(path + ".tmp", "wb") as file:
            pickle.dump((self.cursor, self.data, self.valid), file)
            file.flush()
            os.fsync(file.fileno())
        os.replace(path + ".tmp", path)


def main(path: str, *command: str) -> int:
    mirror = Mirror()
    if os.path.exists(path):
        mirror.load(path)
    saved = mirror.cursor
    start = ["--from", saved] if saved else ["--snapshot"]
    with subprocess.Popen([*command, *start], stdout=subprocess.PIPE) as tool:
        for text in tool.stdout or ():
            if not text.endswith(b"\n"):  # The tool has been killed in the middle of a line.
                break
            mirror.read(json.loads(text))
            if mirror.cursor != saved:
                mirror.save(path)
                saved = mirror.cursor
    return tool.returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 2 else __doc__)
