"""SHUTDOWN SAFE and FAILOVER, the options of signals, and the OOM score."""

import pathlib
import signal

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.replicas import linked
from support.waits import await_that

pytestmark = skein_only


def shut_down(node, *options):
    with pytest.raises(ConnectionError):
        node.call("SHUTDOWN", *options)
    assert node.wait() == 0


@pytest.fixture
def pair(make_node):
    """A primary of all slots, and its replica, which no timeout promotes."""
    primary = make_node(cluster_bootstrap="yes", cluster_node_timeout=60000).start()
    replica = make_node(cluster_node_timeout=60000).start()
    primary.await_state("ok")
    clusters.meet(replica, primary)
    replica.call("CLUSTER", "REPLICATE", primary.node_id())
    await_that(lambda: linked(replica) and primary.call("CLUSTER", "REPLICAS", primary.node_id()))
    return primary, replica


@pytest.mark.parametrize("sent, directives, saved", [
    (signal.SIGTERM, {"shutdown_on_sigterm": "save"}, True),
    (signal.SIGINT, {"shutdown_on_sigterm": "save"}, False),
    (signal.SIGINT, {"shutdown_on_sigint": "nosave now", "save": "3600 1"}, False),
    (signal.SIGTERM, {"shutdown_on_sigint": "nosave now", "save": "3600 1"}, True)])
def test_each_signal_has_its_options(make_node, sent, directives, saved):
    node = make_node(cluster_enabled="no", **directives).start()
    node.call("SET", "k", "v")
    node.process.send_signal(sent)
    assert node.wait() == 0
    assert (node.folder / "dump.rdb").exists() == saved


def test_force_lets_a_signal_stop_a_node_that_cannot_save(make_node):
    node = make_node(cluster_enabled="no", shutdown_on_sigterm="save").start()
    (node.folder / "dump.rdb").mkdir()
    node.process.terminate()
    await_that(lambda: "not stopping" in node.log_text())
    with pytest.raises(resp.Error, match="SAVE and NOSAVE can't be used simultaneously"):
        node.call("CONFIG", "SET", "shutdown-on-sigterm", "save nosave")
    node.call("CONFIG", "SET", "shutdown-on-sigterm", "force default save")
    assert node.call("CONFIG", "GET", "shutdown-on-sigterm")[1] == b"save force"
    assert node.terminate() == 0


def test_safe_stops_only_a_node_without_slots(pair):
    primary, replica = pair
    for options in (["SAFE"], ["SAFE", "SAVE"], ["SAFE", "FAILOVER"]):
        with pytest.raises(resp.Error, match="Errors trying to SHUTDOWN"):
            primary.call("SHUTDOWN", *options)
    primary.call("CONFIG", "SET", "shutdown-on-sigterm", "safe")
    primary.process.terminate()
    await_that(lambda: primary.log_text().count("refused by SAFE") == 4)
    assert primary.call("SET", "k", "v") == b"OK"
    shut_down(replica, "SAFE")
    shut_down(primary, "SAFE", "FORCE")


@pytest.mark.parametrize("options, role", [(["NOW"], b"slave"), (["NOW", "FAILOVER"], b"master")])
def test_failover_overrides_now(pair, options, role):
    primary, replica = pair
    shut_down(primary, *options)
    assert replica.call("ROLE")[0] == role


def test_a_standalone_node_is_safe_to_stop_and_cannot_fail_over(make_node):
    node = make_node(cluster_enabled="no").start()
    with pytest.raises(resp.Error, match="only supported in cluster mode"):
        node.call("SHUTDOWN", "FAILOVER")
    with pytest.raises(resp.Error, match="syntax error"):
        node.call("SHUTDOWN", "ABORT", "SAFE")
    shut_down(node, "SAFE")


@pytest.mark.extras
def test_the_oom_score_follows_the_role(make_node):
    initial = int(pathlib.Path("/proc/self/oom_score_adj").read_text())
    if initial > 900:
        pytest.skip("there is no room above this process's score")
    node = make_node(cluster_enabled="no", oom_score_adj="yes", oom_score_adj_values="10 20 30").start()

    def await_score(score):
        file = pathlib.Path("/proc/%d/oom_score_adj" % node.process.pid)
        await_that(lambda: int(file.read_text()) == score, node.log_text)

    await_score(initial + 10)
    node.call("REPLICAOF", "127.0.0.1", harness.free_port())
    await_score(initial + 20)
    node.call("CONFIG", "SET", "oom-score-adj", "absolute", "oom-score-adj-values", "0 2000 0")
    await_score(1000)
    node.call("CONFIG", "SET", "oom-score-adj", "no")
    await_score(initial)
