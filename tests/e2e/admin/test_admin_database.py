"""skein-admin database, and whole databases in skein-aof."""

import json
import subprocess

import pytest

from conftest import skein_only
from support import clusters, databases, harness, runbooks
from support.admin_tool import Factory, admin, admin_json, at
from support.migrations import as_fields
from support.replicas import caught_up
from support.retention import rewrite
from support.whole_tools import WHOLE, listed, make_whole, slot_of, write

pytestmark = skein_only


def test_a_database_is_made_whole_and_sharded_again(make_node: Factory) -> None:
    first, second, replica = nodes = clusters.form([make_node() for _ in range(3)], "PP1")
    assert "Would make database 1 whole" in admin("database", at(first), 1, "whole", "--dry-run")
    assert "No database is whole" in admin("database", at(first))
    assert admin_json("database", at(replica), 1, "whole")["changed"]
    for node in nodes:
        (entry,) = map(as_fields, node.call("CLUSTER", "DATABASE", "LIST"))
        assert (entry["placement"], entry["state"]) == ("whole", "ready")
    write(second, WHOLE + 1, "MSET a 1 b 2")
    assert not admin_json("database", at(first), 1, "whole")["changed"]
    assert admin_json("database", at(first))["databases"] == [
        {"database": 1, "slot": 10125, "primary": at(second), "keys": 2}]
    assert "it has 2 keys" in admin("database", at(first), 1, "sharded", code=2)
    caught_up(second, replica)
    write(second, WHOLE + 1, "FLUSHDB")
    assert "Database 1 is sharded" in admin("database", at(first), 1, "sharded")
    assert [listed(node) for node in nodes] == [[]] * 3


def test_a_mistake_begins_no_change(make_cluster: Factory) -> None:
    first, second = make_cluster(2)
    second.call("SET", "a", 1)
    assert "it has 1 key" in admin("database", at(first), 0, "whole", code=2)
    assert "set databases to at least 17" in admin("database", at(first), 16, "whole", code=2)
    assert "not a database number" in admin("database", at(first), WHOLE + 1, "whole", code=2)
    for words in ([1], [1, "hole"]):
        assert "whole or sharded" in admin("database", at(first), *words, code=2)
    second.kill()
    assert "every node must agree" in admin("database", at(first), 1, "whole", code=2)
    assert first.call("CLUSTER", "DATABASE", "LIST") == []


def test_a_standalone_server_is_refused(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no").start()
    assert "not in a sharded cluster" in admin("database", at(node), 1, "whole", code=2)


@pytest.mark.parametrize("rewritten", [False, True], ids=["records", "base"])
def test_skein_aof_shows_the_number_and_the_slot(make_node: Factory, rewritten: bool) -> None:
    node = databases.alone(make_node, appendonly="yes", appendfsync="always")
    make_whole(node, 1)
    write(node, WHOLE + 1, "SET a 1", "COPY a b")
    if rewritten:
        rewrite(node)
    node.kill()

    def dump(slot: int, *options: str) -> str:
        return subprocess.check_output([runbooks.AOF, "dump", node.folder, "--slot", str(slot), *options], text=True)

    changes = [json.loads(line) for line in dump(slot_of(1), "--json").splitlines()]
    assert [(change["db"], change["slot"]) for change in changes] == [(1, 10125)] * 2
    assert dump(slot_of(1)).count("db 1  slot 10125") == 2
    assert str(WHOLE + 1) not in dump(slot_of(1), "--format", "resp")
    assert dump(harness.key_slot("a")) == ""
