"""With shared state, a change in a node's own configuration takes effect when the node restarts."""

import pathlib
from typing import Any, Callable

import pytest

import resp
from conftest import skein_only
from support import clusters, doctor, harness
from support.logins import accepts, log_in_as
from support.replicas import linked
from support.shared_state import SHARED, await_status, edit_and_restart, setting, status, use_file
from support.waits import await_that

pytestmark = skein_only
Factory = Callable[..., Any]
Nodes = list[harness.Node]


@pytest.fixture
def make_configured(make_node: Factory) -> Factory:
    """Each node has a configuration file with this text."""
    def make(text: str, roles: str = "PPP", password: str = "", **directives: Any) -> Nodes:
        nodes = [use_file(make_node(**SHARED, **directives), text) for _ in roles]
        for node in nodes if password else ():
            log_in_as(node, "default", password)
        clusters.form(nodes, roles)
        await_status(nodes, state="active", voters=len(nodes))
        return nodes

    return make


def await_only(nodes: Nodes, user: str, valid: str, *invalid: str) -> None:
    await_that(lambda: all(accepts(node, user, valid) for node in nodes))
    assert not any(accepts(node, user, password) for node in nodes for password in invalid)


def await_conflict(node: harness.Node, text: str) -> None:
    await_that(lambda: text in status(node)["last_error"], lambda: status(node))


def await_decision(node: harness.Node) -> None:
    """A node proposes its own changes before those of clients, which then tell that the round is over."""
    await_status([node], waiting_for="")
    await_that(lambda: node.call("CLUSTER", "SHARED-STATE", "DUMP"))


@pytest.mark.core
def test_a_rolling_restart_changes_the_password(make_configured: Factory) -> None:
    conf = "requirepass {0}\nmasterauth {0}\n".format
    nodes = make_configured(conf("old"), "P00", password="old", appendonly="yes", cluster_node_timeout=60000)
    for node in nodes:
        log_in_as(node, "default", "new")
    for node in nodes[::-1]:
        edit_and_restart(node, conf("new"))
        await_only(nodes, "default", "new", "old")
        await_that(lambda: sum(node.info()["role"] == "slave" and linked(node) for node in nodes) == 2)
    await_status(nodes, last_error="")


def test_a_node_without_a_majority_uses_its_new_password_and_proposes_it_later(make_configured: Factory) -> None:
    first, *others = nodes = make_configured("user app on >old\n")
    for node in others:
        node.kill()
    for _ in range(2):
        edit_and_restart(first, "user app on >new\n")
        assert accepts(first, "app", "new") and not accepts(first, "app", "old")
        first.call("CONFIG", "REWRITE")
    for node in others:
        node.start()
    await_only(nodes, "app", "new", "old")


def test_an_acl_file_adds_changes_and_removes_users(make_configured: Factory, tmp_path: pathlib.Path) -> None:
    file = tmp_path / "users.acl"
    file.write_text("user changed on >old +get\nuser removed on >one\nuser rotated on >old\n")
    first, second = nodes = make_configured("", "PP", aclfile=file)
    first.call("ACL", "SETUSER", "by-command", "on", ">one")
    first.call("ACL", "SETUSER", "changed", "+set")
    first.call("ACL", "SETUSER", "rotated", "resetpass", ">new")
    file.write_text("user changed on >new +get\nuser added on >one\nuser rotated on >old\n")
    second.call("CONFIG", "REWRITE")  # This does not load the ACL file.
    edit_and_restart(second, "")
    await_only(nodes, "changed", "new", "old")
    await_only(nodes, "rotated", "new", "old")
    assert first.call("ACL", "USERS") == [b"added", b"by-command", b"changed", b"default", b"rotated"]
    assert b"+set" in first.call("ACL", "LIST")[2]

    file.write_text(file.read_text() + "user removed on >two\n")
    edit_and_restart(second, "")
    await_only(nodes, "removed", "two", "one")


@pytest.mark.core
@pytest.mark.parametrize("before", ["user app on >old\n", ""], ids=["changed", "added"])
def test_a_deleted_user_does_not_return(make_configured: Factory, before: str) -> None:
    first, second, stale = nodes = make_configured(before)
    stale.terminate()
    first.call("ACL", "SETUSER", "app", "on", ">old")
    first.call("ACL", "DELUSER", "app")
    edit_and_restart(stale, "user app on >new\n")
    await_conflict(stale, "user/app is not in force: the cluster may have deleted that user")
    assert [node.call("ACL", "USERS") for node in nodes] == [[b"default"]] * 3


@pytest.mark.parametrize("remedy", ["apply", "keep"])
def test_a_conflict_is_reported_until_it_is_resolved(make_configured: Factory, remedy: str) -> None:
    first, second = nodes = make_configured("user app on >old\n", "PP")
    first.call("ACL", "SETUSER", "app", "resetpass", ">by-command")
    for _ in range(2):
        edit_and_restart(second, "user app on >in-file\n")
        await_conflict(second, "it has been changed in the cluster too")
        await_only(nodes, "app", "by-command", "old", "in-file")
    assert b"run CONFIG REWRITE" in doctor.await_findings(first, "shared-state", saying="user/app")[0][b"fix"]
    if remedy == "apply":
        first.call("ACL", "SETUSER", "app", "resetpass", ">in-file")
    else:
        second.call("CONFIG", "REWRITE")
    await_status(nodes, last_error="")
    edit_and_restart(second, "user app on >next\n")
    await_only(nodes, "app", "next", "by-command", "in-file")


def test_a_node_without_a_baseline_proposes_nothing(make_configured: Factory) -> None:
    first, second = nodes = make_configured("user app on >old\n", "PP")
    (second.folder / "nodes.conf.shared.aclfile").unlink()
    edit_and_restart(second, "user app on >new\n")
    await_decision(second)
    await_only(nodes, "app", "old", "new")
    assert "the cluster's users replace this node's own, which differ: app" in second.log_text()


def test_a_node_that_starts_without_its_configuration_changes_nothing(make_configured: Factory) -> None:
    text = "requirepass secret\nuser app on >one\n"
    first, second = nodes = make_configured(text, "PP", password="secret")
    edit_and_restart(second, "")
    await_conflict(second, "has no password for the user 'default'")
    await_only(nodes, "default", "secret", "anything")
    await_only(nodes, "app", "one")
    edit_and_restart(second, text)
    await_decision(second)
    await_status(nodes, last_error="", users=2)


def test_a_password_that_the_command_line_still_has_does_not_return(make_configured: Factory) -> None:
    node, = make_configured("", "P", password="old", requirepass="old")
    node.call("CONFIG", "SET", "requirepass", "new")
    log_in_as(node, "default", "new")
    node.call("CONFIG", "REWRITE")
    node.terminate()
    await_decision(node.start())
    await_only([node], "default", "new", "old")


def test_a_requirepass_that_a_rule_overrides_is_reported(make_configured: Factory) -> None:
    conf = "user default on >rule ~* &* +@all\nrequirepass {}\n".format
    node, = make_configured(conf("rule"), "P", password="rule")
    edit_and_restart(node, conf("new"))
    await_conflict(node, "requirepass is not in force: a rule for the user 'default' overrides it")


def test_acl_load_keeps_a_password_that_the_file_does_not_define(make_configured: Factory,
                                                                 tmp_path: pathlib.Path) -> None:
    file = tmp_path / "users.acl"
    file.write_text("user app on >one\n")
    first, second = nodes = make_configured("", "PP", aclfile=file)
    first.call("CONFIG", "SET", "requirepass", "secret")
    log_in_as(second, "default", "secret")
    second.call("ACL", "LOAD")
    await_only(nodes, "default", "secret", "anything")


def test_a_shared_setting_follows_the_file(make_configured: Factory) -> None:
    first, second = nodes = make_configured("timeout 100\nhz 11\nmaxclients 100\n", "PP")
    first.call("CLUSTER", "SHARED-STATE", "SET", "timeout", 200, "hz", 12)
    second.call("CONFIG", "REWRITE")
    first.call("CLUSTER", "SHARED-STATE", "SET", "hz", 13)
    edit_and_restart(second, "timeout 0\nhz 14\nmaxclients 200\n")
    await_conflict(second, "setting/hz is not in force")
    assert [[setting(node, name) for name in ("timeout", "hz", "maxclients")] for node in nodes] == [
        ["0", "13", "100"], ["0", "13", "200"]]


def replace_all(nodes: Nodes, make_node: Factory, text: str, after_each: Callable[[], None] = lambda: None) -> None:
    """Replaces the primary and its two replicas, one at a time, with empty nodes whose file has this text."""
    def leader() -> harness.Node | None:
        return next((node for node in nodes if node.cluster_info().get("cluster_quorum_in_sync") == str(len(nodes))
                     and node.call("ROLE")[0] == b"master"), None)

    for old in list(nodes):
        clusters.join(nodes, use_file(make_node(**SHARED, write_commit="default"), text), await_that(leader))
        await_that(leader)
        await_status(nodes, voters=len(nodes))
        after_each()
        gone = old.node_id()
        old.terminate()
        nodes.remove(old)
        for node in nodes:
            await_that(lambda: gone.encode() not in node.call("CLUSTER", "NODES")
                       or node.call("CLUSTER", "FORGET", gone))


def test_users_follow_the_files_when_every_node_has_been_replaced(make_configured: Factory, make_node: Factory) -> None:
    nodes = make_configured("user app on >old\nuser leaver on >one\nuser rotated on >old\n", "P00",
                            write_commit="default")
    nodes[0].call("ACL", "SETUSER", "app", "+get")
    nodes[0].call("ACL", "SETUSER", "by-command", "on", ">one")
    nodes[0].call("ACL", "SETUSER", "rotated", "resetpass", ">new")
    replace_all(nodes, make_node, "user app on >new\nuser joiner on >one\nuser rotated on >old\n",
                after_each=lambda: await_only(nodes, "app", "old", "new"))
    await_only(nodes, "app", "new", "old")
    await_only(nodes, "rotated", "new", "old")
    assert nodes[0].call("ACL", "USERS") == [b"app", b"by-command", b"default", b"joiner", b"rotated"]
    assert b"+get" in nodes[0].call("ACL", "LIST")[0]
    await_status(nodes, last_error="")


@pytest.mark.slow
def test_replacing_every_node_undoes_no_command(make_configured: Factory, make_node: Factory) -> None:
    nodes = make_configured("user app on >old\n", "P00", write_commit="default")
    nodes[0].call("ACL", "SETUSER", "app", "resetpass", ">by-command")
    nodes[0].call("ACL", "SETUSER", "deleted", "on", ">one")
    nodes[0].call("ACL", "DELUSER", "deleted")
    replace_all(nodes, make_node, "user app on >new\nuser deleted on >one\n")
    await_that(lambda: any("user/app is not in force" in status(node)["last_error"] for node in nodes))
    await_only(nodes, "app", "by-command", "old", "new")
    assert nodes[0].call("ACL", "USERS") == [b"app", b"default"]


@pytest.mark.parametrize("remedy", ["update", "save"])
def test_an_unchanged_acl_file_does_not_undo_a_later_one(make_node: Factory, remedy: str) -> None:
    first, second = nodes = [make_node(aclfile="users.acl", **SHARED) for _ in range(2)]
    for node in nodes:
        (node.folder / "users.acl").write_text("user leaver on >one\n")
    await_status(clusters.form(nodes), state="active", voters=2)
    second.call("ACL", "SETUSER", "by-command", "on")
    assert second.call("ACL", "LOAD") == b"OK" and first.call("ACL", "USERS") == [b"default", b"leaver"]

    (first.folder / "users.acl").write_text("user joiner on >one\n")
    first.call("ACL", "LOAD")
    second.terminate()
    second.start().call("CLUSTER", "SHARED-STATE", "MERGE-ACLFILE")
    with pytest.raises(resp.Error, match="has not changed since another node loaded a different one"):
        second.call("ACL", "LOAD")
    assert first.call("ACL", "USERS") == [b"default", b"joiner"]

    if remedy == "update":
        (second.folder / "users.acl").write_text("user joiner on >one\n")
    else:
        second.call("ACL", "SAVE")
    first.call("ACL", "SETUSER", "by-command", "on")
    assert second.call("ACL", "LOAD") == b"OK" and first.call("ACL", "USERS") == [b"default", b"joiner"]


@pytest.mark.slow
@pytest.mark.parametrize("file_first", [False, True])
def test_an_edit_that_repeats_a_command_does_not_block_the_next_one(make_configured: Factory, file_first: bool) -> None:
    conf = "requirepass {}\n".format
    nodes = make_configured(conf("first"), password="first")
    node = nodes[0]
    baseline = node.folder / "nodes.conf.shared.aclfile"
    before = baseline.read_text()
    steps = [lambda: node.call("CONFIG", "SET", "requirepass", "second"),
             lambda: (node.folder / "skein.conf").write_text(conf("second"))]
    for step in steps[::-1] if file_first else steps:
        step()
    await_that(lambda: sum(line not in before for line in baseline.read_text().splitlines() if "default" in line))
    for each in nodes:
        log_in_as(each, "default", "third")
    edit_and_restart(node, conf("third"))
    await_only(nodes, "default", "third", "first", "second")
