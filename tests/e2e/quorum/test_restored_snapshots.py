"""A dump.rdb that an operator puts into the directory of a cluster node with default settings."""

import shutil
from pathlib import Path
from typing import Any

import pytest

from conftest import skein_only
from support import clusters, doctor, harness
from support.quorum import MakeNode, await_in_sync, await_voters, field, form, logs
from support.replicas import caught_up
from support.waits import await_that

pytestmark = skein_only
# A replica that has restarted waits a node timeout for its primary.
DEFAULTS: dict[str, Any] = {"write_commit": "default", "save": "3600 1", "cluster_node_timeout": 15000}
BACKED_UP, LATER = 10, 25


class Shard:
    """A primary, its replica and a third voter. The backup has BACKED_UP keys, and the shard has LATER."""

    def __init__(self, make_node: MakeNode, tmp_path: Path, positions: bool = True) -> None:
        def make_default_node(appendonly: str, **directives: Any) -> harness.Node:
            return make_node(**directives)

        self.nodes = form(make_default_node, 1, 1, 1, **DEFAULTS)
        self.primary, self.replica, self.voter = self.nodes
        self.backup = tmp_path / "backup.rdb"
        doctor.write_keys(self.primary, BACKED_UP)
        if positions:
            self.primary.call("SAVE")
            shutil.copy(self.primary.folder / "dump.rdb", self.backup)
        else:
            harness.run(["redis-cli", "-p", self.primary.port, "--rdb", self.backup])
        doctor.write_keys(self.primary, LATER)

    def put_backup(self, *nodes: harness.Node) -> None:
        for node in nodes:
            shutil.copy(self.backup, node.folder / "dump.rdb")

    def expect(self, keys: int, takeovers: int) -> harness.Node:
        """Both copies have that many keys. Returns the primary."""
        copies = self.nodes[:2]
        await_that(lambda: all(field(node, "copy_verified") == "1" for node in copies), lambda: logs(copies))
        await_in_sync(*copies)
        primary, replica = sorted(copies, key=lambda node: node.info("replication")["role"])
        doctor.expect_keys(primary, keys)
        caught_up(primary, replica)
        assert replica.call("DBSIZE") == primary.call("DBSIZE")
        assert field(primary, "takeovers") == str(takeovers)
        return primary

    def expect_restored(self) -> None:
        self.expect(BACKED_UP, takeovers=1)
        doctor.await_findings(self.voter, "snapshot-restored")
        assert not doctor.findings(self.voter, "snapshot-ignored")

    def expect_ignored(self, node: harness.Node, keys: int = LATER) -> harness.Node:
        primary = self.expect(keys, takeovers=0)
        doctor.await_findings(self.voter, "snapshot-ignored", saying=":%d was ignored" % node.port)
        assert "IGNORED" in node.log_text()
        return primary


def stop(*nodes: harness.Node) -> None:
    for node in nodes:
        assert node.terminate() == 0


def start(*nodes: harness.Node) -> None:
    for node in nodes:
        node.start()


@pytest.mark.core
@pytest.mark.parametrize("positions", [True, False], ids=["saved", "downloaded"])
@doctor.remedy("snapshot-restored", "INFO keyspace")
def test_a_snapshot_on_the_primary_restores_the_shard(make_node: MakeNode, tmp_path: Path, positions: bool) -> None:
    shard = Shard(make_node, tmp_path, positions)
    stop(shard.replica, shard.primary, shard.voter)
    shard.put_backup(shard.primary)
    start(shard.voter, shard.replica, shard.primary)
    shard.expect_restored()
    doctor.follow(shard.voter, "snapshot-restored")
    doctor.expect_keys(shard.primary, BACKED_UP)
    assert len(list(shard.primary.folder.glob("appendonlydir.replaced-*"))) == 1
    await_that(lambda: "restored its shard" in str(shard.primary.call("CLUSTER", "TIMELINE")), shard.primary.log_text)


@pytest.mark.slow
def test_a_restore_outlasts_a_restart_and_happens_once(make_node: MakeNode, tmp_path: Path) -> None:
    shard = Shard(make_node, tmp_path)
    stop(shard.replica, shard.primary, shard.voter)
    shard.put_backup(shard.primary)
    stop(shard.primary.start())  # It has no majority.
    start(shard.primary, shard.voter)
    doctor.expect_keys(shard.primary, BACKED_UP)
    shard.replica.start()
    shard.expect_restored()
    doctor.write_keys(shard.primary, LATER + 1)
    for node in shard.nodes:
        node.kill()
    start(*shard.nodes)
    shard.expect(LATER + 1, takeovers=1)
    assert not (shard.primary.folder / "placed-snapshot").exists()


@pytest.mark.slow
@pytest.mark.parametrize("positions", [True, False], ids=["saved", "downloaded"])
@pytest.mark.parametrize("everywhere", [False, True], ids=["former-primary", "both"])
def test_a_handover_at_the_stop_does_not_undo_a_restore(make_node: MakeNode, tmp_path: Path, positions: bool,
                                                        everywhere: bool) -> None:
    shard = Shard(make_node, tmp_path, positions)
    stop(shard.primary)
    doctor.expect_keys(shard.replica, LATER)
    stop(shard.replica, shard.voter)
    shard.put_backup(*shard.nodes[:1 + everywhere])
    start(*shard.nodes)
    shard.expect_restored()


@pytest.mark.slow
def test_a_snapshot_on_a_replica_does_not_replace_what_its_primary_has_written(make_node: MakeNode,
                                                                               tmp_path: Path) -> None:
    shard = Shard(make_node, tmp_path)
    stop(shard.replica)
    shard.put_backup(shard.replica)
    shard.primary.kill()
    start(shard.replica, shard.primary)
    shard.expect_ignored(shard.replica)


@pytest.mark.slow
def test_a_write_after_the_handover_is_not_rolled_back(make_node: MakeNode, tmp_path: Path) -> None:
    shard = Shard(make_node, tmp_path)
    stop(shard.primary)
    doctor.write_keys(shard.replica, 1, prefix="after")
    stop(shard.replica, shard.voter)
    shard.put_backup(shard.primary)
    start(*shard.nodes)
    shard.expect_ignored(shard.primary, LATER + 1)


@pytest.mark.core
@doctor.remedy("snapshot-ignored", "INFO replication")
def test_a_running_shard_ignores_the_file_and_says_how_to_restore_it(make_node: MakeNode, tmp_path: Path) -> None:
    shard = Shard(make_node, tmp_path)
    stop(shard.primary)
    shard.put_backup(shard.primary)
    start(shard.primary)
    assert shard.expect_ignored(shard.primary) is shard.replica

    finding, = doctor.findings(shard.voter, "snapshot-ignored")
    assert b"stop its replicas and then its primary 127.0.0.1:%d" % shard.replica.port in finding[b"fix"]
    doctor.apply(finding)
    stop(shard.primary, shard.replica)
    shard.put_backup(shard.replica)
    start(shard.replica, shard.primary)
    shard.expect_restored()


@pytest.mark.slow
def test_a_stale_file_on_a_crashed_primary_loses_nothing(make_node: MakeNode, tmp_path: Path) -> None:
    shard = Shard(make_node, tmp_path)
    shard.primary.call("SAVE")
    shard.replica.freeze()  # No failover can happen.
    shard.primary.kill()
    shard.replica.kill()
    shard.put_backup(shard.primary)
    assert shard.primary.launch().process.wait() == 2
    shutil.rmtree(shard.primary.folder / "appendonlydir")  # as the message suggests
    start(shard.primary, shard.replica)
    shard.expect_ignored(shard.primary)


@pytest.mark.slow
@pytest.mark.parametrize("with_file", [False, True])
def test_an_old_directory_loses_nothing(make_node: MakeNode, tmp_path: Path, with_file: bool) -> None:
    shard = Shard(make_node, tmp_path)
    stop(shard.replica, shard.primary)
    yesterday = shutil.copytree(shard.primary.folder, tmp_path / "yesterday")
    start(shard.primary, shard.replica)
    assert shard.expect(LATER, takeovers=0) is shard.primary
    doctor.write_keys(shard.primary, LATER + 1)
    stop(shard.replica, shard.primary)
    shutil.rmtree(shard.primary.folder)
    shutil.copytree(yesterday, shard.primary.folder)
    shard.put_backup(*shard.nodes[:with_file])
    start(shard.primary, shard.replica)
    shard.expect(LATER + 1, takeovers=0)
    assert ("IGNORED" in shard.primary.log_text()) == with_file


@pytest.mark.slow
@pytest.mark.parametrize("order", ["replicas-first", "primaries-first", "together"])
def test_a_whole_cluster_is_restored_in_whichever_order_it_stops(make_node: MakeNode, tmp_path: Path,
                                                                 order: str) -> None:
    nodes = clusters.start(make_node(**DEFAULTS) for _ in range(6))
    clusters.form(nodes, "PPP012")
    shards = list(zip(nodes[:3], nodes[3:], "bca"))
    await_voters(nodes, 5)
    for primary, replica, tag in shards:
        await_in_sync(primary, replica)
        doctor.write_keys(primary, BACKED_UP, tag=tag)
        harness.run(["redis-cli", "-p", primary.port, "--rdb", tmp_path / tag])
        doctor.write_keys(primary, LATER, tag=tag)
    if order == "together":
        for node in nodes:
            node.process.terminate()
        assert [node.process.wait() for node in nodes] == [0] * len(nodes)
    else:
        stop(*(nodes if order == "primaries-first" else nodes[::-1]))
    for primary, _, tag in shards:
        shutil.copy(tmp_path / tag, primary.folder / "dump.rdb")
    start(*nodes)
    doctor.await_findings(nodes[0], "snapshot-restored", len(shards))
    for primary, replica, tag in shards:
        await_in_sync(primary, replica)
        doctor.expect_keys(primary, BACKED_UP, tag)
        assert replica.call("DBSIZE") == BACKED_UP


def test_a_restore_with_appendonly_no_is_refused_instead_of_being_undone(make_node: MakeNode, tmp_path: Path) -> None:
    shard = Shard(make_node, tmp_path)
    stop(shard.replica, shard.primary)
    shard.put_backup(shard.primary)
    refused = harness.run([*shard.primary.command(), "--appendonly", "no"], check=False)
    assert refused.returncode == 2 and "start once without that directive" in refused.stdout + shard.primary.log_text()
    shard.primary.start()
    shard.replica.start()
    shard.expect_restored()
