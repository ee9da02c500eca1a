"""Servers to measure: Skein and redis-server, pinned, each as a cluster node that owns all slots."""

import functools
import os
import pathlib
import shutil
import time

import launcher
import redis_server
import resp
from toolchain import bazel

SLOTS = launcher.SLOTS


@functools.cache
def built(target: str) -> str:
    """Builds a program, and returns its path."""
    if bazel.build("-c", "opt", target) != 0:
        raise RuntimeError("the build failed")
    return str(pathlib.Path(bazel.query("info", "-c", "opt", "bazel-bin")[0], *target.lstrip("/").split(":")))


def built_node():
    """The node's binary: SKEIN_NODE as it is, or built now."""
    return os.environ.get("SKEIN_NODE") or built("//node:skein-node")


class Server(launcher.Server):
    """One server. `name` is what a table calls it; `directives` are as in a configuration file.

    `core`: a core, or several. With `keep` the folder outlives it. `full_at`: it serves when it holds so many keys.
    `empty`: it owns no slots, and serves when it answers. `binary`: the program, if not the usual one.
    """

    def __init__(self, name, folder, core, directives, redis=False, keep=False, full_at=None, empty=False, binary=None):
        self.name, self.redis = name, redis
        self.cores = {core} if isinstance(core, int) else set(core)
        self.keep, self.full_at, self.empty = keep, full_at, empty
        if redis and not binary:
            redis_server.put_on_path()
        super().__init__(binary or ("redis-server" if redis else built_node()), folder,
                         **{"cluster-enabled": "yes", "appendonly": "no", "protected-mode": "no", **directives})
        self.wrapper = ["taskset", "--cpu-list", ",".join(map(str, self.cores))]
        self.owns_slots = not empty and self.directives["cluster-enabled"] == "yes"
        if self.owns_slots and not redis:
            self.directives["cluster-bootstrap"] = "yes"

    def start(self):
        """Sets `ready_after`: seconds from its start to the first PONG."""
        self.folder.mkdir(parents=True, exist_ok=True)
        self.started = time.monotonic()
        self.launch().await_condition(lambda: self.call("PING") == b"PONG", "does not answer", 600, interval=0.001)
        self.ready_after = time.monotonic() - self.started
        if self.full_at:
            held = self.call("DBSIZE")
            if held != self.full_at:
                raise RuntimeError("%s came back with %d keys of %d" % (self.name, held, self.full_at))
        elif self.owns_slots and self.redis:
            self.take_all_slots()
        elif self.owns_slots:
            self.await_state("ok")
        return self

    def __exit__(self, *unused):
        self.clean_up()
        if not self.keep:
            shutil.rmtree(self.folder, ignore_errors=True)

    def cpu(self):
        """Seconds of CPU that all its threads have used, to the nanosecond."""
        return sum(self.cpu_by_thread().values())

    def cpu_by_thread(self):
        """The same by thread name, numbers at its end left out: {"main": 0.1, "loop": 1.5, "log": 0.2}."""
        found = {}
        for task in os.listdir("/proc/%d/task" % self.process.pid):
            path = "/proc/%d/task/%s/" % (self.process.pid, task)
            try:
                with open(path + "schedstat", encoding="ascii") as file:
                    nanos = int(file.read().split()[0])
                with open(path + "comm", encoding="ascii") as file:
                    name = file.read().strip().rstrip("0123456789").rstrip("-")
                if int(task) == self.process.pid:
                    name = "main"
            except FileNotFoundError:
                continue
            found[name] = found.get(name, 0) + nanos / 1e9
        return found

    def used_memory(self):
        with resp.Client(self.port) as client:
            return int(resp.fields(client.call("INFO", "memory"))["used_memory"])

    def call(self, *words, timeout=600):
        with resp.Client(self.port, timeout=timeout) as client:
            return client.call(*words)

    def fill(self, first, last, size=16):
        """Writes keys `key:NNNNNNNNNNNN` (16 bytes) with values of `size` bytes, for numbers first to last-1."""
        batch = 5000
        form = b"*3\r\n$3\r\nSET\r\n$16\r\nkey:%%012d\r\n$%d\r\nvalue:%%0%dd\r\n" % (size, size - 6)
        with resp.Client(self.port, timeout=60) as client:
            for start in range(first, last, batch):
                end = min(start + batch, last)
                client.send_raw(b"".join([form % (number, number) for number in range(start, end)]))
                left = 5 * (end - start)
                while left:
                    data = client.socket.recv(min(left, 1 << 16))
                    if not data or data.count(b"-"):
                        raise RuntimeError("%s refused a write: %r" % (self.name, data[:200]))
                    left -= len(data)

    def write(self, first, last, *words):
        """Sends a command for each number, first to last-1, which stands in place of __rand_int__ as redis-benchmark
        writes it. Each is answered by one line."""
        form = resp.encode(*words).replace(b"%", b"%%")
        count = form.count(b"__rand_int__")
        batch = max(100000 // len(form), 1)  # larger ones would grow the server's buffers
        form = form.replace(b"__rand_int__", b"%012d")
        with resp.Client(self.port, timeout=60) as client:
            for start in range(first, last, batch):
                end = min(start + batch, last)
                client.send_raw(b"".join([form % ((number,) * count) for number in range(start, end)]))
                left = end - start
                while left:
                    data = client.socket.recv(1 << 16)
                    if not data or b"-" in data:
                        raise RuntimeError("%s refused a write: %r" % (self.name, data[:200]))
                    left -= data.count(b"\n")
