"""Collects the sanitizer reports of all descendant processes, wherever their standard error goes.

SKEIN_SANITIZER (`address` or `thread`) says that the node under test was built with that sanitizer.
"""

import os
import pathlib
import re

KIND = os.environ.get("SKEIN_SANITIZER", "")
EMULATED = bool(os.environ.get("SKEIN_EMULATED"))  # the node runs under qemu
SLOWDOWN = 3 if KIND or EMULATED else 1  # a factor for timeouts

_FOLDER_VARIABLE = "SKEIN_SANITIZER_REPORTS"
_OPTIONS = {"ASAN_OPTIONS": "quarantine_size_mb=32",  # The default is 256 MB for each of dozens of nodes.
            "UBSAN_OPTIONS": "print_stacktrace=1", "TSAN_OPTIONS": "second_deadlock_stack=1:atexit_sleep_ms=0"}
# The runtimes also log notices, for example about threads that exit during the leak check.
_FINDING = re.compile(rb"Sanitizer|runtime error:")


class Reports:
    """Directs the reports of all processes started from now on to files in `folder`."""

    def __init__(self, folder: pathlib.Path) -> None:
        self._folder = folder
        self._offsets: dict[pathlib.Path, int] = {}
        os.environ[_FOLDER_VARIABLE] = str(folder)
        if KIND == "thread":
            # Without TZ, glibc reloads the time zone for each log message, under a lock that TSan cannot see.
            os.environ.setdefault("TZ", "UTC")
        for name, defaults in _OPTIONS.items():
            os.environ[name] = '%s:%s:log_path="%s"' % (defaults, os.environ.get(name, ""), folder / "report")

    def take(self) -> list[str]:
        """What has been reported since the last call."""
        reports = []
        for path in sorted(self._folder.iterdir()):
            text = path.read_bytes()
            new = text[self._offsets.get(path, 0):]
            if _FINDING.search(new):
                self._offsets[path] = len(text)
                reports.append(new[:30000].decode(errors="replace"))
        return reports


def is_aborting(pid: int) -> bool:
    """Whether the process has begun a report after which it exits. ThreadSanitizer lets it continue."""
    folder = os.environ.get(_FOLDER_VARIABLE)
    if KIND != "address" or not folder:
        return False
    report = pathlib.Path(folder, "report.%d" % pid)
    return report.exists() and bool(_FINDING.search(report.read_bytes()))
