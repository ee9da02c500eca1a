"""Three hosts in network namespaces, each with a data port and a Sentinel port: Skein, or Redis with Redis Sentinel."""

import contextlib
import os
import pathlib
import random
import shutil
import signal
import time
from collections.abc import Callable, Iterator
from typing import Any

import launcher
import resp
from node import Node
from support.waits import await_that
from targets import namespaces
from targets.net import BUS_PORT, PORT

SENTINEL_PORT = 26379
PATIENCE = 180  # seconds
PROBE_TIMEOUT = 0.2


def await_result(what: Callable[[], Any], failure: str, interval: float = 0.2) -> None:
    await_that(what, failure, PATIENCE, interval)


def _call(host: str, port: int, *words: Any, timeout: float = 10) -> Any:
    with resp.Client(port, host, timeout) as client:
        return client.call(*words)


class _ConfiguredServer(launcher.Server):
    """Starts from a file, which Redis Sentinel rewrites."""

    def __init__(self, binary: str, folder: pathlib.Path, lines: list[str], *options: str) -> None:
        super().__init__(binary, folder, PORT)
        self._options = options
        (folder / "server.conf").write_text("\n".join(lines) + "\n")

    def command(self) -> list[str]:
        return [self.binary, str(self.folder / "server.conf"), *self._options]


class Hosts:
    def __init__(self, binary: str, folder: pathlib.Path, timeout_ms: int, quorum: bool,
                 cleanup: contextlib.ExitStack) -> None:
        """Unless `quorum` is set, Skein has its default commit mode, persistence and timeouts."""
        self._quorum = quorum
        self._is_skein = not launcher.is_peer(binary)
        self._network = namespaces.Namespaces()
        cleanup.callback(self._network.close)
        nodes = [Node("host-%d" % index, ("", 0)) for index in range(3)]
        for node in nodes:
            self._network.place(node)
        self._nodes = {node.address[0]: node for node in nodes}
        self.sentinels = [(host, SENTINEL_PORT) for host in self._nodes]
        self._servers: dict[str, launcher.Server] = {}
        shutil.copy("/etc/hosts", folder)
        for host, node in self._nodes.items():
            servers = self._configure(binary, folder / node.name, host, timeout_ms)
            self._servers[host] = servers[0]
            for server in servers:
                server.wrapper = self._network.wrap(node, folder / "hosts")
                cleanup.callback(server.launch().clean_up)

    def _configure(self, binary: str, folder: pathlib.Path, host: str, timeout_ms: int) -> list[launcher.Server]:
        common = ["bind " + host, "protected-mode no"]
        data = [*common, "port %d" % PORT]
        if self._quorum or not self._is_skein:
            data += ['save ""', "appendonly yes", "appendfsync always"]
        if self._quorum:
            data += ["write-commit quorum", "cluster-node-timeout %d" % timeout_ms]
        if self._is_skein:
            return [_ConfiguredServer(binary, folder, [
                *data, "cluster-sharding no", "cluster-primaries 1", "cluster-replicas 2",
                "cluster-seeds " + " ".join("%s:%d" % (seed, BUS_PORT) for seed in self._nodes),
                "sentinel-port %d" % SENTINEL_PORT, "client-loops " + os.environ.get("SKEIN_LOOPS", "1")])]
        first = next(iter(self._nodes))
        # An isolated primary stops accepting writes after about one timeout.
        data += ["min-replicas-to-write 1", "min-replicas-max-lag %d" % max(1, timeout_ms // 1000),
                 "repl-diskless-sync-delay 0", "" if host == first else "replicaof %s %d" % (first, PORT)]
        sentinel = [*common, "port %d" % SENTINEL_PORT, "sentinel monitor mymaster %s %d 2" % (first, PORT),
                    "sentinel down-after-milliseconds mymaster %d" % timeout_ms,
                    "sentinel failover-timeout mymaster %d" % (2 * timeout_ms)]
        return [_ConfiguredServer(binary, folder, data),
                _ConfiguredServer(binary, folder / "sentinel", sentinel, "--sentinel")]

    def _is_healthy(self, host: str, primary: str) -> bool:
        def usable(subcommand: str, flags: bytes) -> int:
            listed = _call(host, SENTINEL_PORT, "SENTINEL", subcommand, "mymaster")
            return sum(resp.as_map(one)["flags"] == flags for one in listed)

        if self._is_skein:
            info = resp.fields(_call(host, PORT, "CLUSTER", "INFO"))
            if (info.get("cluster_quorum_in_sync"), info.get("cluster_quorum_voters")) != ("3", "3"):
                return False
        role = [b"master"] if host == primary else [b"slave", primary.encode(), PORT, b"connected"]
        return (_call(host, PORT, "ROLE")[:len(role)] == role and self._named_by(host) == primary and
                usable("REPLICAS", b"slave") == usable("SENTINELS", b"sentinel") == 2)

    @staticmethod
    def _named_by(host: str, timeout: float = 10) -> str:
        address = _call(host, SENTINEL_PORT, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "mymaster", timeout=timeout)
        return address[0].decode() if address else ""

    def await_healthy(self) -> str:
        """Waits until the next fault can be survived, and returns the host of the primary."""
        primary = ""

        def healthy() -> bool:
            nonlocal primary
            primary = self._named_by(self.sentinels[0][0])
            return all(self._is_healthy(host, primary) for host in self._nodes)

        await_result(healthy, "the servers do not recover")
        return primary

    def time_failover(self, old: str, began: float) -> float:
        """Seconds until a client that asks a random Sentinel before each attempt writes to a new primary."""
        def writes() -> bool:
            host = self._named_by(random.choice(list(self._nodes)), PROBE_TIMEOUT)
            return host not in ("", old) and _call(host, PORT, "INCR", "probe") > 0

        await_result(writes, "no replica takes over", interval=0.02)
        return time.monotonic() - began

    @contextlib.contextmanager
    def fault(self, kind: str, host: str) -> Iterator[None]:
        """Kills and pauses spare the host's Redis Sentinel. Clients reach both sides of a partition."""
        server, node = self._servers[host], self._nodes[host]
        if kind == "kill":
            server.kill()
            yield
            server.launch()
        elif kind == "pause":
            server.freeze()
            yield
            server.process.send_signal(signal.SIGCONT)
        elif kind == "partition":
            others = [other for other in self._nodes.values() if other is not node]
            self._network.cut([node], others)
            self._network.cut(others, [node])
            yield
            self._network.heal()
        else:
            await_result(lambda: _call(*random.choice(self.sentinels), "SENTINEL", "FAILOVER", "mymaster"),
                         "SENTINEL FAILOVER is refused")
            yield
