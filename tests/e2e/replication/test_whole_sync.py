"""Clients of SYNC and PSYNC get a whole database as an ordinary one."""

import pathlib

import pytest

import launcher
import resp
from benchmarks.mixed_data import content
from conftest import skein_only
from support import databases, harness
from support.admin_tool import Factory
from support.redis_replicas import await_caught_up
from support.waits import await_that
from support.whole_tools import ACROSS_SLOTS, WHOLE, fill, make_whole, whole_content, write

pytestmark = skein_only


@pytest.mark.slow
@pytest.mark.parametrize("shards", [1, 3])
def test_redis_replicates_a_whole_database(make_cluster: Factory, tmp_path: pathlib.Path, shards: int) -> None:
    (node,) = make_cluster(1, storage_shards=shards)
    make_whole(node, 1)
    fill(node, 0)
    fill(node, WHOLE + 1)
    with launcher.Server("redis-server", tmp_path / "redis", replicaof=("127.0.0.1", node.port),
                         propagation_error_behavior="panic") as replica:
        await_caught_up(node, replica)
        for commands in (ACROSS_SLOTS, ("FLUSHDB", "MSET a 1 b 2"), ("FLUSHALL", "SET c 3")):
            write(node, WHOLE + 1, *commands)
            await_that(lambda: content([replica], 1) == whole_content([node], 1))
            assert content([replica]) == content([node])
    assert node.info("stats")["sync_full"] == "1"


def test_redis_loads_the_file_of_redis_cli(make_node: Factory, tmp_path: pathlib.Path) -> None:
    node, folder = databases.alone(make_node), tmp_path / "redis"
    make_whole(node, 1)
    fill(node, WHOLE + 1)
    folder.mkdir()
    harness.run(["redis-cli", "-p", node.port, "--rdb", folder / "dump.rdb"])
    with launcher.Server("redis-server", folder) as redis:
        assert content([redis], 1) == whole_content([node], 1)


def test_a_backup_without_a_capability_is_refused(make_node: Factory) -> None:
    """That tool would leave out the keys whose names hash to the slots of other nodes."""
    node = databases.alone(make_node)
    make_whole(node, 1)
    fill(node, WHOLE + 1)
    with node.client() as client:
        client.call("REPLCONF", "rdb-only", 1)
        with pytest.raises(resp.Error, match="needs skein-admin 0.5.0"):
            client.call("SYNC")
