"""What a released version wrote opens whole, and what the manual of 0.5.0 names is still there (tests/released)."""

import json
import pathlib
import shutil

import pytest

import resp
from conftest import skein_only
from support import graphs, harness, searches, standbys
from support.admin_tool import Factory, admin, at
from support.released_data import RELEASED, RELEASES, expected, held
from support.waits import await_that, poll_until

pytestmark = [skein_only, pytest.mark.core]


@pytest.fixture(params=RELEASES)
def released(request: pytest.FixtureRequest) -> pathlib.Path:
    return RELEASED / request.param


def opened(make_node, folder: pathlib.Path, name: str, **directives) -> harness.Node:
    """A node of its own copy of a released folder."""
    node = make_node(name, appendonly="yes", **directives)
    shutil.copytree(folder / name, node.folder, dirs_exist_ok=True)
    return node


def test_a_single_node_opens_whole(make_node, released):
    node = opened(make_node, released, "single", cluster_enabled="no", databases=16).start()
    want = expected(released / "single.tsv")
    assert len(want) > 50 and held(node, 16) == want
    # It is a data set like any other: written to, and there again.
    node.call("SET", "new", "1")
    node.kill()
    node.start()
    with node.client() as client:
        assert client.call("GET", "new") == b"1"
        assert client.call("DBSIZE") == 1 + sum(database == 0 and kind != "function" for database, kind, _ in want)


def test_a_replica_group_opens_whole_and_goes_on(make_node, released):
    want = expected(released / "cluster.tsv")
    assert len(want) > 50
    primary = opened(make_node, released, "primary", storage_shards=2).start()
    primary.await_state("ok")
    assert held(primary) == want
    assert primary.cluster_info()["cluster_slots_assigned"] == "16384"
    # Both remember each other, at addresses of then; a seed says where they live now.
    replica = opened(make_node, released, "replica", cluster_seeds="127.0.0.1:%d" % (primary.port + 10000)).start()
    assert primary.node_id() != replica.node_id()

    def follows() -> bool:
        info = replica.info("replication")
        return info["role"] == "slave" and info["master_link_status"] == "up"

    poll_until(follows, 30, lambda: replica.info("replication"))
    assert held(replica) == want
    with primary.client() as client:
        client.call("SET", "new", "1")
        assert client.call("WAIT", 1, 10000) == 1
    assert (0, "string", b"new") in held(replica)


def releases_with(folder: str) -> list[str]:
    return [name for name in RELEASES if (RELEASED / name / folder).is_dir()]


@pytest.mark.parametrize("release", releases_with("backup"))
def test_a_backup_is_restored_whole(make_cluster: Factory, release: str) -> None:
    nodes = make_cluster(2)
    admin("verify", RELEASED / release / "backup")
    admin("restore", RELEASED / release / "backup", at(nodes[0]))
    assert held(nodes[0]) | held(nodes[1]) == expected(RELEASED / release / "cluster.tsv")


@pytest.mark.parametrize("release", releases_with("archive"))
def test_an_archive_is_restored_to_a_time(make_cluster: Factory, release: str, tmp_path: pathlib.Path) -> None:
    nodes = make_cluster(2)
    archive = shutil.copytree(RELEASED / release / "archive", tmp_path / "archive")
    admin("restore", archive, at(nodes[0]), "--to-time", (RELEASED / release / "archive-time.txt").read_text().strip())
    assert held(nodes[0]) | held(nodes[1]) == expected(RELEASED / release / "archive.tsv")


@pytest.mark.parametrize("release", releases_with("shared-state"))
def test_shared_state_opens_whole_and_goes_on(make_node: Factory, release: str) -> None:
    def check(node: harness.Node) -> None:
        node.await_state("ok")
        assert node.call("CONFIG", "GET", "maxmemory-samples") == [b"maxmemory-samples", b"9"]
        with node.client() as client:
            assert client.call("AUTH", "app", "released") == b"OK" and client.call("EXISTS", "after") == 1
            assert str(client.pipeline([("SET", "after", 1)])[0]).startswith("NOPERM")

    node = opened(make_node, RELEASED / release, "shared-state", cluster_shared_state="yes",
                  cluster_secret="0123456789abcdef" * 2)
    check(node.start())
    await_that(lambda: node.call("ACL", "SETUSER", "new", "on") == b"OK", node.log_text)
    node.kill()
    check(node.start())
    assert b"new" in node.call("ACL", "USERS")


def with_features(make_node: Factory, release: str, name: str) -> harness.Node:
    """Starts the node of `features` or its standby, and checks what both of them hold."""
    node = opened(make_node, RELEASED / release, name, cluster_shared_state="yes", cluster_databases=16,
                  cluster_secret="0123456789abcdef" * 2, aof_retention_seconds=2000000000,
                  proxy_port=harness.free_port()).start()
    node.await_state("ok")
    assert graphs.restored(node) == 300
    with node.client() as client:
        assert client.call("DBSIZE") == 320
        documents = client.pipeline([("JSON.GET", "item:%d" % n) for n in range(1, 321)])
        assert list(map(json.loads, documents)) == [{"name": "hiking boots %d" % n, "n": n, "v": [n, 1]}
                                                    for n in range(1, 321)]
        assert client.call("FT.SEARCH", "items", "boots @n:[311 +inf]", "LIMIT", 0, 0) == [10]
        assert client.call("FT.SEARCH", "shop", "*=>[KNN 1 @v $q]", "NOCONTENT", "PARAMS", 2, "q",
                           searches.vector(77, 1), "DIALECT", 2) == [1, b"item:77"]
        assert b"whole" in client.call("CLUSTER", "DATABASE", "LIST")[0]
    with resp.Client(node.directives["proxy_port"]) as client:
        await_that(lambda: client.call("SELECT", 1), node.log_text)
        assert sorted(client.call("KEYS", "*")) == [b"a", b"b"]
        assert client.call("MGET", "a", "b") == [b"1", b"2"]
    return node


@pytest.mark.parametrize("release", releases_with("features"))
def test_a_cursor_continues_in_the_retained_log(make_node: Factory, release: str) -> None:
    node = with_features(make_node, release, "features")
    node.call("SET", "new", 1)
    printed = harness.run([harness.admin_binary(), "changes", at(node), "--once",
                           "--from", "@%s" % (RELEASED / release / "cursor")]).stdout
    lines = [json.loads(line) for line in printed.splitlines() if line.startswith("{")]
    assert not [line for line in lines if line["type"] == "resync"]
    assert sorted(op["key"] for line in lines for op in line.get("ops", [])) == [
        *("item:%d" % n for n in range(301, 321)), "new"]


@pytest.mark.parametrize("release", releases_with("standby"))
def test_a_standby_continues_without_a_copy(make_node: Factory, start_link: Factory, release: str) -> None:
    source, standby = (with_features(make_node, release, name) for name in ("features", "standby"))
    assert not standbys.writable(standby)
    source.call("SET", "new", 1)
    link = start_link(source, standby)
    await_that(lambda: standby.call("GET", "new") == b"1", link.output)
    assert link.copies() == 0


@pytest.mark.unsanitized  # The allocator fields of INFO need jemalloc.
def test_every_documented_name_still_works(make_node):
    def names(table: str) -> set[str]:
        listed, documented = (set((RELEASED / "06a7234" / name).read_text(encoding="ascii").split())
                              for name in (table, "documented.txt"))
        assert len(listed & documented) > 50
        return listed & documented

    node = make_node(cluster_bootstrap="yes", appendonly="yes", client_loops=2, storage_shards=2).start()
    with node.client() as client:
        offered = set()
        for row in client.call("COMMAND"):
            offered.add(row[0].decode())
            offered |= {subcommand[0].decode() for subcommand in row[9]}
        settings = client.call("CONFIG", "GET", "*")
        answered = {name.decode() for name in settings[::2]}
    assert names("commands.txt") - offered == set()
    assert names("directives.txt") - answered == set()
    assert names("info-fields.txt") - set(node.info()) - set(node.cluster_info()) == set()
