"""The chart's controller and preStop hook, with real nodes that have no volumes. tests/deploy uses Kubernetes."""

import json
import pathlib
from collections.abc import Iterator

import pytest
from redis.cluster import RedisCluster

from conftest import skein_only
from support.admin_tool import Factory
from support.fake_kubernetes import StatefulSet

pytestmark = [skein_only, pytest.mark.slow]
KEYS = 100
in_each_mode = pytest.mark.parametrize("pods", ["default", "replica", "quorum"], indirect=True)


@pytest.fixture
def pods(make_node: Factory, tmp_path: pathlib.Path, request: pytest.FixtureRequest) -> Iterator[StatefulSet]:
    """Two shards, of which the second is entirely on the last two pods."""
    with StatefulSet(make_node, tmp_path, getattr(request, "param", "default")) as made:
        made.apply(1)
        made.settle()
        with RedisCluster(host="127.0.0.1", port=made.port) as client:
            for number in range(KEYS):
                client.set("key:%d" % number, number)
        made.apply(2)
        made.settle()
        made.wait(lambda: b"joining_primaries:\r\n" in made.pods[0].node.call("CLUSTER", "DRAIN", "STATUS"))
        await_all_keys(made)
        yield made


def await_all_keys(pods: StatefulSet) -> None:
    pods.settle()
    pods.wait(lambda: sum(pod.node.call("DBSIZE") for pod in pods.pods.values()) == 2 * KEYS)


@in_each_mode
def test_pods_that_are_deleted_at_once_are_drained_first(pods: StatefulSet) -> None:
    pods.apply(1)
    await_all_keys(pods)


@pytest.mark.parametrize("status", [401, 403, 404])
def test_a_denial_does_not_end_a_drain(pods: StatefulSet, status: int) -> None:
    """An API server that has just restarted denies everything."""
    assert pods.controller
    pods.controller.kill()
    pods.refusal, pods.size = status, 2
    pods.wait(lambda: pods.refused > 20 or any(pod.signalled for pod in pods.pods.values()))
    assert len(pods.pods) == 4 and not any(pod.signalled for pod in pods.pods.values())
    pods.refusal = 0
    pods.apply(1)
    await_all_keys(pods)


def test_the_controller_drains_pods_before_it_lowers_the_size(pods: StatefulSet) -> None:
    pods.apply(1, "--set-sizes")
    pods.wait(lambda: pods.size == 2)
    assert [pods.pods[ordinal].node.cluster_info()["cluster_size"] for ordinal in (0, 1)] == ["1", "1"]
    await_all_keys(pods)
    pods.apply(2, "--set-sizes")
    pods.wait(lambda: pods.size == 4)
    await_all_keys(pods)
    assert pods.events == []


def test_a_restart_waits_for_the_disruption_budget_and_is_no_progress(pods: StatefulSet) -> None:
    def renewals() -> int:
        return sum(one["type"] == "Progressing" for one in pods.conditions)

    pods.wait(lambda: pods.conditions[-1]["reason"] == "Ready")
    before, pods.available_for, pods.budget, pods.revision = renewals(), 2, False, "second"
    pods.wait(lambda: pods.refused > 6 or any(pod.deleted for pod in pods.pods.values()))
    assert not any(pod.deleted for pod in pods.pods.values())
    assert "refused with 429" in pods.conditions[-1]["message"]
    assert renewals() == before + 3  # Only the first one after the probe has failed starts the clock.
    pods.budget = True
    await_all_keys(pods)
    assert renewals() >= before + 6


def test_a_waiting_pod_is_not_stopped_while_another_terminating_one_is_down(pods: StatefulSet) -> None:
    down, waiting = pods.pods[2], pods.pods[3]
    down.node.kill()
    down.stuck = waiting.stuck = down.deleted = waiting.deleted = True
    listed = pods.listings
    pods.wait(lambda: pods.listings > listed + 24 or not waiting.node.is_running())
    assert waiting.node.is_running()
    down.stuck = False
    pods.wait(lambda: not waiting.node.is_running())
    waiting.stuck = False
    await_all_keys(pods)


def test_a_frozen_terminating_pod_does_not_hold_up_another_shard(pods: StatefulSet) -> None:
    frozen, waiting = (next(pod for pod in (pods.pods[first], pods.pods[first + 1])
                            if pod.node.call("ROLE")[0] == b"slave") for first in (2, 0))
    frozen.node.freeze()
    frozen.stuck = waiting.stuck = frozen.deleted = waiting.deleted = True
    pods.wait(lambda: not waiting.node.is_running())
    frozen.node.kill()
    frozen.stuck = waiting.stuck = False
    await_all_keys(pods)


def test_a_replica_that_is_behind_stops_before_its_primary(pods: StatefulSet) -> None:
    replica, primary = pods.pods[2], pods.pods[3]
    if primary.node.call("ROLE")[0] != b"master":
        primary.node.call("CLUSTER", "FAILOVER")
    pods.wait(lambda: replica.node.info("replication").get("master_link_status") == "up")
    replica.node.call("CONFIG", "SET", "masteruser", "nobody", "masterauth", "wrong")
    primary.node.call("CLIENT", "KILL", "TYPE", "replica")
    pods.wait(lambda: not replica.ready)
    replica.stuck = primary.stuck = replica.deleted = primary.deleted = True
    pods.wait(lambda: not (replica.node.is_running() and primary.node.is_running()))
    assert primary.node.is_running()
    replica.stuck = False
    pods.wait(lambda: not primary.node.is_running())
    primary.stuck = False
    await_all_keys(pods)


def test_waiting_pods_of_different_shards_stop_together(pods: StatefulSet) -> None:
    pods.apply(3)
    await_all_keys(pods)
    pods.wait(lambda: all(pod.node.cluster_info()["cluster_quorum_voters"] == "5" for pod in pods.pods.values()))
    assert pods.controller
    pods.controller.kill()
    waiting = [pods.pods[1], pods.pods[3]]
    for pod in waiting:
        pod.stuck = pod.deleted = True
    pods.apply(3)
    pods.wait(lambda: not any(pod.node.is_running() for pod in waiting))
    pods.wait(lambda: "Stopping" in (pods.folder / "log").read_text())
    assert "Stopping kv-3, kv-1." in (pods.folder / "log").read_text()
    for pod in waiting:
        pod.stuck = False
    await_all_keys(pods)


def test_a_change_reaches_all_pods_but_only_through_its_own_controller(pods: StatefulSet) -> None:
    own, pods.checksum = pods.checksum, "other"
    pods.revision = "second"
    pods.wait(lambda: "has other values" in pods.state())
    assert not any(pod.deleted for pod in pods.pods.values())
    pods.checksum = own
    await_all_keys(pods)


@pytest.mark.parametrize("pods", ["replica"], indirect=True)
@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_a_release_changes_to_the_default_mode(pods: StatefulSet, appendonly: str) -> None:
    pods.apply(2, revision="second")
    pods.commit, pods.appendonly = "in-sync", appendonly
    await_all_keys(pods)
    pods.wait(lambda: {pod.node.cluster_info()["cluster_quorum_state"] for pod in pods.pods.values()} == {"on"})


def test_two_pods_replace_each_other(pods: StatefulSet) -> None:
    """The primary is the only voter, and its successor comes back as another node."""
    pods.apply(1)
    await_all_keys(pods)
    pods.revision = "second"
    await_all_keys(pods)
    with RedisCluster(host="127.0.0.1", port=pods.port) as client:
        assert client.incr("key:1") == 2


def test_scaling_down_by_hand_is_reported_and_undone(pods: StatefulSet) -> None:
    pods.size = 2
    pods.wait(lambda: pods.size == 4)
    await_all_keys(pods)
    (event,) = pods.events
    assert "kv was scaled to 2, but the chart's values need 4 pods" in event


@in_each_mode
def test_pods_that_were_added_by_hand_are_forgotten_dead_or_alive(pods: StatefulSet) -> None:
    pods.size = 6
    pods.settle()
    pods.pods[5].node.kill()
    pods.size = 4
    await_all_keys(pods)


def test_a_removed_shard_is_not_forgotten(pods: StatefulSet) -> None:
    for ordinal in (2, 3):
        pods.pods[ordinal].node.kill()
    pods.apply(1)
    pods.wait(lambda: "kv-2 is" in pods.state() and "still has slots" in pods.state())
    assert pods.pods[0].node.cluster_info()["cluster_known_nodes"] == "4"


def test_scaling_to_zero_stops_the_pods(pods: StatefulSet) -> None:
    pods.size = 0
    pods.wait(lambda: not pods.pods and pods.events)
    assert pods.size == 0 and "only if they have volumes" in pods.events[0]


def test_kubectl_forgets_the_size_and_nothing_else(make_node: Factory, tmp_path: pathlib.Path) -> None:
    """Otherwise it would reset the size to 1 when a later manifest omits it."""
    record = "kubectl.kubernetes.io/last-applied-configuration"
    spec = {"template": {"metadata": {"labels": {"replicas": "<é>"}}, "spec": {"runAsUser": 1000680000, "a": [False]}}}
    with StatefulSet(make_node, tmp_path) as pods:
        pods.annotations[record] = json.dumps({"spec": {"replicas": 2, **spec}})
        pods.apply(1)
        pods.settle()
        assert json.loads(pods.annotations[record], parse_float=str) == {"spec": spec} and pods.size == 2


def test_only_missing_secrets_are_generated(make_node: Factory, tmp_path: pathlib.Path) -> None:
    with StatefulSet(make_node, tmp_path) as pods:
        pods.secret["cluster-secret"] = "given"
        pods.apply(1, "--secret=kv", "--generate=cluster-secret", "--generate=password")
        pods.wait(lambda: "password" in pods.secret)
        password = pods.secret["password"]
        pods.settle()
        assert len(password) == 64 and pods.secret == {
            "cluster-secret": "given", "password": password,
            "auth.conf": "requirepass %s\nmasterauth %s\n" % (password, password)}
