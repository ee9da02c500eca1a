"""Servers to import from, and a running import. tests/deploy uses them too."""

import contextlib
import json
import pathlib
import re
import signal
import subprocess
from typing import Any, Callable, Iterator

import peers
from support import harness, redis_primary
from support.waits import await_that, poll_until

Factory = Callable[..., Any]
PEERS: dict[str, Callable[[], str]] = {"7.0": lambda: "redis-server", "redis": peers.redis, "valkey": peers.valkey}


def _at(node: harness.Node) -> str:
    return "127.0.0.1:%d" % node.port


def peer_directives(peer: str) -> dict[str, Any]:
    return {"binary": PEERS[peer](), "repl_diskless_sync_delay": 0}


def single(make_node: Factory, peer: str = "redis", **directives: Any) -> harness.Node:
    node: harness.Node = make_node(**peer_directives(peer), cluster_enabled="no", **directives).start()
    return node


def disabling(*commands: str) -> dict[str, Any]:
    return {"rename_command": [word for name in commands for word in ("--rename-command", name, "")][1:]}


MANAGED = disabling("PSYNC", "SYNC", "REPLCONF", "CONFIG", "CLIENT")


def server(make_node: Factory, peer: str, **directives: Any) -> harness.Node:
    if peer in PEERS:
        return single(make_node, peer, **directives)
    node: harness.Node = make_node(binary=peers.old_redis(), cluster_enabled="no", **directives).start()
    return node


class Watched:
    """A primary, its replica, and Sentinels that call them "shop"."""

    def __init__(self, make_node: Factory, peer: str, count: int, down_after: int = 30000) -> None:
        self.primary, self.replica = server(make_node, peer), server(make_node, peer)
        redis_primary.attach(self.replica, self.primary.port)
        self.sentinels = [make_node(binary=self.primary.binary) for _ in range(count)]
        for node in self.sentinels:
            (node.folder / "sentinel.conf").write_text(
                "port %d\nbind 127.0.0.1\nsentinel monitor shop 127.0.0.1 %d %d\n"
                "sentinel down-after-milliseconds shop %d\n"
                % (node.port, self.primary.port, count // 2 + 1, down_after))
            node.command = lambda: [self.primary.binary, "sentinel.conf", "--sentinel"]
            node.start()
        await_that(lambda: all(len(node.call("SENTINEL", "SENTINELS", "shop")) == count - 1
                               and node.call("SENTINEL", "REPLICAS", "shop") for node in self.sentinels))

    def named(self) -> int:
        return int(self.sentinels[-1].call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "shop")[1])

    def follow_advice(self, text: str) -> None:
        for node in self.sentinels:
            assert _at(node) in text
            node.call(*re.findall(r"'(SENTINEL SET .*?)'", text)[0].split())


class Import:
    """A running import. Its cutover has time to spare, since tests do not judge speed."""

    def __init__(self, folder: pathlib.Path, source: harness.Node, target: harness.Node, *options: Any) -> None:
        folder.mkdir()
        self.log = folder / "stderr"
        with open(self.log, "w", encoding="utf-8") as log:
            self.process = subprocess.Popen(
                [harness.admin_binary(), "import", _at(source), _at(target), "--json", "--cutover-timeout", "10000",
                 *map(str, options)], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, text=True)
        self.read = 0

    def said(self) -> str:
        return self.log.read_text(encoding="utf-8")

    def await_line(self, text: str) -> None:
        """Waits for this text behind that of the previous call."""
        poll_until(lambda: text in self.said()[self.read:] or self.process.poll() is not None, 90, self.said)
        assert text in self.said()[self.read:], self.said()
        self.read = self.said().index(text, self.read) + len(text)

    def finish(self, code: int = 0) -> dict[str, Any]:
        report = self.process.communicate(timeout=120)[0]
        assert self.process.returncode == code, self.said()
        return dict(json.loads(report))

    @contextlib.contextmanager
    def suspended(self) -> Iterator[None]:
        self.process.send_signal(signal.SIGSTOP)
        yield
        self.process.send_signal(signal.SIGCONT)

    def cut_over(self) -> dict[str, Any]:
        self.process.send_signal(signal.SIGUSR1)
        return self.finish()
