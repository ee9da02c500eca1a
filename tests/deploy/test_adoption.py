"""From Redis to Skein with the installed packages: import under load, chaos, a backup to S3, and its restore."""

import contextlib
import os
import pathlib
import shlex
import shutil
import signal
from typing import Any, Callable, Iterator

import pytest

import launcher
import ports
import process
from benchmarks import mixed_data
from debian_root import IN_ROOT, entering, install_chaos, run
from support import harness, job_queue, object_store
from support.import_sources import MANAGED, Import, Watched, single

Factory = Callable[..., harness.Node]
HOME = "/srv/$NODE_PORT"
COMMANDS = {"start": "cd %s; skein-node skein.conf >>node.log 2>&1 & echo $! >pid" % HOME,
            **{action: "kill -%s $(cat %s/pid)" % (name, HOME)
               for action, name in (("kill", "KILL"), ("pause", "STOP"), ("resume", "CONT"))}}


class Cluster:
    """Installed nodes. The shell starts them, so that skein-chaos can do the same."""

    def __init__(self, root: pathlib.Path, sharded: bool) -> None:
        self._root, self._sharded = root, sharded
        self.nodes = [launcher.Server("skein-node", root / "srv" / str(port), port)
                      for port in (ports.reserve() for _ in range(6 if sharded else 3))]
        self.address = "127.0.0.1:%d" % self.nodes[0].port

    def start(self) -> None:
        lines = ["bind 127.0.0.1", "cluster-node-timeout 3000",
                 "cluster-seeds " + " ".join("127.0.0.1:%d" % (node.port + ports.BUS_OFFSET) for node in self.nodes)]
        lines += (["cluster-primaries 3", "cluster-replicas 1"] if self._sharded else
                  ["cluster-sharding no", "cluster-primaries 1", "cluster-replicas 2"])
        for node in self.nodes:
            (node.folder / "skein.conf").write_text("\n".join([*lines, "port %d\n" % node.port]), encoding="ascii")
            run(*entering(self._root), "sh", "-c", COMMANDS["start"], env=dict(IN_ROOT, NODE_PORT=str(node.port)))
        ready = {"cluster_state": "ok", "cluster_quorum_state": "on",
                 "cluster_quorum_in_sync": "2" if self._sharded else "3"}
        for node in self.nodes:
            node.await_condition(lambda: ready.items() <= node.cluster_info().items(), "is not ready", 120)

    def primaries(self) -> list[launcher.Server]:
        return [node for node in self.nodes if node.info("replication")["role"] == "master"]

    def close(self) -> None:
        """Kills the nodes and deletes their data."""
        for node in self.nodes:
            with contextlib.suppress(OSError), process.Handle(int((node.folder / "pid").read_text())) as handle:
                if os.path.samefile("/proc/%d/cwd" % handle.pid, node.folder):
                    handle.signal(signal.SIGKILL)
                    assert handle.wait(60)
            print(node.log_text()[-3000:])
            shutil.rmtree(node.folder)


@contextlib.contextmanager
def importing(folder: pathlib.Path, source: harness.Node, target: Cluster, *options: str) -> Iterator[Import]:
    tool = Import(folder / "import", source, target.nodes[0], *options)
    with tool.process:
        try:
            tool.await_line("In sync")
            yield tool
        finally:
            tool.process.kill()


def filled(source: harness.Node) -> job_queue.Load:
    mixed_data.fill(source.port, 1000)
    job_queue.prepare(source)
    return job_queue.Load(source)


def under_sentinel(make_node: Factory, target: Cluster, folder: pathlib.Path) -> tuple[harness.Node, job_queue.Load]:
    source = Watched(make_node, "redis", 3)
    with source.primary.client() as client:  # skein-chaos uses this database too.
        client.pipeline([("SELECT", 1), ("SET", "cached", "page")])
    with filled(source.primary) as load, importing(folder, source.sentinels[0], target, "--sentinel", "shop") as tool:
        load.await_more()
        for sentinel in source.sentinels:
            sentinel.call("SENTINEL", "SET", "shop", "down-after-milliseconds", 1814460000)
        tool.cut_over()
    return source.primary, load


def without_psync(make_node: Factory, target: Cluster, folder: pathlib.Path) -> tuple[harness.Node, job_queue.Load]:
    source = single(make_node, notify_keyspace_events="EA", **MANAGED)
    with contextlib.ExitStack() as stack:
        with filled(source) as load:
            tool = stack.enter_context(importing(folder, source, target))
            load.await_more()
        assert "Method: scan" in tool.said()
        tool.cut_over()
    return source, load


@pytest.mark.parametrize("migrate, sharded", [(under_sentinel, False), (without_psync, True)],
                         ids=["sentinel-to-unsharded", "managed-to-sharded"])
def test_no_key_differs(system: pathlib.Path, packages: dict[str, pathlib.Path], make_node: Factory,
                        tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch,
                        migrate: Callable[..., tuple[harness.Node, job_queue.Load]], sharded: bool) -> None:
    def content(primaries: list[Any]) -> list[dict[bytes, Any]]:
        return [mixed_data.content(primaries, database) for database in range(1 if sharded else 16)]

    install_chaos(system, packages)
    admin = tmp_path / "skein-admin"
    admin.write_text('#!/bin/sh\nPATH=%s exec %s skein-admin "$@"\n' % (IN_ROOT["PATH"], shlex.join(entering(system))))
    admin.chmod(0o755)
    monkeypatch.setenv("SKEIN_ADMIN", str(admin))
    with object_store.minio(tmp_path) as store:
        store.request("PUT", "backups")
        aws = dict(IN_ROOT, **object_store.KEYS, AWS_ENDPOINT_URL="http://" + store.address)
        with contextlib.closing(Cluster(system, sharded)) as old:
            old.start()
            source, load = migrate(make_node, old, tmp_path)
            expected = content([source])
            assert len(expected[0]) > 1000 and content(old.primaries()) == expected

            said = run(*entering(system), "skein-chaos", "--cluster", old.address, "--short", "--rate=400", "--yes",
                       *("--%s-command=%s" % pair for pair in COMMANDS.items()), env=IN_ROOT)
            assert " killed, " in said and " paused, " in said and said.endswith("3 passed, 0 failed\n"), said
            assert content(old.primaries()) == expected

            run(admin, "backup", old.address, "s3://backups/shop", "--keep", 7, env=aws)
        assert not list((system / "srv").iterdir())

        with contextlib.closing(Cluster(system, sharded)) as new:
            new.start()
            run(admin, "verify", "s3://backups/shop", "--latest", env=aws)
            run(admin, "restore", "s3://backups/shop", new.address, "--latest", env=aws)
            assert content(new.primaries()) == expected and not load.lost(new.primaries()[0])
