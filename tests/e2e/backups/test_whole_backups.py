"""Whole databases in backups and archives."""

import pathlib

import pytest

from benchmarks.mixed_data import content
from conftest import skein_only
from support import clusters, databases, migrations
from support.admin_tool import Factory, admin, admin_json, at
from support.backups import filled
from support.followers import restore, standalone
from support.retention import moment
from support.whole_tools import ACROSS_SLOTS, WHOLE, fill, listed, make_whole, slot_of, whole_content, write

pytestmark = [skein_only, pytest.mark.slow]


@pytest.fixture
def backup(make_node: Factory, tmp_path: pathlib.Path) -> pathlib.Path:
    """A backup in which database 1 is whole with the keys a and b, and database 3 is whole and empty."""
    node = databases.alone(make_node)
    make_whole(node, 1, 3)
    write(node, WHOLE + 1, "MSET a 1 b 2")
    admin("backup", at(node), tmp_path / "backup")
    return tmp_path / "backup"


def test_a_backup_keeps_the_keys_and_the_choice(make_cluster: Factory, make_node: Factory,
                                                tmp_path: pathlib.Path) -> None:
    old, folder = filled(make_cluster, 2, keys=300, storage_shards=2), tmp_path / "backup"
    make_whole(old[0], 1, 3)
    fill(old[1], WHOLE + 1)
    write(old[1], WHOLE + 1, "SET b " + "x" * 5_000_000)
    old[0].call("ACL", "SETUSER", "saver", "on", ">pw", "~*", "+@all", "-cluster|database")
    old[1].call("ACL", "SETUSER", "saver", "on", ">pw", "~*", "+@all", "-cluster|database")
    admin("backup", at(old[0]), folder, "--user", "saver", password="pw")
    cache, queue = content(old), whole_content(old, 1)
    report = admin_json("verify", folder)
    assert (report["keys"], report["whole_databases"]) == (len(cache) + len(queue), [1, 3])

    new = make_cluster(3)
    assert "Would make database 3 whole" in admin("restore", folder, at(new[0]), "--dry-run")
    assert listed(new[0]) == []
    admin("restore", folder, at(new[0]))
    assert (listed(new[0]), content(new), whole_content(new, 1)) == ([1, 3], cache, queue)
    single = standalone(make_node)
    admin("restore", folder, at(single))
    assert (content([single]), content([single], 1)) == (cache, queue)


def test_selections_and_files_without_a_manifest(make_cluster: Factory, backup: pathlib.Path) -> None:
    nodes = make_cluster(2)
    assert "no key is selected" in admin("restore", backup, at(nodes[0]), "--db", WHOLE + 1, code=2)
    admin("restore", backup, at(nodes[0]), "--match", "a")
    assert listed(nodes[0]) == [1] and set(whole_content(nodes, 1)) == {b"a"}
    admin("restore", *backup.glob("*.rdb"), at(nodes[0]), "--db", "1:2", "--merge")
    assert listed(nodes[0]) == [1, 2] and set(whole_content(nodes, 2)) == {b"a", b"b"}


def test_a_refused_restore_changes_nothing(make_node: Factory, backup: pathlib.Path) -> None:
    small = databases.alone(make_node, databases=2)
    small.call("SET", "kept", 1)
    assert "set databases to at least 4" in admin("restore", backup, at(small), "--replace", code=2)
    assert listed(small) == [] and databases.sizes(small) == {0: 1}

    primary, replica = clusters.form([make_node(cluster_databases=4) for _ in range(2)], "P0")
    write(primary, 3, "SET kept 1")
    assert "database 3 of the target is sharded" in admin("restore", backup, at(primary), "--merge", code=2)
    replica.kill()
    assert "every node must agree" in admin("restore", backup, at(primary), "--replace", code=2)
    assert listed(primary) == [] and databases.sizes(primary) == {3: 1}


def test_replace_changes_a_database_that_had_keys(make_node: Factory, backup: pathlib.Path) -> None:
    primary, replica = clusters.form([make_node(cluster_databases=2) for _ in range(2)], "P0")
    fill(primary, 1)
    admin("restore", backup, at(primary), "--replace")
    assert listed(replica) == [1, 3] and set(whole_content([primary], 1)) == {b"a", b"b"}


@pytest.mark.parametrize("number", [0, 1])
def test_an_ordinary_database_is_restored_into_a_whole_one(make_node: Factory, make_cluster: Factory,
                                                           tmp_path: pathlib.Path, number: int) -> None:
    source, nodes, folder = standalone(make_node), make_cluster(2), tmp_path / "backup"
    fill(source, number)
    admin("backup", at(source), folder)
    assert (folder / "MANIFEST").read_text().startswith("skein-backup 1\n")
    make_whole(nodes[0], number)
    by_id = "%d:%d" % (number, WHOLE + number)
    assert "has no database" in admin("restore", folder, at(nodes[0]), "--db", by_id, code=2)
    write(nodes[number], WHOLE + number, "SET replaced 1")
    admin("restore", folder, at(nodes[0]), "--replace")
    assert whole_content(nodes, number) == content([source], number)


def test_a_sharded_database_is_converted_through_a_backup(make_cluster: Factory, tmp_path: pathlib.Path) -> None:
    nodes, folder = filled(make_cluster, 2, keys=300), tmp_path / "backup"
    admin("backup", at(nodes[0]), folder)
    make_whole(nodes[0], 1)
    admin("restore", folder, at(nodes[0]), "--db", "0:1", "--merge")
    assert whole_content(nodes, 1) == content(nodes) != {}


def test_an_archive_follows_a_whole_database_to_another_shard(make_cluster: Factory, make_node: Factory,
                                                              follow: Factory, tmp_path: pathlib.Path) -> None:
    nodes, place = make_cluster(2, storage_shards=2, cluster_databases=4), tmp_path / "archive"
    make_whole(nodes[0], 1)
    fill(nodes[1], WHOLE + 1)
    write(nodes[0], 3, "SET b sharded")
    follower = follow(nodes[0], place)
    # The large value makes the replay use several bins.
    write(nodes[1], WHOLE + 1, *ACROSS_SLOTS, "SET large " + "x" * 20_000_000, "COPY large twin", "DEL large")
    early, early_queue = moment(), whole_content(nodes, 1)
    write(nodes[0], 3, "DEL b")
    make_whole(nodes[0], 3)
    migrations.move(nodes[1], nodes[0], slot_of(1), slot_of(1))
    write(nodes[0], WHOLE + 1, "DEL twin", "RENAME queue moved")
    late, late_queue = moment(), content([nodes[0]], WHOLE + 1)
    write(nodes[0], WHOLE + 1, "FLUSHDB")
    follower.await_archived(moment())
    follower.stop()
    assert "FLUSHDB 1" in [flush["command"] for flush in admin_json("backups", place)["changes"][0]["flushes"]]

    new = make_cluster(3, cluster_databases=4)
    restore(place, early, new[0])
    assert listed(new[0]) == [1] and whole_content(new, 1) == early_queue and set(content(new, 3)) == {b"b"}
    restore(place, late, new[0])
    assert listed(new[0]) == [1, 3] and whole_content(new, 1) == late_queue
    single = standalone(make_node)
    restore(place, late, single, "--db", "1:0")
    assert content([single]) == late_queue
