"""Client libraries that keep writing, for `ops/bench clients` and tests/apps.

A writer is a program in tests/apps. Its arguments are the library, the mode (`cluster` or `sentinel`), the settings
(`default`, or `tuned` as docs/clients.md advises) and the ports. It increments a key of its own in the first shard,
waits 50 ms and repeats. It prints `written` and the reply for each acknowledged write, and errors on standard error.

ioredis, node-redis and redis-py also have the mode `standalone`, which takes one port and uses the default settings.
"""

import pathlib
import subprocess
import threading
import time
from collections.abc import Sequence

APPS = pathlib.Path(__file__).resolve().parents[2] / "tests" / "apps"
_JS = ["node", APPS / "js/writer.js"]
_PHP = ["php", APPS / "php/writer.php"]
_COMMANDS = {"ioredis": _JS, "node-redis": _JS, "GLIDE": _JS,
             "redis-py": ["/usr/bin/python3", APPS / "python/writer.py"],
             "redis-rb": ["/usr/bin/ruby", APPS / "ruby/writer.rb"], "Predis": _PHP, "phpredis": _PHP}
# By mode. GLIDE has no Sentinel mode, and phpredis leaves it to the application.
LIBRARIES = {"cluster": list(_COMMANDS), "sentinel": ["ioredis", "node-redis", "redis-py", "redis-rb", "Predis"]}


class Writer:
    """One library's process. It runs until close()."""

    def __init__(self, library: str, mode: str, settings: str, ports: Sequence[int], folder: pathlib.Path) -> None:
        self.name = "%s, %s" % (library, settings)
        self.acknowledged: list[float] = []  # by time.monotonic()
        self.repeated: list[int] = []  # replies that were not above the previous one, so writes were lost before them
        self._log = folder / ("%s-%s.log" % (library, settings))
        with open(self._log, "wb") as log:
            self._process = subprocess.Popen([*map(str, [*_COMMANDS[library], library, mode, settings, *ports])],
                                             stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log)
        self._reader = threading.Thread(target=self._read)
        self._reader.start()

    def _read(self) -> None:
        previous = 0
        for line in self._process.stdout or ():
            if line.startswith(b"written "):
                count = int(line.split()[1])
                if count <= previous:
                    self.repeated.append(count)
                previous = count
                self.acknowledged.append(time.monotonic())

    def describe(self) -> str:
        """Its state and latest errors."""
        code = self._process.poll()
        return "%s (%s):\n%s" % (self.name, "running" if code is None else "exit code %d" % code,
                                 self._log.read_text(errors="replace")[-1000:])

    def close(self) -> None:
        with self._process:
            self._process.kill()
            self._reader.join()
