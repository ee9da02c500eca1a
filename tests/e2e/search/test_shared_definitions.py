"""In a sharded cluster, the definitions of search indexes are part of the shared state."""

import concurrent.futures
import os
import pathlib
import shutil

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, migrations, proxies, unsharded
from support.admin_tool import Factory, admin, at
from support.followers import restore, standalone
from support.logins import SECRET
from support.retention import moment
from support.searches import error, keys, run
from support.shared_indexes import await_figures, await_names, create, form, names
from support.shared_state import SHARED, await_status
from support.waits import await_that

pytestmark = skein_only
PREVIOUS = os.environ.get("SKEIN_PREVIOUS_NODE", "")
COUNT = "number_of_indexes"


def lists_search(node: harness.Node) -> bool:
    return any(b"search" in module for module in node.call("MODULE", "LIST"))


def define(primaries: list[harness.Node], name: str) -> None:
    """Creates an index with an alias, and a document in the first and the last shard."""
    create(primaries[0], name)
    primaries[-1].call("FT.ALIASADD", name + "-alias", name)
    primaries[0].call("HSET", name + ":{b}", "color", "red")
    primaries[-1].call("HSET", name + ":{a}", "color", "red")


def check(nodes: list[harness.Node], *wanted: str) -> None:
    await_names(nodes, *wanted)
    for name in wanted:
        found = await_that(lambda: keys(nodes[-1], name + "-alias", "@color:{red}"))
        assert found == [name.encode() + b":{a}", name.encode() + b":{b}"]


@pytest.mark.core
def test_any_node_changes_them_with_the_replies_of_one_server(make_node: Factory) -> None:
    nodes, alone = form(make_node, "PP0"), standalone(make_node)
    for turn, command in enumerate((
            "FT.CREATE a SCHEMA f TAG", "FT.CREATE a SCHEMA f TAG", "FT.CREATE b SCHEMA f TEXT",
            "FT.CREATE c SCHEMA f WRONG", "FT.ALIASADD x b", "FT.ALIASADD x b", "FT.ALIASADD a b", "FT.ALIASADD y c",
            "FT.CREATE x SCHEMA f TAG", "FT.ALIASUPDATE x a", "FT.ALTER x SCHEMA ADD n NUMERIC",
            "FT.ALTER a SCHEMA ADD n NUMERIC", "FT.ALIASADD y b", "FT.ALIASDEL x", "FT.ALIASDEL x", "FT.DROPINDEX y",
            "FT.DROPINDEX y")):
        with nodes[turn % 3].client(60) as client, alone.client() as control:
            assert repr(client.pipeline([command.split()])) == repr(control.pipeline([command.split()])), command
        assert [node.call("FT._DUMP") for node in nodes] == [alone.call("FT._DUMP")] * 3, command
    await_figures(nodes, COUNT, 1, 1, 1)

    def race(node: harness.Node) -> object:
        with node.client(60) as client:
            return client.pipeline([("FT.CREATE", "raced", "SCHEMA", "f%d" % node.port, "TAG")])[0]

    with concurrent.futures.ThreadPoolExecutor() as pool:
        assert sorted(map(str, pool.map(race, nodes))) == ["Index already exists"] * 2 + [str(b"OK")]


def test_a_change_needs_permission_for_the_keys(make_node: Factory) -> None:
    node, = form(make_node, "P")
    define([node], "secret")
    run(node, "ACL SETUSER app on >password ~own:* +@all")
    with node.client() as client:
        client.call("AUTH", "app", "password")
        create(client, "own")
        assert run(client, "FT.ALIASADD mine own") == b"OK"
        for command in ("FT.CREATE all SCHEMA f TAG", "FT.ALTER secret SCHEMA ADD f TAG", "FT.DROPINDEX secret-alias",
                        "FT.ALIASUPDATE mine secret", "FT.ALIASUPDATE secret-alias own", "FT.ALIASDEL secret-alias"):
            assert error(client, command).startswith("NOPERM"), command


@pytest.mark.slow
def test_they_reach_nodes_that_are_down_or_new(make_node: Factory) -> None:
    first, down, last = nodes = form(make_node, "PPP", appendonly="yes")
    for command in ("FT.CREATE gone SCHEMA f TAG", "FT.CREATE y SCHEMA f TAG", "FT.CREATE z SCHEMA f TAG",
                    "FT.ALIASADD a z", "FT.ALIASADD moved z"):
        run(first, command)
    down.call("HSET", "{c}", "n", 1)
    await_figures([down], "documents", 3)
    down.terminate()
    for command in ("FT.DROPINDEX gone", "FT.ALIASDEL a", "FT.CREATE a SCHEMA n NUMERIC", "FT.ALIASADD gone a",
                    "FT.DROPINDEX y", "FT.CREATE y SCHEMA n TEXT", "FT.ALIASUPDATE moved y"):
        run(last, command)
    down.start()
    newcomer = clusters.join(nodes, make_node(**SHARED))
    await_names(nodes, "a", "y", "z")
    await_figures(nodes, COUNT, 3, 3, 3, 0)
    assert keys(newcomer, "gone", "@n:[1 1]") == keys(newcomer, "moved", "@n:1") == [b"{c}"]
    clusters.replicate(newcomer, down)
    await_figures([down, newcomer], "documents", 3, 3)
    assert "cannot be used" not in down.log_text()
    dump = first.call("FT._DUMP")
    for node in nodes:
        node.kill()
    await_names([node.start() for node in nodes], "a", "y", "z")
    assert down.call("FT._DUMP") == dump


@pytest.mark.slow
def test_a_primary_that_restarted_empty_takes_them_without_its_replica(make_node: Factory) -> None:
    primary, other, replica = nodes = form(make_node, "PP0", write_commit="memory", storage_shards=1)
    replica.kill()
    primary.kill()
    primary.start()
    replica.start()
    clusters.await_whole(nodes)
    await_that(lambda: primary.call("HSET", "i:{b}", "color", "red"))
    replica.kill()
    create(other, "i")
    await_figures([primary], "documents", 1)


@pytest.mark.slow
def test_the_steps_of_the_refusal_enable_search(make_cluster: Factory) -> None:
    nodes = make_cluster(2)
    assert "give all nodes the same cluster-secret" in error(nodes[0], "FT.CREATE i SCHEMA f TAG")
    for node in nodes:
        node.terminate()
    for node in nodes:
        # --save needs a configuration file.
        file = node.folder / "skein.conf"
        file.write_text("cluster-secret %s\n" % SECRET)
        binary, *options = node.command()
        node.command = lambda words=(binary, str(file), *options): list(words)
    clusters.await_whole([node.start() for node in nodes])
    refusal = error(nodes[0], "FT._LIST")
    assert "cluster-secret" not in refusal and not lists_search(nodes[0])
    admin(*refusal.partition("run skein-admin ")[2].replace("HOST:PORT", at(nodes[0])).split())
    await_names(nodes)
    define(nodes, "i")
    check(nodes, "i")
    assert lists_search(nodes[0])


@pytest.mark.upgrade
@pytest.mark.skipif(not PREVIOUS, reason="needs SKEIN_PREVIOUS_NODE; run ops/test --only upgrade")
def test_indexes_survive_an_upgrade_and_a_rollback(make_node: Factory) -> None:
    nodes = clusters.form([make_node(binary=PREVIOUS, appendonly="yes", cluster_node_timeout=15000, **SHARED)
                           for _ in range(3)], "PPS")
    await_status(nodes, state="active")
    await_names(nodes)
    define(nodes[:2], "i")
    for binary in (harness.BINARY, PREVIOUS):
        for node in nodes:
            assert node.terminate() == 0
            node.binary = binary
            node.start()
            clusters.await_whole(nodes)
            check(nodes, "i")


@pytest.mark.slow
def test_a_new_cluster_adopts_those_in_the_files_of_its_primaries(make_node: Factory) -> None:
    nodes = [make_node(**SHARED) for _ in range(3)]
    for node, name in zip(nodes, "bc"):
        alone = standalone(make_node)
        create(alone, name)
        alone.call("FT.ALIASADD", name + "-alias", name)
        alone.call("SAVE")
        node.folder.mkdir(exist_ok=True)
        shutil.copy(alone.folder / "dump.rdb", node.folder)
    await_names(clusters.form(nodes), "b", "c")
    await_figures(nodes, COUNT, 2, 2, 2)
    assert keys(nodes[2], "b-alias", "*") == keys(nodes[2], "c-alias", "*") == []


@pytest.mark.slow
def test_they_survive_turning_sharing_off_and_on(make_node: Factory) -> None:
    nodes = form(make_node, "PP")
    define(nodes, "i")
    await_figures(nodes, COUNT, 1, 1)
    for value, state in ("no", "off"), ("yes", "active"):
        admin("config", at(nodes[0]), "set", "cluster-shared-state", value)
        await_status(nodes, state=state)
    check(nodes, "i")


@pytest.mark.slow
def test_an_unsharded_cluster_keeps_them_in_its_log_until_it_is_sharded(make_node: Factory) -> None:
    primary, *others = nodes = unsharded.form(make_node, appendonly="yes", **SHARED)
    await_status(nodes, state="active")
    define([primary], "dropped")
    assert unsharded.replies(primary, "MULTI", "FLUSHALL", "EXEC")[-1] == [b"OK"]
    define([primary], "i")
    for node in *others, primary:
        node.terminate()
    (primary.folder / "nodes.conf").unlink()
    check([make_node(primary.folder.name, appendonly="yes", cluster_bootstrap="yes", **SHARED).start()], "i")


@pytest.mark.core
def test_only_a_flush_of_the_whole_cluster_drops_them(make_node: Factory) -> None:
    nodes = proxies.form(make_node, **SHARED)
    await_names(nodes)
    for flush in "FLUSHALL", "FLUSHDB":
        define(nodes, "i")
        nodes[0].call(flush)
        assert keys(nodes[0], "i-alias", "*") == [b"i:{a}"]
        with proxies.connect(nodes[1]) as client:
            assert client.pipeline([("SELECT", 1), ("FLUSHDB",), ("SELECT", 0)]) == [b"OK"] * 3
            assert "syntax" in error(client, flush, "WRONG")
            assert client.pipeline([("FT._LIST",), (flush,), ("FT._LIST",), ("DBSIZE",)]) == [[b"i"], b"OK", [], 0]
        await_figures(nodes, COUNT, 0, 0, 0)


@pytest.mark.slow
def test_a_flush_of_the_only_shard_drops_them(make_node: Factory) -> None:
    primary, replica, spare = form(make_node, "P0S", write_commit="memory")
    define([primary], "i")
    spare.call("FLUSHALL")
    assert unsharded.replies(primary, "MULTI", "FLUSHALL", "EXEC")[-1] == [b"OK"]
    primary.call("EVAL", "return redis.call('FLUSHDB')", 0)
    assert keys(primary, "i", "*") == []
    primary.call("SET", "key", 1)
    replica.freeze()
    with primary.client(60) as client:
        assert client.pipeline([("FLUSHALL",), ("WAIT", 1, 100), ("FT._LIST",)]) == [b"OK", 0, []]
        define([primary], "i")
        spare.kill()
        with pytest.raises(resp.Error, match="^INDOUBT The keys have been deleted"):
            client.call("FLUSHALL")
        assert client.call("DBSIZE") == 0


@pytest.mark.slow
def test_restore_and_import_bring_them(make_node: Factory, tmp_path: pathlib.Path) -> None:
    source, target, backup = form(make_node, "PP", appendonly="yes"), form(make_node, "PPP"), tmp_path / "backup"
    define(source, "i")
    await_figures(source, COUNT, 1, 1)
    admin("backup", at(source[0]), backup)
    create(target[0], "i-alias")
    assert "the target has search indexes" in admin("restore", backup, at(target[0]), code=2)
    admin("restore", backup, at(target[0]), "--replace")
    check(target, "i")
    define(target, "own")
    admin("restore", backup, at(target[0]), "--merge")
    check(target, "i", "own")
    define(source, "later")
    said = admin("import", at(source[0]), at(target[0]), "--replace", "--cutover", "--cutover-timeout", 20000)
    assert "other clients have written" not in said
    check(target, "i", "later")


@pytest.mark.slow
@pytest.mark.parametrize("denied", ["ft.dropindex", "ft._dump"])
def test_a_restore_that_cannot_drop_them_deletes_no_key(make_node: Factory, tmp_path: pathlib.Path,
                                                        denied: str) -> None:
    nodes, backup = form(make_node, "PP", appendonly="yes"), tmp_path / "backup"
    admin("backup", at(nodes[0]), backup)
    create(nodes[0], "i")
    nodes[0].call("SET", "b", "kept")
    for node in nodes:
        node.call("ACL", "SETUSER", "default", f"-{denied}")
    assert "--skip-indexes" in admin("restore", backup, at(nodes[0]), "--replace", code=1)
    assert nodes[0].call("DBSIZE") == 1
    admin("restore", backup, at(nodes[0]), "--replace", "--skip-indexes")
    assert nodes[0].call("DBSIZE") == 0 and names(nodes[0]) == {"i"}


@pytest.mark.slow
def test_a_restore_to_a_time_has_those_of_that_time(make_node: Factory, follow: Factory,
                                                    tmp_path: pathlib.Path) -> None:
    nodes, archive = proxies.form(make_node, appendonly="yes", **SHARED), tmp_path / "archive"
    await_names(nodes)
    define(nodes, "based")
    follower = follow(nodes[0], archive)
    migrations.move(nodes[0], nodes[1], 0, 10)
    define(nodes, "logged")
    before_flush = moment()
    with proxies.connect(nodes[0]) as client:
        client.call("FLUSHALL")
    define(nodes, "last")
    follower.await_archived(moment())
    follower.stop()
    for when, wanted in (before_flush, ("based", "logged")), ("latest", ("last",)):
        restore(archive, when, nodes[0])
        check(nodes, *wanted)


@pytest.mark.slow
def test_descriptors_are_set_aside_for_the_links_of_queries(make_node: Factory) -> None:
    node, _ = form(make_node, "PP", client_loops=2)

    def needed() -> int:
        node.call("CONFIG", "SET", "maxclients", 100)
        return int(node.info("clients")["descriptors_needed"])

    before = needed()
    create(node, "i")
    assert names(node) == {"i"} and needed() == before + 2 * 3
