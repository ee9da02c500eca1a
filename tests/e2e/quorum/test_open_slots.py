"""Key-by-key migration between governed shards: the commands, and redis-cli --cluster."""

import concurrent.futures
import contextlib
import threading

import pytest

import resp
from conftest import skein_only
from support import clusters, harness, proxies, scaled, typed_keys
from support.cluster_tool import redis_cli
from support.migrations import fill, tags_of
from support.open_slots import (SLOT, TAG, Router, address, form_pair, held, is_open, ledger_at_work, make_nodes,
                                migrate, open_slot, set_slot)
from support.other_release import OtherRelease
from support.quorum import SAFE_NODE_TIMEOUT, SETTINGS, MakeNode, await_in_sync, await_state, field, logs
from support.waits import await_that

pytestmark = skein_only
KEYS = ["%s%d" % (TAG, number) for number in range(10)]


def start(make_node: MakeNode, roles: str = "PPP", mode: str = "in-sync") -> list[harness.Node]:
    nodes = make_nodes(make_node, len(roles), write_commit=mode, cluster_node_timeout=SAFE_NODE_TIMEOUT)
    clusters.form(nodes, roles)
    await_state(nodes, "off" if mode == "memory" else "on")
    return nodes


def half_move(source: harness.Node, target: harness.Node, moved: int) -> None:
    for key in KEYS:
        source.call("SET", key, key)
    open_slot(source, target)
    if moved:
        assert migrate(source, target, KEYS[:moved]) == b"OK"


def assert_owns_all(owner: harness.Node, nodes: list[harness.Node]) -> None:
    assert owner.call("MGET", *KEYS) == [key.encode() for key in KEYS]
    await_that(lambda: not any(map(is_open, nodes)) and sum(map(held, nodes)) == len(KEYS), lambda: logs(nodes))


@pytest.mark.core
@pytest.mark.parametrize("mode", ["in-sync", "quorum", "quorum-memory"])
def test_a_slot_moves_key_by_key(make_node: MakeNode, mode: str) -> None:
    source, target, other = nodes = start(make_node, mode=mode)
    half_move(source, target, 4)
    assert source.call("GET", KEYS[-1]) == KEYS[-1].encode()
    with pytest.raises(resp.Error, match="ASK %d %s" % (SLOT, address(target))):
        source.call("GET", KEYS[0])
    for node in (target, source):
        with pytest.raises(resp.Error, match="still hold keys"):
            set_slot(node, "NODE", target)
    migrate(source, target, KEYS[4:])
    for node in (other, target, source):
        assert node.call("CLUSTER", "SETSLOT", SLOT, "NODE", target.node_id(), "TIMEOUT", 20000) == b"OK"
    assert_owns_all(target, nodes)


def test_the_source_may_be_told_first_and_alone(make_node: MakeNode) -> None:
    source, target, _ = nodes = start(make_node)
    source.call("MSET", *(word for key in KEYS for word in (key, key)))
    set_slot(source, "MIGRATING", target)
    with pytest.raises(resp.Error, match="not known to import"):
        migrate(source, target, KEYS, timeout_ms=50)
    set_slot(target, "IMPORTING", source)
    migrate(source, target, KEYS)
    set_slot(source, "NODE", target)
    assert_owns_all(target, nodes)


def test_an_empty_slot_is_handed_over_before_the_source_has_seen_the_import(make_node: MakeNode) -> None:
    source, target, _ = start(make_node)
    set_slot(source, "MIGRATING", target)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        giving = pool.submit(set_slot, source, "NODE", target)
        set_slot(target, "IMPORTING", source)
        giving.result()
    assert target.call("SET", KEYS[0], "here") == b"OK"


@pytest.mark.core
def test_the_target_takes_no_key_before_the_source_has_opened_the_slot(make_node: MakeNode) -> None:
    source, target, _ = start(make_node)
    source.call("SET", KEYS[0], "kept")
    set_slot(target, "IMPORTING", source)
    with pytest.raises(resp.Error, match="from an owner that is MIGRATING"):
        migrate(source, target, KEYS[:1])
    with target.client() as client:
        assert "MOVED" in str(client.pipeline([("ASKING",), ("SET", KEYS[0], "lost")])[1])
    with pytest.raises(resp.Error, match="still hold keys|not being migrated"):
        set_slot(target, "NODE", target)
    set_slot(target, "STABLE")
    assert not is_open(target) and source.call("GET", KEYS[0]) == b"kept"


@pytest.mark.core
def test_stable_brings_the_keys_back(make_node: MakeNode) -> None:
    source, target, _ = nodes = start(make_node)
    content = fill(source, [SLOT], 600)
    open_slot(source, target)
    migrate(source, target, list(content)[:500])
    set_slot(target, "STABLE")
    set_slot(source, "STABLE")
    assert typed_keys.content(source) == content
    await_that(lambda: held(target) == 0 and not any(map(is_open, nodes)))


@pytest.mark.parametrize("moved", [0, 2, 8, 10])
def test_fix_closes_an_open_slot(make_node: MakeNode, moved: int) -> None:
    source, target, _ = nodes = start(make_node)
    half_move(source, target, moved)
    redis_cli("fix", address(source), "--cluster-yes")
    assert_owns_all(source if moved == 2 else target, nodes)


@pytest.mark.parametrize("side", ["IMPORTING", "MIGRATING"])
def test_fix_closes_a_slot_that_one_side_has_opened(make_node: MakeNode, side: str) -> None:
    source, target, _ = nodes = start(make_node)
    source.call("MSET", *(word for key in KEYS for word in (key, key)))
    set_slot(*((target, side, source) if side == "IMPORTING" else (source, side, target)))
    redis_cli("fix", address(source), "--cluster-yes")
    assert_owns_all(source, nodes)


def test_a_slot_without_an_owner_is_assigned(make_node: MakeNode) -> None:
    first, second, _ = nodes = start(make_node)
    first.call("CLUSTER", "DELSLOTS", SLOT)
    await_that(lambda: second.call("CLUSTER", "SETSLOT", SLOT, "NODE", second.node_id()))
    clusters.await_whole(nodes)
    assert SLOT in scaled.slots(second)
    assert second.call("CLUSTER", "BUMPEPOCH").startswith(b"STILL ")


@pytest.mark.core
def test_a_slot_that_is_open_when_the_mode_begins_is_adopted(make_node: MakeNode) -> None:
    source, target, _ = nodes = start(make_node, mode="memory")
    source.call("SET", TAG + "twice", 1)
    half_move(source, target, 4)
    # As after a MIGRATE that has timed out, the target has a copy of a key that the source keeps.
    source.call("MIGRATE", "127.0.0.1", target.port, TAG + "twice", 0, 20000, "COPY")
    for node in nodes:
        node.call("CONFIG", "SET", "write-commit", "in-sync")
    await_state(nodes, "on")
    router = Router(nodes)
    assert router.call("DEL", TAG + "twice") == 1
    assert [router.call("GET", key) for key in (TAG + "twice", KEYS[0])] == [None, KEYS[0].encode()]
    router.close()
    migrate(source, target, KEYS[4:])
    set_slot(target, "NODE", target)
    assert_owns_all(target, nodes)


def test_a_slot_is_served_again_when_its_target_is_forgotten(make_node: MakeNode) -> None:
    source, _, _, target = start(make_node, "PPPS")
    half_move(source, target, 4)
    target_id = target.node_id()
    target.kill()
    with pytest.raises(resp.Error, match="CLUSTER FORGET|INDOUBT"):
        source.call("CLUSTER", "SETSLOT", SLOT, "STABLE", "TIMEOUT", 100)
    await_that(lambda: source.call("CLUSTER", "FORGET", target_id))
    await_that(lambda: not is_open(source))
    assert source.call("MGET", KEYS[0], KEYS[-1]) == [None, KEYS[-1].encode()]


@pytest.mark.slow
def test_the_limit_of_open_slots_is_explained(make_node: MakeNode) -> None:
    source, target, _ = start(make_node)
    limit = 31
    for slot in range(limit):
        open_slot(source, target, slot)
    for node, action, peer in ((target, "IMPORTING", source), (source, "MIGRATING", target)):
        with pytest.raises(resp.Error, match="TRYAGAIN .* %d at a time.* Finish or cancel one" % limit):
            node.call("CLUSTER", "SETSLOT", limit, action, peer.node_id(), "TIMEOUT", 100)
    set_slot(target, "NODE", target, 0)
    open_slot(source, target, limit)
    set_slot(source, "STABLE", slot=1)
    open_slot(source, target, limit + 1)


def test_no_slot_opens_while_a_node_could_not_read_the_configuration(make_node: MakeNode) -> None:
    with contextlib.ExitStack() as stack:
        # Each node appears to the other as one of release 0.5.0.
        paths = {port: stack.enter_context(OtherRelease(port + 10000, proxies.SECRET, minor=5))
                 for port in (harness.free_port(), harness.free_port())}
        source, target = nodes = clusters.form(
            make_node(**SETTINGS, cluster_secret=proxies.SECRET, port=port, cluster_announce_bus_port=path.port)
            for port, path in paths.items())
        await_state(nodes, "on")
        with pytest.raises(resp.Error, match="upgrade it, or use CLUSTER MIGRATESLOTS"):
            set_slot(source, "MIGRATING", target)


@pytest.mark.slow
def test_redis_cli_adds_fills_empties_and_removes_a_shard(make_node: MakeNode) -> None:
    nodes = start(make_node)
    primary, replica = clusters.start(make_nodes(make_node, 2, cluster_node_timeout=SAFE_NODE_TIMEOUT))
    entry = address(nodes[0])
    redis_cli("add-node", address(primary), entry)
    clusters.await_whole([*nodes, primary])
    redis_cli("add-node", address(replica), entry, "--cluster-slave", "--cluster-master-id", primary.node_id())
    everyone = [*nodes, primary, replica]
    clusters.await_whole(everyone)
    with ledger_at_work(everyone, [tag + str(number) for tag in tags_of(range(5)) for number in range(12)]) as ledger:
        redis_cli("reshard", entry, "--cluster-from", nodes[0].node_id(), "--cluster-to", primary.node_id(),
                  "--cluster-slots", 5, "--cluster-yes")
        assert set(scaled.slots(primary)) == set(range(5))
        await_in_sync(primary, replica)
        ledger.await_round()
        # Each weight is the number of slots that the node is to have.
        weights = [len(scaled.slots(nodes[0])) + 5, *(len(scaled.slots(node)) for node in nodes[1:]), 0]
        redis_cli("rebalance", entry, "--cluster-threshold", 0.001, "--cluster-weight",
                  *("%s=%d" % (node.node_id(), weight) for node, weight in zip(everyone, weights)))
        assert not scaled.slots(primary)
    await_that(lambda: field(primary, "in_sync") == "0")
    for node in (replica, primary):
        redis_cli("del-node", entry, node.node_id())
    clusters.await_whole(nodes)


def test_a_planned_failover_of_the_target_fails_no_command(make_node: MakeNode) -> None:
    nodes = make_nodes(make_node, 5, cluster_node_timeout=SAFE_NODE_TIMEOUT)
    (source, _), (target, successor) = form_pair(nodes)
    half_move(source, target, 1)

    def write_until_redirected(node: harness.Node, started: threading.Event) -> str:
        with node.client() as client:
            while (reply := client.pipeline([("ASKING",), ("SET", KEYS[0], "new")])[1]) == b"OK":
                started.set()
        started.set()
        return str(reply)

    started = threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        writing = pool.submit(write_until_redirected, target, started)
        await_that(started.is_set)
        successor.call("CLUSTER", "FAILOVER")
        assert writing.result() == "MOVED %d %s" % (SLOT, address(source))


@pytest.mark.parametrize("mode", ["in-sync", "memory"])
def test_a_watched_key_that_the_target_creates_aborts_the_transaction(make_node: MakeNode, mode: str) -> None:
    source, target = start(make_node, "PP", mode)
    source.call("SET", KEYS[0], "old")
    with source.client() as of_missing, source.client() as of_present:
        of_missing.call("WATCH", KEYS[1])
        of_present.call("WATCH", KEYS[0])
        open_slot(source, target)
        with contextlib.closing(Router([source, target])) as router:
            router.call("SET", KEYS[1], "new")
        transaction = [["MULTI"], ["APPEND", KEYS[0], "er"], ["EXEC"]]
        assert of_missing.pipeline(transaction)[-1] is None
        assert of_present.pipeline(transaction)[-1] == [len("older")]


def test_sort_does_not_take_moved_keys_for_missing(make_node: MakeNode) -> None:
    source, target = start(make_node, "PP")
    numbers = TAG + "numbers"
    source.call("RPUSH", numbers, 1, 0)
    half_move(source, target, 1)
    for option in ("BY", "GET"):
        with pytest.raises(resp.Error, match="^TRYAGAIN"):
            source.call("SORT", numbers, option, TAG + "*", "ALPHA")
    with source.client() as client:
        refused = client.pipeline([["MULTI"], ["SORT", numbers, "GET", TAG + "*"], ["LTRIM", numbers, 1, -1], ["EXEC"]])
        assert isinstance(refused[-1], resp.Error)
    assert source.call("SORT", numbers, "BY", "nosort", "GET", "#") == [b"1", b"0"]
    set_slot(source, "STABLE")
    assert source.call("SORT", numbers, "GET", TAG + "*") == [key.encode() for key in KEYS[:2]]
