"""What it costs to sync every write: the number of logs, and the space that is reserved in them."""

import pathlib

import pytest

from conftest import skein_only
from support import clusters, doctor, harness, migrations
from support.quorum import MakeNode
from support.waits import await_that

pytestmark = skein_only

ALWAYS = {"appendonly": "yes", "appendfsync": "always"}


def storage_shards(node: harness.Node) -> int:
    return int(node.info("server")["storage_shards"])


def logs(node: harness.Node) -> list[pathlib.Path]:
    return sorted(node.folder.glob("appendonlydir/shard-0/incr.*.aof"))


def reserved(path: pathlib.Path) -> int:
    data = path.read_bytes()
    return len(data) - len(data.rstrip(b"\0"))


def serving(node: harness.Node) -> harness.Node:
    node.start().await_state("ok")
    return node


@pytest.mark.parametrize("directives", [ALWAYS, {"appendonly": "yes", "write_commit": "disk"},
                                        {"appendonly": "yes", "write_commit": "quorum"}], ids=str)
def test_a_pipeline_takes_one_sync_on_eight_loops(make_node: MakeNode, directives: dict[str, str]) -> None:
    node = serving(make_node(cluster_bootstrap="yes", client_loops=8, **directives))
    await_that(lambda: node.call("SET", "first", 1))
    before = int(node.info("persistence")["aof_fsyncs"])
    with node.client() as client:
        for batch in range(50):
            client.pipeline([("SET", "key:%d:%d" % (batch, index), "v") for index in range(16)])
    assert int(node.info("persistence")["aof_fsyncs"]) - before <= 2 * 50


def test_existing_data_keeps_its_storage_shards(make_node: MakeNode) -> None:
    node = serving(make_node(cluster_bootstrap="yes", client_loops=4, appendonly="yes"))
    doctor.write_keys(node)
    assert not doctor.findings(node, "many-storage-shards")
    node.terminate()
    node.directives["appendfsync"] = "always"
    assert (storage_shards(serving(node)), node.call("DBSIZE")) == (4, doctor.KEYS)
    assert b"up to 4 syncs" in doctor.await_findings(node, "many-storage-shards")[0][b"text"]


@doctor.remedy("many-storage-shards")
def test_the_doctor_says_how_to_get_one_storage_shard(make_node: MakeNode) -> None:
    old = serving(make_node(cluster_bootstrap="yes", storage_shards=4, **ALWAYS))
    doctor.write_keys(old)
    doctor.follow(old, "many-storage-shards")
    new = clusters.join([old], make_node(storage_shards=1, **ALWAYS))
    migrations.move(old, new, 0, 16383)
    doctor.await_findings(new, "many-storage-shards", 0)
    doctor.expect_keys(new)


@pytest.mark.core
def test_reserved_space_is_no_torn_tail_and_is_released(make_node: MakeNode) -> None:
    node = serving(make_node(cluster_bootstrap="yes", aof_load_truncated="no", **ALWAYS))
    with node.client() as client:
        for index in range(300):
            client.call("SET", index, "v" * 2000)
    size = int(node.info("persistence")["aof_current_size"])
    node.kill()
    assert reserved(logs(node)[0]) > 0 and logs(node)[0].stat().st_size > size

    assert serving(node).call("DBSIZE") == 300 and "torn tail" not in node.log_text()
    node.call("SET", "after the crash", 1)
    kept = node.folder / "first-log"
    kept.hardlink_to(logs(node)[0])
    node.call("BGREWRITEAOF")
    await_that(lambda: kept.stat().st_nlink == 1)
    node.call("SET", "after the rewrite", 1)
    node.terminate()
    assert [reserved(path) for path in (kept, *logs(node))] == [0, 0]
    assert serving(node).call("DBSIZE") == 302
