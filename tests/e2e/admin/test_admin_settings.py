"""skein-admin config and acl."""

import hashlib
import pathlib
import shutil
import socket

import pytest

import peers
import resp
from conftest import skein_only
from support import clusters, harness
from support.admin_tool import Factory, admin, admin_json, at, with_file
from support.replicas import follow, linked
from support.waits import await_that
from targets.tcp_proxy import Chunks, TcpProxy, chunks

pytestmark = skein_only


def values(nodes: list[harness.Node], name: str) -> list[str]:
    return [node.call("CONFIG", "GET", name)[1].decode() for node in nodes]


def by_port(nodes: list[harness.Node]) -> list[harness.Node]:
    """In the order in which they are changed."""
    return sorted(nodes, key=lambda node: node.port)


@pytest.mark.core
def test_config_shows_differences_and_sets_all(make_cluster: Factory) -> None:
    nodes = by_port(make_cluster(3))
    config = ("config", at(nodes[0]))
    assert admin(*config) == "0 differences among 3 nodes.\n"
    nodes[1].call("CONFIG", "SET", "maxmemory", "1gb", "masterauth", "hidden")
    said = admin(*config, code=1)
    assert '"1073741824" on %s\n' % at(nodes[1]) in said and "masterauth differs" in said and "hidden" not in said
    assert admin_json(*config, "diff", "masterauth", code=1)["settings"] == {"masterauth": [
        {"value": "", "nodes": [at(nodes[0]), at(nodes[2])]}, {"value": "(secret 1)", "nodes": [at(nodes[1])]}]}

    change = (*config, "set", "maxmemory", "2gb", "slowlog-log-slower-than", "-1", "masterauth", "-x")
    assert "would change" in admin(*change, "--dry-run", answer="other\n")
    assert values(nodes, "maxmemory") == ["0", "1073741824", "0"]
    assert admin_json(*change, answer="other\n")["changed"] == list(map(at, nodes))
    assert values(nodes, "masterauth") == ["other"] * 3
    assert admin(*config, "get", "maxmemory") == 'maxmemory "2147483648"\n'
    admin(*config, "diff")


def test_config_changes_nothing_unless_every_node_agrees(make_cluster: Factory) -> None:
    nodes = by_port(make_cluster(3))
    change = ("config", at(nodes[0]), "set", "maxmemory", "1gb")
    for more, says in ((["hz", "many"], "integer"), (["no-such", "1"], "Unknown option"), (["hz"], "pairs"),
                       (["maxmemory-samples", "x"], "integer"), (["databases", "2"], "immutable"),
                       (["--save"], "needs a configuration file"), (["requirepass", "-x"], "is empty"),
                       (["cluster-announce-ip", "127.0.0.1"], "must differ"), (["--skip=nobody"], "does not name")):
        assert says in admin(*change, *more, code=2)
    assert "hidden" not in admin(*change, "requirepass", "my", "hidden", "words", code=2)
    nodes[2].call("ACL", "SETUSER", "default", "-config|set")
    assert "NOPERM" in admin(*change, code=2)
    nodes.pop().kill()
    said = admin(*change, code=1)
    assert "Connection refused" in said and "nothing was changed" in said
    assert values(nodes, "maxmemory") == ["0", "0"]
    (dead,) = admin_json("config", at(nodes[0]), code=1)["unread"]
    admin(*change, "--skip", dead)
    assert values(nodes, "maxmemory") == ["1073741824"] * 2


def test_a_change_that_fails_midway_names_the_nodes(make_cluster: Factory) -> None:
    nodes = by_port(make_cluster(3))
    for node in nodes[0], nodes[2]:
        (node.folder / "secret").write_text("0123456789abcdef" * 2)
    result = admin_json("config", at(nodes[0]), "set", "maxmemory", "1gb", "cluster-secret-file", "secret", code=1)
    assert (result["changed"], result["unchanged"]) == ([at(nodes[0])], [at(nodes[1]), at(nodes[2])]), result
    assert at(nodes[1]) in result["error"] and values(nodes, "maxmemory") == ["1073741824", "0", "0"]


def test_a_node_whose_reply_is_lost_may_have_changed(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no").start()

    def until_ok(server: socket.socket) -> Chunks:
        for reply in chunks(server):
            if reply == b"+OK\r\n":
                return
            yield reply

    with TcpProxy(("127.0.0.1", node.port), lambda _: (chunks, until_ok)) as proxy:
        address = "127.0.0.1:%d" % proxy.port
        assert "May have changed: " + address in admin("config", address, "set", "hz", "20", code=1)
    assert values([node], "hz") == ["20"]


def test_changes_are_saved(make_node: Factory, tmp_path: pathlib.Path) -> None:
    users, files = tmp_path / "users.acl", [tmp_path / "first.conf", tmp_path / "folder" / "second.conf"]
    users.write_text("")
    files[1].parent.mkdir()
    nodes = [with_file(make_node, files[0], aclfile=users), with_file(make_node, files[1])]
    clusters.form(nodes)
    admin("acl", at(nodes[0]), "setuser", "app", "on", ">hers", "--save")
    assert "user app on" in users.read_text() and "user app on" in files[1].read_text()
    admin("config", at(nodes[0]), "set", "requirepass", "new", "--save")
    assert all("requirepass new" in file.read_text().replace('"', "") for file in files)
    files[1].parent.rename(tmp_path / "moved")
    result = admin_json("config", at(nodes[0]), "set", "hz", "20", "--save", password="new", code=1)
    assert result["not_saved"] == [at(nodes[1])] and at(nodes[1]) in result["changed"]


@pytest.mark.slow
@pytest.mark.parametrize("server", ["skein", "debian", "redis", "valkey"])
def test_users_and_directives_of_each_server(make_node: Factory, server: str) -> None:
    binary = {"skein": lambda: None, "debian": lambda: shutil.which("redis-server"), "redis": peers.redis,
              "valkey": peers.valkey}[server]()
    nodes = by_port([make_node(binary=binary).start() for _ in range(2)])
    clusters.form(nodes)
    assert "2 of 2 nodes up" in admin("status", at(nodes[0]))
    admin("config", at(nodes[0]), "set", "maxmemory", "1gb", "--dry-run")
    admin("config", at(nodes[0]), "set", "maxmemory", "1gb", "hz", "many", code=2)
    assert values(nodes, "maxmemory") == ["0", "0"]
    admin("config", at(nodes[0]), "diff")

    acl = ("acl", at(nodes[0]))
    create = (*acl, "setuser", "app", "on", "~app:*", "+@all", "-flushall", "-x")
    admin(*create, "--dry-run", answer=">hidden")
    assert "+gte" in admin(*acl, "setuser", "app", ">hidden", "+gte", code=2)
    assert [node.call("ACL", "USERS") for node in nodes] == [[b"default"]] * 2
    admin(*create, answer=">hidden")
    admin(*acl, "diff", "--user", "app", password="hidden")

    nodes[0].call("ACL", "SETUSER", "app", ">hidden too")
    nodes[1].call("ACL", "SETUSER", "other")
    said = admin(*acl, code=1) + admin(*acl, "list", "--json") + admin(*acl, "setuser", "app", "<hidden too", code=2)
    assert "#(secret 2)" in said and "(absent) on " + at(nodes[0]) in said and "(redacted)" in said
    assert "hidden" not in said and hashlib.sha256(b"hidden").hexdigest() not in said
    assert len(nodes[0].call("ACL", "GETUSER", "app")[3]) == 2

    assert "log in as another" in admin(*acl, "deluser", "app", "--user", "app", password="hidden", code=2)
    admin(*acl, "deluser", "app", "default", code=2)
    admin(*acl, "deluser", "app", "other")
    assert [node.call("ACL", "USERS") for node in nodes] == [[b"default"]] * 2


@pytest.mark.parametrize("way", ["tool", "tool on redis", "commands"])
def test_a_saved_password_survives_with_an_acl_file(make_node: Factory, tmp_path: pathlib.Path, way: str) -> None:
    users = tmp_path / "users.acl"
    users.write_text("user app on >hers +get\nuser default on nopass ~* &* +@all\n")
    node = with_file(make_node, tmp_path / "node.conf", cluster_enabled="no", aclfile=users,
                     binary="redis-server" if "redis" in way else None)
    if way == "commands":
        with node.client() as client:
            for command in ("ACL SETUSER unsaved", "CONFIG SET requirepass new", "CONFIG REWRITE"):
                client.call(*command.split())
    else:
        admin("config", at(node), "set", "requirepass", "new", "--save")
    node.kill()
    node.launch().await_condition(lambda: node.call("AUTH", "new"), "does not accept the password")
    with node.client() as client:
        with pytest.raises(resp.Error, match="NOAUTH"):
            client.call("GET", "k")
        client.call("AUTH", "new")
        assert client.call("ACL", "USERS") == [b"app", b"default"]


LOCKOUT = "will be refused at their next connection"


def test_a_password_that_locks_replicas_out_is_reported(make_node: Factory) -> None:
    primary, replica = (make_node(cluster_enabled="no").start() for _ in range(2))
    change = ("config", at(primary), "set", "requirepass", "hidden")
    assert "warning" not in admin(*change, "--dry-run")
    follow(replica, primary)
    assert "warning" not in admin(*change, "masterauth", "hidden", "--dry-run")
    assert LOCKOUT in admin(*change, "--dry-run") and LOCKOUT not in primary.log_text()
    assert "masterauth is not set" in admin(*change)
    await_that(lambda: LOCKOUT in primary.log_text())
    for node in primary, replica:
        assert "warning" not in admin("config", at(node), "set", "masterauth", "hidden", password="hidden")
    with primary.client() as client:
        client.pipeline([["AUTH", "hidden"], ["CLIENT", "KILL", "TYPE", "replica"], ["SET", "k", 1]])
    await_that(lambda: linked(replica) and replica.call("GET", "k"))
    assert primary.log_text().count(LOCKOUT) == 1 and "hidden" not in primary.log_text()


@pytest.mark.parametrize("change, says", [
    ("setuser copier off", "is disabled"), ("setuser copier -psync", "+psync"), ("deluser copier", "does not exist"),
    ("setuser copier resetpass >other", "masterauth"), ("setuser copier ~app:*", "may read only some keys")])
@pytest.mark.parametrize("alike", [True, False], ids=["same-credentials", "only-on-the-replica"])
def test_a_user_that_locks_replicas_out_is_reported(make_node: Factory, change: str, says: str, alike: bool) -> None:
    login = {"masteruser": "copier", "masterauth": "pw"}
    primary = make_node(cluster_enabled="no", user="copier on >pw +psync", **(login if alike else {})).start()
    follow(make_node(cluster_enabled="no", **login).start(), primary)
    assert "warning" not in admin("acl", at(primary), "setuser", "copier", ">second")
    assert "will be refused" not in primary.log_text()
    said = admin("acl", at(primary), *change.split())
    assert not alike or (LOCKOUT in said and says in said), said
    await_that(lambda: "will be refused" in primary.log_text() and says in primary.log_text())
