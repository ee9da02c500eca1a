"""Power loss for a real process that runs with power.c: its files lose the bytes that it has not synced.

Servers only append to their files. Renames and deletions count as durable at once; tests/crash covers their loss.
"""

import os
import pathlib
import random
import struct
from typing import Iterable

SOURCE = pathlib.Path(__file__).with_suffix(".c")
_ATTRIBUTE = "user.skein.synced"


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
        size = path.stat().st_size
        kept = struct.unpack("q", os.getxattr(path, _ATTRIBUTE))[0] if _ATTRIBUTE in os.listxattr(path) else 0
        if kept < size:
            if chance.random() < 0.25:
                kept = chance.randrange(kept, size)
            os.truncate(path, kept)
            os.setxattr(path, _ATTRIBUTE, struct.pack("q", kept))
            dropped += size - kept
    return dropped
