"""Access control: users, their rules and files, and everything that has to obey them."""

import base64
import contextlib
import http.client
import pathlib
from typing import Any, Callable, Iterator

import pytest

import launcher
import peers
import resp
from conftest import skein_only
from support import clusters, harness
from support.blocked_clients import wait
from support.clusters import join
from support.migrations import begin, ended, move
from support.placement import spread_clients
from support.replicas import linked
from support.startup import base, check_both
from support.tls_site import Site
from support.waits import await_that

pytestmark = skein_only
MakeNode = Callable[..., harness.Node]
ALONE = {"cluster_enabled": "no", "client_loops": 2}


def run(server: resp.Client | launcher.Server, line: str) -> Any:
    """The reply to a command, or the text of its error."""
    try:
        return server.call(*line.split())
    except resp.Error as error:
        return str(error)


@contextlib.contextmanager
def logged_in(node: launcher.Server, user: str, password: str = "pw") -> Iterator[resp.Client]:
    with node.client() as client:
        client.call("AUTH", user, password)
        yield client


def acl_log(server: resp.Client | launcher.Server) -> list[tuple[str, ...]]:
    entries = [dict(zip(entry[::2], entry[1::2])) for entry in server.call("ACL", "LOG")]
    return [(*(entry[name].decode() for name in (b"reason", b"context", b"object", b"username")), entry[b"count"])
            for entry in entries]


def with_file(node: harness.Node, text: str) -> pathlib.Path:
    """Makes the node start with this configuration file."""
    path, command = node.folder / "skein.conf", node.command()
    path.write_text(text)
    setattr(node, "command", lambda: [command[0], str(path), *command[1:]])
    return path


@pytest.fixture
def node(make_node: MakeNode) -> harness.Node:
    made = make_node(**ALONE).start()
    assert run(made, "ACL SETUSER app on >pw ~app:* %R~ro:* &news* +@all -@admin -flushall") == b"OK"
    return made


@pytest.mark.core
def test_one_check_covers_commands_transactions_and_scripts(node: harness.Node) -> None:
    with logged_in(node, "app") as app:
        assert [run(app, line) for line in ("SET app:1 v", "GET ro:1", "ACL WHOAMI")] == [b"OK", None, b"app"]
        for _ in range(2):
            assert run(app, "SET ro:1 v") == "NOPERM No permissions to access a key"
        assert run(app, "FLUSHALL") == "NOPERM User app has no permissions to run the 'flushall' command"
        replies = app.pipeline([["MULTI"], ["DEL", "app:1"], ["PUBLISH", "other", "x"], ["EXEC"]])
        assert [reply.code for reply in replies[2:]] == ["NOPERM", "EXECABORT"]
        with pytest.raises(resp.Error, match="ACL failure in script: No permissions to access a key"):
            app.call("EVAL", "return redis.call('GET', 'secret')", 0)
        assert app.call("EVAL", "return {redis.acl_check_cmd('GET', 'ro:1'), redis.acl_check_cmd('DEL', 'ro:1')}",
                        0) == [1, None]
        app.pipeline([["MULTI"], ["SET", "app:1", "half"], ["DEL", "app:1"]])
        node.call("ACL", "SETUSER", "app", "-del")
        with pytest.raises(resp.Error, match="^EXECABORT .* NOPERM ACLs rules changed"):
            app.call("EXEC")
        assert app.call("GET", "app:1") == b"v"
        assert run(app, "AUTH app wrong").startswith("WRONGPASS")
    assert acl_log(node) == [
        ("auth", "toplevel", "AUTH", "app", 1), ("command", "multi", "del", "app", 1),
        ("key", "lua", "secret", "app", 1),
        ("channel", "multi", "other", "app", 1), ("command", "toplevel", "flushall", "app", 1),
        ("key", "toplevel", "ro:1", "app", 2)]
    stats = node.info("stats")
    assert [stats["acl_access_denied_" + name] for name in ("auth", "cmd", "key", "channel")] == ["1", "2", "3", "1"]
    node.call("CONFIG", "SET", "acllog-max-len", 1)
    assert len(acl_log(node)) == 1


@pytest.mark.core
@pytest.mark.parametrize("line", [
    "SORT app:l BY secret*", "SORT_RO app:l GET secret*", "SORT app:l STORE app:d STORE secret",
    "SORT app:l STORE by GET secret*", "XREADGROUP COUNT 1 GROUP streams app:c NOACK COUNT 1 STREAMS secret >",
    "ZUNIONSTORE app:d 2 app:a secret", "GEORADIUS app:g 0 0 1 m STORE app:d STOREDIST secret", "SET ro:1 v GET",
    "COPY secret app:1", "EVAL x 1 secret", "WATCH secret", "MEMORY USAGE secret", "MIGRATE h 1 secret 0 0"])
def test_no_argument_reaches_a_forbidden_key(node: harness.Node, line: str) -> None:
    run(node, "ACL SETUSER app ~by ~[A-Z]* ~1")
    with logged_in(node, "app") as app:
        assert "permissions" in run(app, line)


@pytest.mark.core
def test_changes_reach_connected_clients_on_all_loops(node: harness.Node) -> None:
    with spread_clients(node, 8) as clients:
        for client in clients:
            client.call("AUTH", "app", "pw")
        idle, waiting, keeps, loses = clients[:2], clients[2:4], clients[4:6], clients[6:]
        node.call("ACL", "SETUSER", "app", "&old")
        for client in waiting:
            wait(node, client, "BLPOP", "app:l", 0)
        for client, channel in zip(keeps + loses, ["news", "news", "old", "old"]):
            client.call("SUBSCRIBE", channel)
        run(node, "ACL SETUSER app resetkeys resetchannels &news")
        assert [node.call("PUBLISH", channel, "x") for channel in ("news", "old")] == [2, 0]
        assert all(client.at_end() for client in loses) and all(client.reply()[2] == b"x" for client in keeps)
        node.call("RPUSH", "app:l", "a")
        assert all(client.raw_reply().startswith(b"-NOPERM") for client in waiting) and node.call("LLEN", "app:l") == 1
        assert all(run(client, "GET app:1").startswith("NOPERM") for client in idle)
        # A new user of the same name is not the old one.
        with node.client() as admin:
            admin.pipeline([["MULTI"], ["ACL", "DELUSER", "app"], "ACL SETUSER app on nopass +@all".split(), ["EXEC"]])
        assert all(client.at_end() for client in idle + waiting + keeps)


def test_a_user_that_deletes_itself_is_answered_and_can_do_nothing_more(node: harness.Node) -> None:
    run(node, "ACL SETUSER root on >pw ~* +@all")
    with logged_in(node, "root") as root:
        deleted, denied = root.pipeline([["MULTI"], ["ACL", "DELUSER", "root"], ["SET", "k", "v"], ["EXEC"]])[-1]
        assert (deleted, denied.code) == (1, "NOPERM") and root.at_end()


def test_passwords_rotate_without_an_outage(node: harness.Node) -> None:
    with node.client() as admin, logged_in(node, "app") as old:
        run(admin, "CONFIG SET slowlog-log-slower-than 0 requirepass first")
        run(admin, "ACL SETUSER app >new-secret")
        with logged_in(node, "app"), logged_in(node, "app", "new-secret"):
            run(admin, "ACL SETUSER app <pw")
        assert run(node, "AUTH app pw").startswith("WRONGPASS") and old.call("PING") == b"PONG"
        assert run(node, "PING").startswith("NOAUTH") and run(node, "AUTH first") == b"OK"
        assert "new-secret" not in str(admin.call("SLOWLOG", "GET", -1)) + node.log_text()
        run(admin, "ACL SETUSER default off")
        assert run(node, "AUTH first").startswith("WRONGPASS")
        assert old.call("RESET") == b"RESET" and run(old, "PING").startswith("NOAUTH")


def test_a_grant_of_an_unknown_json_or_bloom_command_loads_and_grants_nothing(make_node: MakeNode) -> None:
    node = make_node(**ALONE)
    with_file(node, "user app on >pw ~* +json.* +BF.NOSUCH +json.get\n")
    with node.start().client() as client:
        for rule in ("-json.*", "-bf.nosuch", "+nosuch.get"):
            assert "Unknown command" in run(client, "ACL SETUSER app " + rule)
        assert run(client, "AUTH app pw") == b"OK" and run(client, "JSON.GET key") is None
        assert run(client, "JSON.SET key $ 1").startswith("NOPERM")


AWKWARD = ["""ACL SETUSER quotes on >pw ~a"b ~'c &\\ (+get %R~x*) (~y +select|0) +@json -json.set""",
           "ACL SETUSER halves %R~* %W~* ~more db=3,1 -@all +config -config|set", "ACL SETUSER default >pw nopass -del"]


@pytest.mark.parametrize("in_file", [True, False], ids=["aclfile", "user-lines"])
def test_users_survive_a_restart(make_node: MakeNode, in_file: bool) -> None:
    node = make_node(**ALONE)
    lines = "user app on >pw ~* +@all\nuser gone on nopass\n"
    (node.folder / "users.acl").write_text(lines)
    with_file(node, "aclfile users.acl\n" if in_file else lines)
    node.start()
    assert [run(node, line) for line in [*AWKWARD, "ACL DELUSER gone"]] == [b"OK", b"OK", b"OK", 1]
    before = node.call("ACL", "LIST")
    for _ in range(2):
        assert run(node, "ACL SAVE" if in_file else "CONFIG REWRITE") == b"OK"
        node.kill()
        assert node.start().call("ACL", "LIST") == before


@pytest.mark.parametrize("binary", [peers.redis, peers.valkey])
def test_acl_files_are_exchanged_with_the_peers(make_node: MakeNode, tmp_path: pathlib.Path,
                                                binary: Callable[[], str]) -> None:
    path = tmp_path / "users.acl"
    path.write_text("")
    with launcher.Server(binary(), tmp_path / "peer", aclfile=str(path)) as peer:
        run(peer, "ACL SETUSER app on >pw ~a* %W~b &c +@all -@admin -module|load +cluster|syncslots (+get ~x)")
        theirs = peer.call("ACL", "LIST")
        peer.call("ACL", "SAVE")
        node = make_node(**ALONE, aclfile=str(path)).start()
        assert node.call("ACL", "LIST") == [line.replace(b" alldbs", b"") for line in theirs]
        assert [node.call("ACL", "SAVE"), peer.call("ACL", "LOAD"), peer.call("ACL", "LIST")] == [b"OK", b"OK", theirs]


def test_acl_load_is_all_or_nothing(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    path = tmp_path / "users.acl"
    path.write_bytes(b"\xef\xbb\xbf# users\r\nuser a on >pw +@all\r\n\r\n  user b on >pw +@all")
    node = make_node(**ALONE, aclfile=str(path), requirepass="main").launch()
    await_that(lambda: run(node, "PING").startswith("NOAUTH"))
    with logged_in(node, "a") as kept, logged_in(node, "b") as removed:
        await_that(lambda: kept.call("PING") == b"PONG")
        path.write_text("user a on >pw +@all -ping\nuser c on my-password\n")
        error = run(kept, "ACL LOAD")
        assert "users.acl:2" in error and "my-password" not in error and kept.call("PING") == removed.call("PING")
        path.write_text("user a on >pw +@all -ping\n")
        assert kept.call("ACL", "LOAD") == b"OK" and removed.at_end() and run(kept, "PING").startswith("NOPERM")
    assert run(node, "PING").startswith("NOAUTH"), "a file without the default user must not open the node"


@pytest.mark.parametrize("words, part", [
    (["--user", "a", "on", "+nosuch"], "Unknown command"), (["--user", "a", "(+get"], "Unmatched"),
    (["--aclfile", "/nonexistent.acl"], "/nonexistent.acl"), (["--aclfile", "x", "--user", "a"], "cannot be combined"),
    (["--rename-command", "nosuch", "x"], "No such command"), (["--rename-command", "get", "set"], "already exists"),
    (["--rename-command", "cluster", ""], "ACL rules")])
def test_bad_definitions_are_refused_at_startup(tmp_path: pathlib.Path, words: list[str], part: str) -> None:
    check_both([*base(tmp_path), *words], tmp_path, part)


def http_status(node: harness.Node, path: str, login: str = "") -> int:
    headers = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()} if login else {}
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", node.directives["http_port"], timeout=30)) as web:
        web.request("GET", path, headers=headers)
        return web.getresponse().status


def test_renamed_commands(make_node: MakeNode) -> None:
    node = make_node(**ALONE, http_port=harness.free_port())
    with_file(node, 'rename-command CONFIG hidden\nrename-command flushall ""\nrename-command GET g\n'
                    'rename-command psync ""\nrename-command INFO ""\n')
    node.start()
    for _ in range(2):
        for line in ("CONFIG GET port", "FLUSHALL", "GET k", "LOGSYNC 1"):
            assert run(node, line).startswith("ERR unknown command"), line
        assert node.call("SET", "k", "v") and node.call("G", "k") == node.call("EVAL", "return redis.call('g','k')", 0)
        with pytest.raises(resp.Error, match="Unknown Redis command"):
            node.call("EVAL", "return redis.call('flushall')", 0)
        assert http_status(node, "/metrics") == 200 and run(node, "HIDDEN REWRITE") == b"OK"
        node.kill()
        node.start()


def test_the_console_obeys_the_rules(make_node: MakeNode) -> None:
    node = make_node(**ALONE, http_port=harness.free_port()).start()
    assert http_status(node, "/cluster.json") == 200
    for line in ("viewer on >pw +info +cluster|nodes", "app on >pw +@all -cluster", "default -info"):
        run(node, "ACL SETUSER " + line)
    assert [http_status(node, "/cluster.json", login) for login in ("viewer:pw", "viewer:x", "app:pw", "")] == [
        200, 401, 401, 401]
    assert acl_log(node) == [("auth", "toplevel", "console", "viewer", 1)] and http_status(node, "/metrics") == 200


@pytest.mark.slow
def test_a_certificate_names_its_user(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    site, port = Site(tmp_path / "site"), harness.free_port()
    node = make_node(**ALONE, **site.directives(port, tls_auth_clients_user="CN")).start()

    def identity() -> Any:
        with resp.Client(port, context=site.context()) as client:
            return run(client, "ACL WHOAMI")

    with node.client() as admin:
        run(admin, "ACL SETUSER default >pw")
        assert identity().startswith("NOAUTH") and acl_log(admin) == [("tls-cert", "toplevel", "", "client", 1)]
        run(admin, "ACL SETUSER client on +acl|whoami")
        assert identity() == b"client"
        run(admin, "ACL SETUSER client off")
        assert identity().startswith("NOAUTH")


@pytest.mark.slow
def test_a_uri_in_a_certificate_names_its_user(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    site, port = Site(tmp_path / "site"), harness.free_port()
    first, second = "urn:example:billing", "urn:example:shop"
    site.issue("app", alternative_names="DNS:host,URI:%s,URI:%s" % (first, second))
    node = make_node(**ALONE, **site.directives(port, tls_auth_clients_user="URI")).start()

    def identity(certificate: str) -> Any:
        with resp.Client(port, context=site.context(certificate)) as client:
            return run(client, "ACL WHOAMI").decode()

    for user in ("client", "app", "host"):
        run(node, "ACL SETUSER %s on +acl|whoami" % user)
    assert identity("client") == identity("app") == "default"
    assert acl_log(node) == [("tls-cert", "toplevel", "", first, 1)]
    run(node, "ACL SETUSER %s off +acl|whoami" % first)
    run(node, "ACL SETUSER %s on +acl|whoami" % second)
    assert identity("app") == second
    run(node, "ACL SETUSER %s on" % first)
    assert identity("app") == first


def test_a_replica_needs_the_rules_of_a_redis_replica(make_node: MakeNode) -> None:
    primary = make_node(**ALONE).start()
    replica = make_node(**ALONE, masteruser="repl", masterauth="pw").start()
    run(primary, "ACL SETUSER repl on >pw +ping")
    replica.call("REPLICAOF", "127.0.0.1", primary.port)
    await_that(lambda: "NOPERM" in replica.log_text())
    run(primary, "ACL SETUSER repl +psync +replconf")
    await_that(lambda: linked(replica))
    assert b"user=repl" in primary.call("CLIENT", "LIST", "TYPE", "replica")
    primary.call("ACL", "DELUSER", "repl")
    await_that(lambda: not linked(replica))


def test_replication_and_migration_in_a_cluster_use_masteruser(make_node: MakeNode) -> None:
    settings = {"masteruser": "repl", "masterauth": "pw", "user": "repl on >pw +psync +replconf +ping"}
    nodes = [make_node(**settings) for _ in range(2)]
    clusters.form(nodes)
    source, target = nodes
    join(nodes, make_node(**settings), target)
    source.call("SET", "{ccg}k", "v")
    slot = harness.key_slot("ccg")
    begin(source, target, slot, slot)
    assert "NOPERM" in str(ended(source))
    target.call("ACL", "SETUSER", "repl", "+cluster|syncslots")
    move(source, target, slot, slot)
    assert target.call("GET", "{ccg}k") == b"v"


def test_database_rules_follow_a_queued_select(node: harness.Node) -> None:
    run(node, "ACL SETUSER app db=0 (+@all ~one:* db=1)")
    with logged_in(node, "app") as app:
        assert app.pipeline([["MULTI"], ["SELECT", 1], ["SET", "one:k", 1], ["EXEC"]])[-1] == [b"OK", b"OK"]
        assert run(app, "SELECT 2") == "NOPERM No permissions to access database" and app.call("SELECT", 0) == b"OK"
        replies = app.pipeline([["MULTI"], ["SET", "app:k", 1], ["SELECT", 1], ["SET", "app:k", 1], ["EXEC"]])
        assert [reply.code for reply in replies[3:]] == ["NOPERM", "EXECABORT"]


def test_the_log_keeps_only_the_beginning_of_a_long_key_in_memory(make_node: Callable[..., harness.Node]) -> None:
    node, size = make_node(cluster_enabled="no").start(), 4 << 20
    node.call("ACL", "SETUSER", "guest", "on", "nopass", "+get")
    before = int(node.info("memory")["allocator_allocated"])
    with node.client() as guest:
        guest.call("AUTH", "guest", "")
        for index in range(20):
            with pytest.raises(resp.Error, match="NOPERM"):
                guest.call("GET", str(index).ljust(size, "x"))
    assert len(node.call("ACL", "LOG", 100)) == 20
    await_that(lambda: int(node.info("memory")["allocator_allocated"]) - before < 5 * size)
