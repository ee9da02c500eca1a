"""The console's data queries and its history, without a browser."""

import concurrent.futures
import json
import pathlib
import struct
from collections.abc import Callable
from typing import Any

import pytest

from conftest import skein_only
from support import clusters, harness
from support.browser import PATIENCE, VIEWER, get, own_id, query
from support.replicas import frozen
from support.tls_site import Site
from support.waits import poll_until

pytestmark = skein_only
Make = Callable[..., harness.Node]
MakeCluster = Callable[..., list[harness.Node]]
SCAN = ("SCAN", 0, "MATCH", "*", "COUNT", 1000)


@pytest.fixture
def make_node(make_node: Make) -> Make:
    return lambda name=None, **directives: make_node(name, http_port=harness.free_port(), **directives)


@pytest.mark.core
def test_a_query_only_reads(make_node: Make) -> None:
    node = make_node(cluster_enabled="no").start()
    node.call("RPUSH", b"\xff\0", "short", "x" * 2_000_000 + "end")
    assert query(node, SCAN, ("LRANGE", b"\xff\0", 0, 9), options="&offset=2000000") == (
        200, [[b"0", [b"\xff\0"]], [b"short", {"part": "ZW5k", "size": 2_000_003}]])
    for command in ("FLUSHALL",), ("LRANGE", "list", 0, -1), ("TYPE", "x" * 300_000):
        assert query(node, command)[0] == 400
    assert query(node, SCAN, headers={"Content-Type": "text/plain"})[0] == 400
    assert query(node, SCAN, target="0" * 40)[0] == 404
    assert [query(node, SCAN, options="&db=" + db)[0] for db in ("x", "-1", "16")] == [400, 400, 502]
    assert [query(node, ("DBSIZE",), options="&db=" + db)[1] for db in "01"] == [[1], [0]]


def test_a_query_has_the_current_rights_of_its_user(make_node: Make) -> None:
    node = make_node(cluster_enabled="no").start()
    me, read = own_id(node), ("GETRANGE", "app:1", 0, 9)
    node.call("ACL", "SETUSER", "default", "-info")
    node.call("ACL", "SETUSER", *VIEWER, "+@read", "+hotkeys", "~app:*", "%W~secret")
    node.call("HOTKEYS", "START", "METRICS", 1, "NET")
    node.call("MSET", "app:1", "mine", "secret", "theirs")
    names, mine, theirs, clients, hot = query(node, SCAN, read, ("GETRANGE", "secret", 0, 9), ("CLIENT", "LIST"),
                                              ("HOTKEYS", "GET"), login="viewer:pw")[1]
    assert names[1] == hot[0][-1][::2] == [b"app:1"] and mine == b"mine"
    assert theirs["error"].startswith("NOPERM") and clients["error"].startswith("NOPERM")
    assert node.call("ACL", "LOG") == []
    node.call("ACL", "SETUSER", "viewer", "resetkeys")
    assert query(node, read, login="viewer:pw")[1][0]["error"].startswith("NOPERM")
    node.call("ACL", "SETUSER", "viewer", "off")
    assert query(node, read, target=me, login="viewer:pw")[0] == query(node, read, target=me)[0] == 401


def test_http_data_access(make_node: Make) -> None:
    node = make_node(cluster_enabled="no", protected_mode="no").start()
    node.call("ACL", "SETUSER", *VIEWER)
    public = {"Host": "console.example"}
    for setting, expected in ("auto", [200, 403, 403, 200]), ("yes", [200] * 4), ("no", [403] * 4):
        node.call("CONFIG", "SET", "http-data-access", setting)
        remote = [query(node, SCAN, headers=public, login=login)[0] for login in ("", "default:any", "viewer:pw")]
        assert [query(node, SCAN)[0], *remote] == expected, setting
    node.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
    node.call("SET", "key", "classified")
    for path in "/cluster.json", "/nodes/%s.json" % own_id(node):
        page = poll_until(lambda: '"text":"SET' in (body := get(node, path)[2]) and body, PATIENCE)
        assert "classified" not in page


def slow_sets(node: harness.Node, login: str = "") -> list[tuple[str, bool]]:
    """The text of each slow SET that /cluster.json lists, and whether it names the client."""
    return sorted((one["text"], "client" in one) for one in json.loads(get(node, "/cluster.json", login)[2])["slow"]
                  if one["text"].startswith("SET"))


@pytest.mark.parametrize("rules, shown", [("+slowlog|get ~* &*", True), ("+@all -slowlog ~* &*", False),
                                          ("+@all ~app:* &*", False), ("+@all %W~* &*", False),
                                          ("+@all ~* resetchannels", False), ("+@all ~* &* db=0", False)])
def test_slow_commands_need_the_right_to_read_everything(make_node: Make, rules: str, shown: bool) -> None:
    node = make_node(cluster_enabled="no", slowlog_log_slower_than=0).start()
    node.call("ACL", "SETUSER", *VIEWER, *rules.split())
    node.call("SET", "secret", "classified")
    assert poll_until(lambda: slow_sets(node, "viewer:pw"), PATIENCE) == [
        ("SET secret classified", True) if shown else ("SET", False)]
    assert ("classified" in get(node, "/nodes/%s.json" % own_id(node), "viewer:pw")[2]) <= shown


def test_slow_commands_do_not_reveal_a_renamed_command(make_node: Make) -> None:
    node = make_node(cluster_enabled="no", slowlog_log_slower_than=0, rename_command=["FLUSHALL", "sesame"]).start()
    node.call("ACL", "SETUSER", *VIEWER)
    node.call("sesame")
    node.call("SET", "key", "value")
    poll_until(lambda: slow_sets(node, "viewer:pw"), PATIENCE)
    assert "sesame" not in get(node, "/cluster.json", "viewer:pw")[2]


@pytest.mark.slow
def test_slow_commands_of_another_node_need_the_rights_there(make_cluster: MakeCluster) -> None:
    entry, other = make_cluster(2, cluster_node_timeout=60_000)
    entry.call("ACL", "SETUSER", *VIEWER, "+@all", "~*", "&*")
    other.call("ACL", "SETUSER", *VIEWER, "+@all", "~app:*", "&*")
    other.call("CONFIG", "SET", "slowlog-log-slower-than", 0)
    other.call("SET", "a", "classified")
    assert poll_until(lambda: slow_sets(entry, "viewer:pw"), PATIENCE) == [("SET", False)]
    other.call("ACL", "SETUSER", "viewer", "allkeys")
    poll_until(lambda: slow_sets(entry, "viewer:pw") == [("SET a classified", True)], PATIENCE)


def test_the_timeline_names_clients_only_to_who_may_read_it(make_node: Make) -> None:
    node = make_node(cluster_bootstrap="yes").start()
    node.call("ACL", "SETUSER", *VIEWER)
    node.call("CONFIG", "SET", "maxmemory", "1gb")

    def kinds(login: str) -> set[str]:
        return {event["kind"] for event in json.loads(get(node, "/cluster.json", login)[2])["events"]}

    poll_until(lambda: {"user", "config"} <= kinds(""), PATIENCE)
    assert not {"user", "config"} & kinds("viewer:pw")
    node.call("ACL", "SETUSER", "viewer", "+cluster|timeline")
    assert {"user", "config"} <= kinds("viewer:pw")


@pytest.mark.slow
def test_the_console_is_no_way_around_client_certificates(make_node: Make, tmp_path: pathlib.Path) -> None:
    node = make_node(cluster_enabled="no", http_plain_logins="yes", **Site(tmp_path).directives(harness.free_port()))
    node.directives["port"] = 0
    node.launch().await_condition(lambda: get(node, "/readyz")[0] == 200, "is not ready")
    status, message = query(node, SCAN)
    assert status == 403 and "certificate" in message


@pytest.mark.slow
def test_another_node_checks_the_login_itself(make_cluster: MakeCluster) -> None:
    entry, other = make_cluster(2, cluster_node_timeout=60_000)
    other.call("SET", "a", "value")

    def read() -> tuple[int, Any]:
        return query(entry, ("GETRANGE", "a", 0, 9), target=other.node_id(), login="viewer:pw")

    entry.call("ACL", "SETUSER", *VIEWER, "+@read", "~*")
    poll_until(lambda: "refused the login: WRONGPASS" in read()[1], PATIENCE)
    other.call("ACL", "SETUSER", *VIEWER, "+@read")
    assert read()[1][0]["error"].startswith("NOPERM")
    other.call("ACL", "SETUSER", "viewer", "~*")
    assert read() == (200, [b"value"])


@pytest.mark.slow
def test_another_node_is_reached_with_tls_and_may_hang(make_node: Make, tmp_path: pathlib.Path) -> None:
    site = Site(tmp_path)
    entry, other = clusters.form(make_node(cluster_node_timeout=60_000, **site.directives(harness.free_port()))
                                 for _ in range(2))
    target = other.node_id()
    other.call("RPUSH", "a", *["x" * 16_000] * 100)
    poll_until(lambda: query(entry, ("LRANGE", "a", 0, 99), target=target) == (200, [[b"x" * 16_000] * 100]), PATIENCE)
    assert int(other.info("stats")["tls_handshakes"]) > 0
    with frozen(other), concurrent.futures.ThreadPoolExecutor(12) as pool:
        results = [pool.submit(query, entry, SCAN, target=target) for _ in range(12)]
        assert next(concurrent.futures.as_completed(results)).result()[0] == 429
        assert get(entry, "/livez")[0] == 200
        assert {result.result()[0] for result in results} == {429, 502}
    poll_until(lambda: query(entry, SCAN, target=target)[0] == 200, PATIENCE)


@pytest.mark.slow
@pytest.mark.parametrize("directives", [{"cluster_bootstrap": "yes"}, {"cluster_enabled": "no"}],
                         ids=["cluster", "standalone"])
def test_the_history_survives_a_crash(make_node: Make, directives: dict[str, str]) -> None:
    node = make_node(**directives).start()
    node.await_condition(lambda: node.call("MSET", *(word for i in range(77) for word in ("{a}%d" % i, i))), "is down")
    file = node.folder / "console.history"
    poll_until(lambda: file.exists() and struct.pack("<f", 77) in file.read_bytes(), PATIENCE)
    node.kill()
    node.start()
    assert '"keys":77.0' in get(node, "/history/cluster.json")[2]
    poll_until(lambda: '"keys":77.0' in get(node, "/history/%s.json" % own_id(node))[2], PATIENCE)

    assert node.terminate() == 0
    file.write_bytes(file.read_bytes()[:-1])
    node.start()
    assert '"keys":77.0' not in get(node, "/history/cluster.json")[2]
    poll_until(lambda: "console.history: it is damaged" in node.log_text(), PATIENCE)
