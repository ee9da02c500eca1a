"""What a test result can depend on, and digests of it.

An input is a kind and a name. Paths are relative to the checkout, and files that git ignores do not count.

    file PATH        the contents of a file, or its absence
    pattern PATTERN  the names and contents of the matching files; `*` also matches a slash
    group NAME       the same for one of GROUPS
    presence PATH    whether there is a file or a folder
    listing PATH     the names in a folder
    modules PATH     those of them that Python can import, except test files
    names            the names of all files, and which of them git tracks
    program PATH     the bytes of a built program, by its absolute path
    machine NAME     one entry of machine()
"""

import fnmatch
import functools
import glob
import hashlib
import os
import pathlib
import re
from collections.abc import Callable, Iterable

from test_runner import checkout

Input = tuple[str, str]

_TEST_FILE = re.compile(r"tests/(.*/)?test_[^/]*\.py|.*_test\.cc")
# No Bazel target has these as sources or data.
OUTSIDE_BUILD = re.compile(r"(docs|deploy|tests/(apps|chaos|cluster|compat|deploy|e2e|failover|model|released))/.*"
                           r"|tests/.*\.py|pytest\.ini|.*\.md")
GROUPS: dict[str, Callable[[str], bool]] = {
    "code": lambda name: not name.endswith(".md") and not _TEST_FILE.fullmatch(name),
    # Only the linters read the changelog.
    "pages": lambda name: name.endswith(".md") and name != "CHANGELOG.md",
    "build": lambda name: not OUTSIDE_BUILD.fullmatch(name) and not _TEST_FILE.fullmatch(name),
}
# These differ between two shells of one user. All other variables count.
_SESSION_VARIABLE = re.compile(r"_|PWD|OLDPWD|SHLVL|COLUMNS|LINES|WINDOWID|STY|GPG_TTY|INVOCATION_ID|JOURNAL_STREAM"
                               r"|(SSH|TMUX|XDG_SESSION|DBUS|VSCODE|GNOME_TERMINAL)(_.*)?")
_INSTALLED = ("~/.cache/skein-peers/*/conda-meta/*.json", "~/.cache/skein-old-redis/conda-meta/*.json",
              "~/.cache/skein-kubernetes/tools/conda-meta/*.json", "/usr/local/lib/python3*/dist-packages/*-info",
              "~/.local/lib/python3*/site-packages/*-info", "~/.bazelrc")


def digest_of(value: object) -> str:
    return hashlib.sha256(ascii(value).encode()).hexdigest()[:24]


def _version(path: str) -> tuple[int, ...] | None:
    """Changes whenever the file is written, even if its contents are then restored."""
    try:
        status = os.lstat(path)
    except OSError:
        return None
    return status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


@functools.cache
def _cached_contents(path: str, version: object) -> str:
    if os.path.islink(path):
        return "link to " + os.readlink(path)
    try:
        with open(path, "rb") as file:
            return "%s %o" % (hashlib.file_digest(file, "sha256").hexdigest(), os.fstat(file.fileno()).st_mode & 0o100)
    except OSError as error:
        return str(error.strerror)


def _contents(path: str | pathlib.Path) -> str:
    path = os.path.realpath(path)
    return _cached_contents(path, _version(path))


def _installed(pattern: str) -> list[tuple[str, int, int]]:
    return [(path, status.st_size, status.st_mtime_ns) for path in sorted(glob.glob(pattern))
            if os.path.exists(path) for status in [os.stat(path)]]


def machine(root: pathlib.Path) -> dict[str, object]:
    """What tests can observe outside the checkout, apart from the built programs."""
    folders = [*os.get_exec_path(), *(os.path.join(value, folder) for name, value in sorted(os.environ.items())
                                      if re.fullmatch(r"SKEIN_\w+_PREFIX", name) for folder in ("bin", "conda-meta"))]
    return {
        "host": (tuple(os.uname()), _contents("/etc/machine-id"), os.geteuid(), len(os.sched_getaffinity(0)), root),
        "environment": [(name, value, name.startswith("SKEIN_") and os.path.isfile(value) and _contents(value))
                        for name, value in sorted(os.environ.items()) if not _SESSION_VARIABLE.fullmatch(name)],
        "software": (_contents("/var/lib/dpkg/status"), _contents(root / "user.bazelrc"),
                     [_installed(os.path.expanduser(pattern)) for pattern in _INSTALLED],
                     [_installed(glob.escape(folder) + "/*") for folder in folders],
                     [_contents(stamp) for stamp in sorted(root.glob("tests/*/*/node_modules/.lock.sha256"))]),
        "boot": pathlib.Path("/proc/sys/kernel/random/boot_id").read_text("ascii"),
    }


class Snapshot:
    """The files of a checkout and the built programs, as they were when this object was made."""

    def __init__(self, root: pathlib.Path, programs: Iterable[str] = ()) -> None:
        self._root = root
        # Each entry is a letter that says whether git tracks the file, a space, and the name.
        self._listed = sorted(checkout.git(root, "ls-files", "-t", "--cached", "--others", "--exclude-standard",
                                           "-z").split("\0")[:-1])
        self._versions = {name: version for name in sorted(entry[2:] for entry in self._listed)
                          if (version := _version("%s/%s" % (root, name)))}
        self._programs = {path: _contents(path) for path in programs}
        self._digests: dict[Input, str | None] = {}

    @functools.cached_property
    def _folders(self) -> dict[str, set[str]]:
        """The entries of each folder."""
        folders: dict[str, set[str]] = {}
        for name in self._versions:
            while name and name not in folders.get(parent := name.rpartition("/")[0], ()):
                folders.setdefault(parent, set()).add(name)
                name = parent
        return folders

    def _files(self, kind: str, name: str) -> list[str]:
        """The files whose contents belong to the input."""
        if kind == "group":
            return list(filter(GROUPS[name], self._versions))
        if kind == "pattern":
            return fnmatch.filter(self._versions, name)
        return [name] if kind == "file" and name in self._versions else []

    def _facts(self, kind: str, name: str) -> object:
        """What else belongs to the input, or None if that cannot be known."""
        if kind == "program":
            return self._programs.get(name)
        if kind == "names":
            return self._listed, list(self._versions)
        if kind == "listing":
            return sorted(self._folders.get(name, ()))
        if kind == "modules":
            return sorted(entry for entry in self._folders.get(name, ())
                          if entry + "/__init__.py" in self._versions or entry.endswith(".py")
                          and not _TEST_FILE.fullmatch(entry))
        if kind in ("file", "presence") and name not in self._versions:
            if kind == "file" and (self._root / name).is_file():
                return None  # Git ignores it, so its changes are not followed.
            return "folder" if name in self._folders else (self._root / name).exists()
        return ""

    def digest(self, used: Input) -> str | None:
        """None if the input cannot be followed. Files are read on first use, so check changed() afterwards."""
        if used not in self._digests:
            facts = self._facts(*used)
            self._digests[used] = None if facts is None else digest_of(
                (facts, [(name, _cached_contents("%s/%s" % (self._root, name), self._versions[name]))
                         for name in self._files(*used)]))
        return self._digests[used]

    def changed(self, inputs: Iterable[Input]) -> list[Input]:
        """Those of the inputs that have been written to since the snapshot was made."""
        now = Snapshot(self._root, self._programs)
        if (self._versions, self._listed, self._programs) == (now._versions, now._listed, now._programs):
            return []
        return [used for used in inputs if self._state(used) != now._state(used)]

    def _state(self, used: Input) -> object:
        return self._facts(*used), [(name, self._versions[name]) for name in self._files(*used)]
