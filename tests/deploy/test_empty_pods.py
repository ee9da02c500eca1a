"""Pods whose successors start without data, while clients write."""

import binascii
import re

import pytest

from kubernetes.cluster import wait_for
from kubernetes.release import Release, is_ready

KEYS = 300
# Long enough that a successor which is ready too early is seen to be so, before its predecessor counts as failed.
WITHOUT_VOLUMES = ("persistence.enabled=false", "nodeTimeout=10000")


def first_shard(release: Release) -> list[str]:
    """The primary, then its replica."""
    primary, replicas = min(release.shards().items())
    return [primary, *replicas]


def await_no_former_nodes(release: Release) -> None:
    pods = sorted(release.pods())

    def forgotten() -> bool:
        for pod in pods:
            assert sorted(node.pod for node in release.nodes(pod)) == pods, release.ask(pod, "CLUSTER", "NODES")
        return True

    wait_for("the replaced nodes to be forgotten", forgotten)


class TestWithoutVolumes:
    @pytest.fixture(scope="class")
    def release(self, shared_release: Release) -> Release:
        shared_release.install(*WITHOUT_VOLUMES)
        shared_release.fill(KEYS)
        return shared_release

    def test_a_successor_is_ready_only_with_the_data(self, release: Release) -> None:
        primary, replica = first_shard(release)
        keys = sorted(release.ask(primary, "KEYS", "key:*"))
        with release.writing("a replica replaced"):
            release.delete_pods(replica)
            pod = wait_for("the successor", lambda: is_ready(found := release.pods()[replica]) and found)
            # DNS may still have the old address.
            held = release.namespace.client.request("ask", host=pod["status"]["podIP"], access=release.access,
                                                    words=["KEYS", "key:*"])
            release.settle()
        assert keys and sorted(held) == keys

    def test_permitted_evictions_keep_the_data(self, release: Release) -> None:
        before = release.incarnations()
        primary, replica = first_shard(release)
        with release.writing("both pods of a shard evicted"):
            for pod in (replica, primary):
                wait_for("permission to evict " + pod, lambda: release.namespace.evict(pod))
            release.await_successors({pod: before[pod] for pod in (replica, primary)})
            release.settle()
        assert release.readable(KEYS) == KEYS
        await_no_former_nodes(release)


def test_a_rolling_update_without_volumes_needs_no_min_ready_seconds(release: Release) -> None:
    """Before Kubernetes 1.34, rolling updates of the chart's StatefulSets ignore that field."""
    release.install(*WITHOUT_VOLUMES, "primaries=1", "rollout.guarded=false")
    release.fill(KEYS)
    before = release.incarnations()
    release.namespace.kubectl("patch", "statefulset/kv-skein", '--patch={"spec": {"minReadySeconds": 0}}')
    with release.writing("rolling update without volumes"):
        release.namespace.kubectl("rollout", "restart", "statefulset/kv-skein")
        release.await_successors(before)
        release.settle()
    assert release.readable(KEYS) == KEYS


@pytest.mark.parametrize("volumes", ["false", "true"])
def test_a_rolling_update_loses_nothing_with_quorum_in_memory(release: Release, volumes: str) -> None:
    """Only the readiness probe holds Kubernetes back."""
    release.install("writeCommit=quorum-memory", "persistence.enabled=" + volumes, "primaries=2",
                    "rollout.guarded=false")
    release.fill(KEYS)
    before = release.incarnations()
    release.namespace.kubectl("patch", "statefulset/kv-skein", '--patch={"spec": {"minReadySeconds": 0}}')
    with release.writing("rolling update with quorum-memory"):
        release.namespace.kubectl("rollout", "restart", "statefulset/kv-skein")
        release.await_successors(before)
        release.settle()
    assert release.readable(KEYS) == KEYS


def test_a_node_that_is_replaced_with_its_volume_is_forgotten(release: Release) -> None:
    release.install()
    with release.writing("a primary replaced with its volume"):
        release.delete_pods(first_shard(release)[0], volumes=True)
        release.settle()
        await_no_former_nodes(release)


@pytest.mark.parametrize("volumes", [False, True], ids=["without volumes", "with volumes"])
def test_a_lost_shard_is_replaced(release: Release, volumes: bool) -> None:
    """Without volumes this is automatic. With them, the data might return, so the operator decides."""
    def total(metric: str) -> float:
        return sum(float(value) for pod in survivors
                   for value in re.findall(r"^%s(?:\{.*\})? (\S+)" % metric, release.metrics(pod), re.MULTILINE))

    release.install("persistence.enabled=" + str(volumes).lower())
    release.fill(KEYS)
    shard = first_shard(release)
    survivors = sorted(set(release.pods()) - set(shard))
    lost_keys = release.ask(shard[0], "DBSIZE")
    ((first, last),) = [map(int, slots.split("-")) for node in release.nodes() if node.pod == shard[0]
                        for slots in node.slots]
    with release.writing("a shard lost", may_lose=True) as report:
        release.delete_pods(*shard, volumes=volumes)
        if volumes:
            wait_for("the loss to be reported", lambda: total("skein_cluster_lost_shards"))
            assert release.info(survivors[0], "CLUSTER", "INFO")["cluster_state"] == "fail"
            release.ask(survivors[0], "CLUSTER", "REPLACE-LOST-SHARDS")
        release.settle()
    assert report.lost and all(first <= binascii.crc_hqx(key.encode(), 0) % 16384 <= last for key in report.lost)
    assert release.readable(KEYS) == KEYS - lost_keys
    await_no_former_nodes(release)
    assert total("skein_cluster_lost_shards") == 0
    assert sum(int(release.info(pod, "CLUSTER", "INFO")["cluster_lost_shards_replaced"]) for pod in release.pods()) > 0
