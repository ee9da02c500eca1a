"""Only one skein-admin import or restore writes to a target at a time."""

import pytest

from benchmarks.mixed_data import content
from conftest import skein_only
from support import clusters, harness
from support.admin_tool import Factory, admin, at
from support.backups import finish, start_admin
from support.import_sources import Import, single
from support.imports import call_all, empty_target
from support.waits import await_that, poll_until

pytestmark = skein_only


def source_of(make_node: Factory, key: str) -> harness.Node:
    source = single(make_node)
    call_all(source, "SET %s 1" % key, "SAVE")
    return source


def assert_refused(command: str, pid: int, *words: object) -> None:
    said = admin(*words, code=2)
    assert "skein-admin:%s:" % command in said and ":pid-%d:" % pid in said, said


@pytest.mark.extras
def test_an_import_excludes_others(make_node: Factory, make_cluster: Factory, start_import: Factory) -> None:
    source, other, target = source_of(make_node, "first"), source_of(make_node, "second"), make_cluster(2)
    tool = start_import(source, target[0])
    tool.await_line("In sync")
    with tool.suspended():  # so that it cannot repair what another has written
        for words in (["import", at(other), "--cutover"], ["import", at(other), "--dry-run"],
                      ["restore", other.folder / "dump.rdb"], ["restore", other.folder / "dump.rdb", "--dry-run"]):
            assert_refused("import", tool.process.pid, *words, at(target[1]), "--replace")
        assert content(target) == content([source]) and other.info("stats")["sync_full"] == "0"
    tool.cut_over()
    admin("restore", other.folder / "dump.rdb", at(target[1]), "--replace")
    assert content(target) == content([other])


@pytest.mark.extras
def test_a_restore_excludes_others_until_it_is_killed(make_node: Factory) -> None:
    source, target = source_of(make_node, "k"), empty_target(make_node)
    restore = ["restore", source.folder / "dump.rdb", at(target), "--replace"]
    target.call("CLIENT", "PAUSE", 100000, "WRITE")
    with start_admin(*restore) as tool:
        try:
            await_that(lambda: b" flags=b" in target.call("CLIENT", "LIST"))
            assert_refused("restore", tool.pid, *restore, "--dry-run")
            assert_refused("restore", tool.pid, *restore)
            assert_refused("restore", tool.pid, "import", at(source), at(target), "--cutover")
        finally:
            tool.kill()
    admin(*restore, "--dry-run")  # although the killed tool's write was still blocked
    again = start_admin(*restore)
    target.call("CLIENT", "UNPAUSE")
    finish(again)
    assert content([target]) == content([source])


@pytest.mark.extras
def test_one_of_several_that_start_together_runs(make_node: Factory, make_cluster: Factory,
                                                 start_import: Factory) -> None:
    sources, target = [source_of(make_node, "key%d" % n) for n in range(3)], make_cluster(3)
    tools: list[Import] = [start_import(source, node, "--replace") for source, node in zip(sources, target)]
    poll_until(lambda: sum(tool.process.poll() == 2 for tool in tools) >= 2, 30)
    (winner,) = [tool for tool in tools if tool.process.poll() is None]
    winner.await_line("In sync")
    winner.cut_over()
    assert content(target) == content([sources[tools.index(winner)]])
    assert sum(int(source.info("stats")["sync_full"]) for source in sources) == 1


@pytest.mark.extras
def test_the_lock_follows_a_failover(make_node: Factory, make_cluster: Factory, start_import: Factory) -> None:
    source, other, nodes = source_of(make_node, "first"), source_of(make_node, "second"), make_cluster(1)
    primary = nodes[0]
    replica = clusters.join(nodes, make_node(), primary)
    tool = start_import(source, primary)
    tool.await_line("In sync")
    primary.kill()
    replica.call("CLUSTER", "FAILOVER", "TAKEOVER")
    source.call("SET", "after", 1)
    await_that(lambda: replica.call("EXISTS", "after"))
    assert_refused("import", tool.process.pid, "import", at(other), at(replica), "--replace", "--cutover")
    tool.cut_over()
    assert content([replica]) == content([source])


@pytest.mark.extras
def test_an_import_that_has_lost_the_lock_stops(make_node: Factory, start_import: Factory) -> None:
    source, other, target = source_of(make_node, "first"), source_of(make_node, "second"), empty_target(make_node)
    first = start_import(source, target)
    first.await_line("In sync")
    with first.suspended():
        name = admin("import", at(other), at(target), "--dry-run", code=2).partition("CLIENT KILL NAME ")[2].split()[0]
        assert target.call("CLIENT", "KILL", "NAME", name) > 0
        source.call("SET", "late", 1)
        second = start_import(other, target, "--replace")
        second.await_line("In sync")
    assert ":pid-%d:" % second.process.pid in first.finish(2)["error"]
    second.cut_over()
    assert content([target]) == content([other])


@pytest.mark.parametrize("denied", ["client|list", "client|setname"])
@pytest.mark.extras
def test_a_user_who_cannot_lock_is_warned(make_node: Factory, make_cluster: Factory, start_import: Factory,
                                          denied: str) -> None:
    source, target = source_of(make_node, "k"), make_cluster(2)
    for node in target:
        node.call("ACL", "SETUSER", "limited", "on", ">secret", "~*", "+@all", "-" + denied)
    tool = start_import(source, target[0], "--user", "limited", "--pass", "secret")
    tool.await_line("In sync")
    assert tool.said().count(denied) == 1, tool.said()
    if denied == "client|list":
        assert_refused("import", tool.process.pid, "restore", source.folder / "dump.rdb", at(target[0]), "--merge")
    tool.cut_over()
    assert content(target) == content([source])
