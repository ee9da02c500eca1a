"""The filters of CLIENT LIST and CLIENT KILL, and CLIENT CAPA redirect."""

import contextlib

import pytest

import peers
import resp
from conftest import skein_only
from support.replicas import follow
from support.waits import await_that

pytestmark = skein_only

SETUP = {
    "me": [],
    "library": ["CLIENT SETINFO LIB-NAME lib", "CLIENT SETINFO LIB-VER 1.2", "SELECT 2"],
    "capable": ["CLIENT CAPA future redirect", "CLIENT NO-TOUCH ON", "CLIENT NO-EVICT ON"],
    "queuing": ["CLIENT NO-TOUCH ON", "MULTI"],
    "subscriber": ["SUBSCRIBE channel"],
}
NEGATABLE = """ID {library}; ID {library} {capable} 99999; TYPE pubsub; TYPE NORMAL; TYPE primary; USER default;
    ADDR {addr}; LADDR {laddr}; IP 127.0.0.1; IP 127.0.0; NAME library; NAME none; LIB-NAME lib; LIB-VER 1.2; DB 2;
    DB 0; FLAGS T; FLAGS Te; FLAGS N; FLAGS xP; CAPA r""".split(";")
FILTERS = NEGATABLE + ["NOT-" + words.strip() for words in NEGATABLE] + """SKIPME yes; SKIPME no; MAXAGE 9999;
    IDLE 9999; FLAGS T NOT-CAPA r; ID {library} {capable} DB 0; DB 2 DB 0; NOT-ID {library} NOT-ID {me}""".split(";")


@pytest.fixture
def start(make_node):
    return lambda **directives: make_node(cluster_enabled="no", client_loops=3, **directives).start()


def listed(client: resp.Client, *words) -> list[dict[str, str]]:
    return [dict(pair.split("=", 1) for pair in line.split())
            for line in client.call("CLIENT", "LIST", *words).decode().splitlines()]


@contextlib.contextmanager
def population(node):
    """Yields the client "me", and a function that fills in the placeholders of a filter."""
    with contextlib.ExitStack() as stack:
        clients = {name: stack.enter_context(node.client()) for name in SETUP}
        for name, lines in SETUP.items():
            clients[name].pipeline([("CLIENT", "SETNAME", name), *map(str.split, lines)])
        await_that(lambda: len(listed(clients["me"])) == len(SETUP))
        rows = {row["name"]: row for row in listed(clients["me"])}
        values = rows["library"] | {name: row["id"] for name, row in rows.items()}
        yield clients["me"], lambda text: text.format(**values).split()


@pytest.mark.extras
def test_client_list_selects_as_valkey_does(start):
    def selections(node) -> dict[str, set[str]]:
        with population(node) as (me, words):
            return {text: {row["name"] for row in listed(me, *words(text))} for text in FILTERS}

    assert selections(start()) == selections(start(binary=peers.valkey()))


def test_client_kill_closes_what_client_list_selects_except_the_caller(start):
    node = start()
    for text in (text for text in FILTERS if "SKIPME no" not in text):
        with population(node) as (me, words):
            selected = {row["name"] for row in listed(me, *words(text))} - {"me"}
            assert me.call("CLIENT", "KILL", *words(text)) == len(selected), text
            assert {row["name"] for row in listed(me)} == set(SETUP) - selected, text


def test_age_and_idle_time(start):
    node = start()
    with node.client() as me, node.client() as idle:
        idle.call("CLIENT", "SETNAME", "idle")
        await_that(lambda: [row["name"] for row in listed(me, "IDLE", 1)] == ["idle"])
        await_that(lambda: len(listed(me, "MAXAGE", 1)) == 2)
        assert me.call("CLIENT", "KILL", "MAXAGE", 1) == 1 and idle.at_end()
        assert me.call("CLIENT", "KILL", "MAXAGE", 1, "SKIPME", "no") == 1 and me.at_end()


@pytest.mark.parametrize("peer, script", [
    (peers.redis, """KILL MAXAGE x; KILL MAXAGE 0; KILL ID x; KILL ID 0; KILL ID 9999 x; KILL ID 9999 SKIPME x;
        KILL ID 9999 SKIPME; KILL TYPE x; KILL USER x; KILL x; LIST ID x; LIST ID 0; LIST ID 9999 x; LIST ID;
        LIST TYPE x; LIST TYPE normal x"""),
    (peers.valkey, """LIST NOT-ID 0; LIST NOT-ID x; LIST NOT-TYPE x; LIST NOT-USER x; LIST IDLE x; LIST IDLE 0;
        LIST FLAGS z; LIST NOT-FLAGS z; LIST DB x; LIST DB 16; LIST NOT-DB -1; LIST CAPA x; LIST NOT-CAPA x;
        LIST NOT-IDLE 1; LIST NOT-SKIPME yes; KILL ID 9998 9999"""),
], ids=["redis", "valkey"])
def test_errors(start, peer, script):
    commands = [["CLIENT", *line.split()] for line in script.split(";")]
    with start().client() as ours, start(binary=peer()).client() as theirs:
        assert list(map(repr, ours.pipeline(commands))) == list(map(repr, theirs.pipeline(commands)))


@pytest.mark.extras
def test_a_replica_redirects_as_valkey_does(start):
    script = """CLIENT CAPA redirect; GET k; SET k v; DBSIZE; FLUSHALL; PUBLISH c m; WATCH k; PING; MULTI; GET k; EXEC;
        MULTI; PING; EXEC; EVAL return(1) 1 k; EVAL_RO return(1) 1 k; READONLY; GET k; SET k v; READWRITE;
        RESET; GET k"""

    def answers(binary) -> list[str]:
        primary, replica = (start(binary=binary, repl_diskless_sync_delay=0) for _ in range(2))
        follow(replica, primary)
        assert replica.call("GET", "k") is None
        with replica.client() as client:
            replies = client.pipeline([line.split() for line in script.split(";")])
        return [repr(reply).replace(str(primary.port), "PORT") for reply in replies]

    ours = answers(None)
    assert ours == answers(peers.valkey())
    assert "REDIRECT 127.0.0.1:PORT" in ours[1]


def test_a_demoted_primary_redirects_blocked_clients_and_transactions(start):
    node, primary = start(), start()
    with node.client() as blocked, node.client() as queuing:
        for client in (blocked, queuing):
            client.call("CLIENT", "CAPA", "redirect")
        blocked.send("BLPOP", "list", 0)
        queuing.pipeline([("MULTI",), ("GET", "k")])
        await_that(lambda: node.info()["blocked_clients"] == "1")
        follow(node, primary)
        queuing.send("EXEC")
        for client in (blocked, queuing):
            with pytest.raises(resp.Error, match="^REDIRECT 127.0.0.1:%d$" % primary.port):
                client.reply()
        node.call("REPLICAOF", "NO", "ONE")
        assert queuing.call("SET", "k", "v") == b"OK"
