"""skein-admin import from Skein, through the change feed."""

import pytest

from benchmarks import mixed_data
from benchmarks.mixed_data import Writer, content
from conftest import skein_only
from support import clusters, migrations, random_writes, unsharded
from support.admin_tool import Factory
from support.imports import call_all, is_paused
from support.waits import await_that

pytestmark = skein_only


@pytest.mark.core
def test_an_unsharded_cluster_grows_under_writes(make_node: Factory, make_cluster: Factory,
                                                 start_import: Factory) -> None:
    source, target = unsharded.form(make_node)[0], make_cluster(2)
    mixed_data.fill(source.port, 600)
    with Writer([source.port], 600) as writer:
        tool = start_import(source, target[0])
        tool.await_line("In sync")
        writer.await_more()
        assert tool.cut_over()["method"] == "replication"
    assert is_paused(source) and writer.discrepancies(target[0].port) == 0 and content(target) == content([source])


def test_every_kind_of_write_is_followed(make_node: Factory, start_import: Factory) -> None:
    source, target = (make_node(cluster_enabled="no").start() for _ in range(2))
    call_all(source, "MSET flushed 1 moved 1 copied 1 renamed 1")
    tool = start_import(source, target)
    tool.await_line("In sync")
    call_all(source, "FLUSHALL", "MSET moved 1 copied 1 renamed 1")
    tool.await_line("In sync")
    await_that(lambda: target.call("DBSIZE") == 3)
    call_all(source, "CLIENT KILL TYPE replica", "MOVE moved 2", "COPY copied copy DB 3", "RENAME renamed name")
    writer = random_writes.Writer(source, without="FLUSH|SWAPDB")
    writer.write(3000)
    writer.close()
    tool.cut_over()
    assert tool.said().count("Copying") == 2
    source.call("CLIENT", "UNPAUSE")
    random_writes.assert_same(source, target, ignore="seen-time")


@pytest.mark.slow
def test_the_source_reshards_and_fails_over(make_node: Factory, make_cluster: Factory,
                                            start_import: Factory) -> None:
    nodes, target = make_cluster(3, storage_shards=2), make_node(cluster_enabled="no").start()
    replica = clusters.join(nodes, make_node(), nodes[0])
    clusters.await_voters(nodes)
    mixed_data.fill(nodes[0].port, 1000)
    tool = start_import(nodes[1], target)
    tool.await_line("In sync")
    with Writer([node.port for node in nodes], 1000, failovers=True) as writer:
        migrations.move(nodes[1], nodes[2], 6000, 9000)
        nodes[0].kill()
        await_that(lambda: replica.info("replication")["role"] == "master")
        writer.await_more()
    tool.cut_over()
    assert content([target]) == content(nodes[1:])
