"""The users of a standby follow its source's, and a switchover names the differences that remain."""

import pathlib

import pytest

from conftest import skein_only
from support import harness
from support.admin_tool import Factory, admin, at
from support.standbys import KEY, await_same, single_nodes, site, writable
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]


def accepts(node: harness.Node, user: str, password: str) -> bool:
    with node.client() as client:
        return bool(client.pipeline([("AUTH", user, password)]) == [b"OK"])


def test_users_follow_in_both_directions(make_node: Factory, start_link: Factory) -> None:
    east, west = single_nodes(make_node)
    east.call("ACL", "SETUSER", "app", "on", ">first", "~*", "+@all")
    west.call("ACL", "SETUSER", "monitor", "on", ">own", "+info")
    start_link(east, west)
    assert accepts(west, "app", "first")
    east.call("ACL", "SETUSER", "app", "<first", ">second")
    admin("switchover", at(east), at(west))
    assert accepts(west, "app", "second") and not accepts(west, "app", "first")
    await_that(lambda: accepts(east, "monitor", "own"))
    west.call("ACL", "DELUSER", "app")
    await_that(lambda: east.call("ACL", "GETUSER", "app") is None)


def test_a_user_deleted_after_a_promotion_stays_deleted_on_the_way_back(make_node: Factory, start_link: Factory,
                                                                        tmp_path: pathlib.Path) -> None:
    east, west = single_nodes(make_node)
    east.call("ACL", "SETUSER", "app", "on", ">word", "~*", "+@read")
    start_link(east, west).stop()
    admin("promote", at(west), "--accept-data-loss")
    west.call("ACL", "DELUSER", "app")
    admin("rejoin", at(west), at(east), "--save-to", str(tmp_path / "unsent"))
    link = start_link(west, east, "--keep-users")
    assert "deleted or disabled" in admin("switchover", at(west), at(east), code=2)
    link.stop()
    start_link(west, east)
    admin("switchover", at(west), at(east))
    assert not accepts(east, "app", "word")


def test_a_switchover_names_a_disabled_user_that_the_standby_admits(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    for node, state in (source, "off"), (standby, "on"):
        node.call("ACL", "SETUSER", "app", state, ">word", "~*", "+@read")
    start_link(source, standby, "--keep-users")
    assert "deleted or disabled" in admin("switchover", at(source), at(standby), code=2)


def test_the_standby_keeps_its_administrators_and_its_own_users(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    for node, password in (source, "east"), (standby, "west"):
        node.call("ACL", "SETUSER", "operator", "on", ">" + password, "~*", "+@all")
        node.call("ACL", "SETUSER", "app", "on", ">" + password, "~*", "+@read")
    standby.call("ACL", "SETUSER", "monitor", "on", ">own", "+info")
    start_link(source, standby)
    assert accepts(standby, "operator", "west") and accepts(standby, "monitor", "own")
    assert accepts(standby, "app", "east")
    said = admin("switchover", at(source), at(standby), code=2)
    assert "'operator' has other passwords" in said.replace('"', "'") and "monitor" not in said and writable(source)


def test_a_switchover_names_every_difference_first(make_node: Factory, start_link: Factory) -> None:
    (source,), (standby,) = site(make_node, notify_keyspace_events="Ex"), site(make_node, proto_max_bulk_len="2mb")
    source.call("ACL", "SETUSER", "app", "on", ">word", "~*", "+@read")
    start_link(source, standby, "--keep-users")
    for options in [], ["--dry-run"]:
        said = admin("switchover", at(source), at(standby), *options, code=2)
        assert all(words in said for words in ("does not exist", "notify-keyspace-events", "proto-max-bulk-len")), said
    assert writable(source)
    assert "does not exist" in admin("switchover", at(source), at(standby), "--accept-differences")
    assert writable(standby)


def test_a_link_without_rights_to_users_follows_the_keys(make_node: Factory, start_link: Factory) -> None:
    source, standby = single_nodes(make_node)
    source.call("ACL", "SETUSER", "link", "on", ">word", "~*", "+@all", "-acl")
    link = start_link(source, standby, "--source-user", "link", "--source-pass", "word")
    assert "does not follow the users" in link.output() and standby.call("ACL", "GETUSER", "link") is None
    source.call("SET", KEY, 1)
    await_same([source], [standby])


def test_an_administrator_changed_after_a_promotion_follows_on_the_way_back(make_node: Factory, start_link: Factory,
                                                                            tmp_path: pathlib.Path) -> None:
    east, west = single_nodes(make_node)
    east.call("ACL", "SETUSER", "app", "on", ">first", "~*", "+@all")
    link = start_link(east, west)
    east.call("ACL", "SETUSER", "app", "resetpass", ">second")
    await_that(lambda: accepts(west, "app", "second"))
    link.stop()
    admin("promote", at(west), "--accept-data-loss")
    west.call("ACL", "SETUSER", "app", "resetpass", ">third")
    admin("rejoin", at(west), at(east), "--save-to", str(tmp_path / "unsent"))
    start_link(west, east)
    assert accepts(east, "app", "third") and not accepts(east, "app", "second")


def test_a_new_user_of_the_standby_may_have_the_name_of_a_deleted_one(make_node: Factory, start_link: Factory) -> None:
    east, west = single_nodes(make_node)
    east.call("ACL", "SETUSER", "app", "on", ">word", "~*", "+@read")
    start_link(east, west)
    admin("switchover", at(east), at(west))
    west.call("ACL", "DELUSER", "app")
    await_that(lambda: east.call("ACL", "GETUSER", "app") is None)
    east.call("ACL", "SETUSER", "app", "on", ">own", "+info")
    west.call("ACL", "SETUSER", "later", "on", ">word")
    await_that(lambda: accepts(east, "later", "word"))
    assert accepts(east, "app", "own")
