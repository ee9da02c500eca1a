"""Damages, copies and restores the directory of a local Skein node. storage/FORMAT.md describes its files."""

import dataclasses
import pathlib
import random
import shutil
import struct

from errors import CannotRun

_HEADER = 40  # bytes of a record header, and of a mark
_DATA = 1
_MARK = b"MSKNMARK"
_LOG = "node.log"


@dataclasses.dataclass(frozen=True)
class Extent:
    """Bytes of a file."""

    path: pathlib.Path
    offsets: range

    def flip_bit(self, chance: random.Random) -> str:
        offset, data = chance.choice(self.offsets), bytearray(self.path.read_bytes())
        data[offset] ^= 1 << chance.randrange(8)
        self.path.write_bytes(data)
        return "bit flipped at offset %d of %s" % (offset, self._name())

    def truncate(self, chance: random.Random) -> str:
        """Ends the file right before these bytes, or within them."""
        size = self.offsets[0] if chance.random() < 0.5 else chance.choice(self.offsets)
        words = "%s shortened from %d to %d bytes" % (self._name(), self.path.stat().st_size, size)
        with open(self.path, "r+b") as file:
            file.truncate(size)
        return words

    def _name(self) -> str:
        return "/".join(self.path.parts[-2:])


def whole(path: pathlib.Path) -> Extent:
    """Without the magic and the version, where a change reads as another format."""
    return Extent(path, range(len("REDIS0012"), path.stat().st_size))


def newest(folder: pathlib.Path, shard: int, kind: str) -> pathlib.Path:
    """The storage shard's last `base` or `incr` file."""
    return max(folder.glob("appendonlydir/shard-%d/%s.*" % (shard, kind)), key=lambda path: int(path.suffixes[0][1:]))


def records(log: pathlib.Path, containing: bytes) -> list[Extent]:
    """The complete data records of an incr file that contain these bytes. There must be one."""
    data, found = log.read_bytes(), []
    start, = struct.unpack_from("<I", data, 12)
    while start + _HEADER <= len(data):
        end = start + _HEADER
        if not data.startswith(_MARK, start):
            end += struct.unpack_from("<Q", data, start + 24)[0]
        if data[start] == _DATA and end <= len(data) and containing in data[start:end]:
            found.append(Extent(log, range(start, end)))
        start = end
    if not found:
        raise CannotRun("%s has no record to damage" % log)
    return found


def is_unmarked(record: Extent) -> bool:
    """Whether no mark follows the record, so that damage to it looks like a torn write."""
    return _MARK not in record.path.read_bytes()[record.offsets.stop:]


def back_up(folder: pathlib.Path) -> None:
    shutil.copytree(folder, folder.with_suffix(".backup"), ignore=shutil.ignore_patterns(_LOG))


def roll_back(folder: pathlib.Path) -> None:
    """Writes the backup over the directory. Files that are in both keep their inodes and creation times."""
    backup = folder.with_suffix(".backup")
    for path in list(folder.rglob("*")):
        if path.is_file() and path.name != _LOG and not (backup / path.relative_to(folder)).exists():
            path.unlink()
    shutil.copytree(backup, folder, dirs_exist_ok=True)


def restore(folder: pathlib.Path) -> None:
    """Replaces the directory with a copy of its backup. The node's output continues in the same file."""
    replaced = folder.rename(folder.with_suffix(".replaced"))
    shutil.copytree(folder.with_suffix(".backup"), folder)
    (replaced / _LOG).rename(folder / _LOG)
