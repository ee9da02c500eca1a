"""Nodes under test: started on free ports in folders of their own, always ended, never waited for by the clock alone.

SKEIN_NODE names the binary (ops/test sets it). With SKEIN_NODE=/usr/bin/redis-server the same tests run against the
peer that they describe, apart from those that speak of Skein alone: that is how the tests themselves are checked.
"""

import binascii
import contextlib
import os
import pathlib
import re
import resource
import subprocess
import time

import launcher
import ports
import redis_server  # noqa: F401

ROOT = pathlib.Path(__file__).resolve().parents[2]
BINARY = os.environ.get("SKEIN_NODE") or str(ROOT / "bazel-bin" / "node" / "skein-node")
IS_SKEIN = not launcher.is_peer(BINARY)
SLOTS = launcher.SLOTS
START_TIMEOUT = launcher.START_TIMEOUT
NODE_TIMEOUT_MS = 2000
# The commit mode of a cluster node whose test names none. With "default", the node chooses.
WRITE_COMMIT = os.environ.get("SKEIN_WRITE_COMMIT", "memory")

free_port = ports.reserve


def admin_binary() -> str:
    return os.environ.get("SKEIN_ADMIN") or str(ROOT / "bazel-bin" / "ops" / "admin" / "skein-admin")


def allow_many_files(wanted=25000):
    """Raises this process's limit on open files as far as it may; returns the limit."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    if hard != resource.RLIM_INFINITY and hard < wanted:
        with contextlib.suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, wanted))
            return wanted
    limit = wanted if hard == resource.RLIM_INFINITY else min(wanted, hard)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, limit), hard))
    return max(soft, limit)


class Node(launcher.Server):
    """One node: a folder, a port, directives. start() returns when it serves."""

    def __init__(self, folder, port=None, binary=None, **directives):
        super().__init__(binary or BINARY, folder, port,
                         **{"cluster_enabled": "yes", "cluster_node_timeout": NODE_TIMEOUT_MS, **directives})
        if launcher.is_peer(self.binary):
            for name in ("client_loops", "storage_shards", "cluster_bootstrap"):
                self.directives.pop(name, None)
        elif self.binary == BINARY and "client_loops" in self.directives:
            self.directives.setdefault("clients_per_loop", 1)  # so that a few clients reach all loops
        if self.binary == BINARY and IS_SKEIN and self.directives["cluster_enabled"] == "yes":
            self.directives.setdefault("write_commit", WRITE_COMMIT)
        if self.directives.get("write_commit") == "default":
            del self.directives["write_commit"]
        self.wants_all_slots = launcher.is_peer(self.binary) and directives.get("cluster_bootstrap") == "yes"

    @property
    def announced(self) -> str:
        """Where other nodes reach it."""
        return self.directives.get("cluster_announce_ip", "127.0.0.1")

    def await_start(self):
        super().await_start()
        if self.wants_all_slots:
            self.take_all_slots()
        if self.directives.get("cluster_bootstrap") == "yes" and self.directives.get("proxy_port"):
            self.await_sharing()
        return self

    def await_sharing(self) -> None:
        """Waits until a member that decides for itself whether it shares has done so, and has the shared state.

        Commands would wait for that too. But a test that stops a node at once must not depend on how far it had got.
        """
        if IS_SKEIN and self.binary == BINARY and "cluster_shared_state" not in self.directives:
            self.await_condition(lambda: re.match(rb"state:(active|blocked|off)",
                                                  self.call("CLUSTER", "SHARED-STATE", "STATUS")), "is still joining")


def spread(count):
    """The (first, last) slots of each of `count` nodes, as clusters.form() gives them out."""
    bounds = [SLOTS * index // count for index in range(count + 1)]
    return [(bounds[index], bounds[index + 1] - 1) for index in range(count)]


def owner(nodes, key):
    """The node of a freshly formed cluster that owns a key."""
    slot = key_slot(key)
    return next(node for node, (first, last) in zip(nodes, spread(len(nodes))) if first <= slot <= last)


def slots_by_node(node):
    """{node id: slot words} by CLUSTER NODES."""
    owned = {}
    for line in node.call("CLUSTER", "NODES").decode().splitlines():
        words = line.split()
        owned[words[0]] = " ".join(word for word in words[8:] if not word.startswith("["))
    return owned


def run(words, timeout=60, check=True, **options):
    """Runs a program to its end; returns the completed process with text output (standard error joined in)."""
    try:
        done = subprocess.run([str(word) for word in words], stdin=options.pop("stdin", subprocess.DEVNULL),
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=timeout, check=False,
                              **options)
    except subprocess.TimeoutExpired as expired:
        expired.add_note("Its output so far:\n" + (expired.output or b"")[-4000:].decode(errors="replace"))
        raise
    if check:
        assert done.returncode == 0, "%s ended with exit code %d:\n%s" % (" ".join(map(str, words)), done.returncode,
                                                                          done.stdout[-4000:])
    return done


def messages(text):
    """What a log says, without the times and places at the head of its lines."""
    return [re.sub(r"^([IWEF]\d{8} [^\]]*\] |skein-node: )", "", line).strip() for line in text.splitlines()
            if line.strip()]


def key_slot(key):
    """The hash slot of a key: CRC16 (XMODEM) of its hash tag, modulo 16384."""
    if isinstance(key, str):
        key = key.encode()
    start = key.find(b"{")
    if start >= 0:
        end = key.find(b"}", start + 1)
        if end > start + 1:
            key = key[start + 1:end]
    return binascii.crc_hqx(key, 0) % SLOTS


def within(seconds):
    """A deadline: left() says what is left of it."""
    end = time.monotonic() + seconds
    return lambda: max(0.0, end - time.monotonic())
