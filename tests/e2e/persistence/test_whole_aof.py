"""The offline tools keep the keys of a whole database."""

import pytest

from benchmarks.mixed_data import content
from conftest import skein_only
from support import databases, harness
from support.admin_tool import Factory
from support.runbooks import AOF
from support.startup import check_both
from support.waits import await_that
from support.whole_tools import ACROSS_SLOTS, WHOLE, fill, make_whole, whole_content, write

pytestmark = skein_only


def filled(make_node: Factory) -> harness.Node:
    """Some keys are in a base, and some in the log that follows it."""
    node = databases.alone(make_node, appendonly="yes")
    make_whole(node, 1)
    fill(node, 0)
    fill(node, WHOLE + 1)
    node.call("BGREWRITEAOF")
    await_that(lambda: node.info("persistence")["aof_rewrite_in_progress"] == "0")
    write(node, WHOLE + 1, *ACROSS_SLOTS)
    return node


def test_reshard_moves_it_to_the_storage_shard_of_its_slot(make_node: Factory) -> None:
    node = filled(make_node)
    expected = content([node]), whole_content([node], 1)
    node.terminate()
    harness.run([AOF, "reshard", node.folder, "--to", 3])
    node.directives["storage_shards"] = 3
    node.start().await_state("ok")
    assert (content([node]), whole_content([node], 1)) == expected


@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_a_standalone_node_refuses_the_aof_and_loads_its_export(make_node: Factory, appendonly: str) -> None:
    node = filled(make_node)
    expected = content([node]), whole_content([node], 1)
    node.terminate()
    harness.run([AOF, "reshard", node.folder, "--to", 1])
    node.directives.update(cluster_enabled="no", cluster_bootstrap="no", storage_shards=1)
    check_both(node.command()[1:], node.folder, "whole database", "skein-aof export", "empty directory")

    standalone = make_node(cluster_enabled="no", appendonly=appendonly)
    harness.run([AOF, "export", node.folder, "--rdb", standalone.folder / "dump.rdb"])
    standalone.start()
    assert (content([standalone]), content([standalone], 1)) == expected
