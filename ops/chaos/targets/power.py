"""Power loss for a real process that runs with power.c: its files lose the bytes that it has not synced.

Servers only append to their files, or overwrite zeros at their end. Renames and deletions count as durable at once;
tests/crash covers their loss.
"""

import os
import pathlib
import random
import struct
import uuid
from typing import Iterable

SOURCE = pathlib.Path(__file__).with_suffix(".c")
_ATTRIBUTE = "user.skein.synced"
_LOG_MAGIC = b"SKEINAOF"


def supported(folder: pathlib.Path) -> bool:
    """Whether its file system has extended attributes."""
    try:
        os.setxattr(folder, _ATTRIBUTE, bytes(8))
    except OSError:
        return False
    return True


def drop_unsynced(files: Iterable[pathlib.Path], chance: random.Random) -> int:
    """The process must have ended. One file in four keeps a part of its unsynced end. Returns the bytes dropped."""
    dropped = 0
    for path in files:
        kept = struct.unpack("q", os.getxattr(path, _ATTRIBUTE))[0] if _ATTRIBUTE in os.listxattr(path) else 0
        with open(path, "rb") as file:
            is_log = file.read(len(_LOG_MAGIC)) == _LOG_MAGIC
            file.seek(kept)
            unsynced = file.read()
        size = kept + len(unsynced)
        used = kept + len(unsynced.rstrip(b"\0")) if is_log else size
        if kept < used:
            # The last synced record of a log can end in zeros.
            kept = size - len(unsynced.lstrip(b"\0")) if is_log else kept
            if chance.random() < 0.25:
                kept = chance.randrange(kept, used)
            os.truncate(path, kept)
            if used < size:
                os.truncate(path, size)
            os.setxattr(path, _ATTRIBUTE, struct.pack("q", kept))
            dropped += used - kept
    return dropped


def change_boot(folder: pathlib.Path) -> None:
    """The kernel's boot ID cannot change here, so this changes the one that a stopped node has saved."""
    mark = folder / "copy-unsynced"
    if mark.exists() and mark.read_bytes() == pathlib.Path("/proc/sys/kernel/random/boot_id").read_bytes():
        mark.write_text("%s\n" % uuid.uuid4(), "ascii")
