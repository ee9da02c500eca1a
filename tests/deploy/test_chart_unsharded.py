"""On Kubernetes: sharding=false, the Service of the primary, a witness, and backups in object storage."""

import contextlib
import pathlib
from collections.abc import Callable, Iterator

import pytest

from kubernetes.cluster import Failed, wait_for
from kubernetes.local import LocalCluster
from kubernetes.namespace import Namespace
from kubernetes.release import Release
from release_tasks import back_up, endpoints
from support import object_store

Fault = Callable[[LocalCluster, Release, str], contextlib.AbstractContextManager[None]]


@contextlib.contextmanager
def planned(cluster: LocalCluster, release: Release, pod: str) -> Iterator[None]:
    release.namespace.client.request("ask", host=release.service + "-sentinel:26379", access=release.access,
                                     words=["SENTINEL", "FAILOVER", "mymaster"])
    yield


@contextlib.contextmanager
def dead(cluster: LocalCluster, release: Release, pod: str) -> Iterator[None]:
    cluster.kubectl("cordon", "node")  # so that it does not return before the failover
    try:
        with cluster.crashing([release.pods()[pod]]):
            release.namespace.kubectl("delete", "--wait=false", "pod/" + pod)
        yield
    finally:
        cluster.kubectl("uncordon", "node")


@contextlib.contextmanager
def paused(cluster: LocalCluster, release: Release, pod: str) -> Iterator[None]:
    (pid,) = cluster.pids([release.pods()[pod]])
    cluster.run("kill", "-STOP", pid)
    try:
        yield
    finally:
        cluster.run("kill", "-CONT", pid)


@contextlib.contextmanager
def partitioned(cluster: LocalCluster, release: Release, pod: str) -> Iterator[None]:
    """From the other nodes, the clients and the API server."""
    iptables = ["nsenter", "--net", "--target", *cluster.pids([release.pods()[pod]]), "iptables"]
    cluster.run(*iptables, "--append", "INPUT", "--in-interface", "eth0", "--jump", "DROP")
    cluster.run(*iptables, "--append", "OUTPUT", "--out-interface", "eth0", "--jump", "DROP")
    try:
        yield
    finally:
        cluster.run(*iptables, "--flush")


class TestTwoCopiesAndAWitness:
    @pytest.fixture(scope="class")
    def release(self, shared_release: Release) -> Release:
        shared_release.install("sharding=false", "witness.enabled=true")
        return shared_release

    @pytest.mark.parametrize("fault", [planned, dead, paused, partitioned])
    def test_the_service_follows_the_primary(self, local_cluster: LocalCluster, release: Release, fault: Fault) -> None:
        ((old, (new,)),) = release.shards().items()
        client, new_id = release.namespace.client, release.ask(new, "CLUSTER", "MYID")
        assert endpoints(release) == [old]
        with release.writing(fault.__name__):
            client.request("watch_arrivals", hosts=[release.host(new), release.service], access=release.access)
            with fault(local_cluster, release, old):
                direct, routed = wait_for("writes through the Service", lambda: client.request("arrivals", node=new_id))
                print("\n%s: the Service followed after %.2f s" % (fault.__name__, routed - direct))
                assert endpoints(release) == [new]
            release.settle()
        assert endpoints(release) == [new]

    def test_a_rolling_update(self, release: Release) -> None:
        before = release.incarnations()
        with release.writing("a rolling update"):
            release.upgrade("config.maxclients=5000", "service.annotations.note=x")
        assert not before.items() & release.incarnations().items()
        assert endpoints(release) == list(release.shards())
        assert "cluster_state:ok" in release.namespace.helm("test", release.name, "--logs")

    def test_the_budget_includes_the_witness(self, release: Release) -> None:
        (primary,) = release.shards()
        with release.writing("an eviction"):
            wait_for("the eviction", lambda: release.namespace.evict(primary))
            assert not release.namespace.evict("kv-skein-witness-0")
            release.settle()

    def test_only_the_number_of_replicas_can_change(self, release: Release) -> None:
        for values in (["witness.enabled=false"], ["witness.enabled=false", "sharding=true"]):
            with pytest.raises(Failed, match="was installed with 'sharding=false,witness.enabled=true"):
                release.upgrade(*values)
        with release.writing("resizing"):
            release.upgrade("replicasPerPrimary=2")
            release.upgrade("replicasPerPrimary=1")


# MinIO listens on the loopback interface of the cluster's node, so the Jobs that use it share that network.
NODE_NETWORK = """
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicy
metadata: {name: node-network}
spec:
  matchConstraints: {resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [pods]}]}
  matchConditions: [{name: s3, expression: 'has(object.spec.volumes) && object.spec.volumes.exists(v, v.name == "s3")'}]
  reinvocationPolicy: Never
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: '[JSONPatch{op: "add", path: "/spec/hostNetwork", value: true},
                      JSONPatch{op: "add", path: "/spec/dnsPolicy", value: "ClusterFirstWithHostNet"}]'
---
apiVersion: admissionregistration.k8s.io/v1beta1
kind: MutatingAdmissionPolicyBinding
metadata: {name: node-network}
spec: {policyName: node-network}
"""


def test_a_deleted_namespace_is_restored_from_a_bucket(local_cluster: LocalCluster, tmp_path: pathlib.Path,
                                                       make_namespace: Callable[[], Namespace]) -> None:
    local_cluster.kubectl("apply", "--filename=-", stdin=NODE_NETWORK)
    first, second = Release(make_namespace()), Release(make_namespace())
    with object_store.minio(tmp_path, local_cluster.prefix) as minio:
        minio.request("PUT", "backups")
        for release in (first, second):
            release.namespace.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "s3"},
                                     "stringData": dict(object_store.KEYS, AWS_ENDPOINT_URL="http://" + minio.address)})
        first.install("sharding=false", "backup.schedule=@yearly", "backup.url=s3://backups/kv", "backup.secretName=s3",
                      "backup.keep=1")
        first.fill(1000)
        back_up(first, "first")
        assert first.call("COPY", "key:0", "copy", "DB", 15) == 1
        assert "Deleted s3://backups/kv/" in back_up(first, "second") and len(minio.keys("backups")) == 2
        assert int(first.info(next(iter(first.shards())), "INFO", "persistence")["last_backup_time"]) > 0
        first.namespace.delete()
        second.install("sharding=false", "restore.url=s3://backups/kv", "restore.secretName=s3")
    assert second.readable(1000) == 1000 and "db15:keys=1," in second.call("INFO", "keyspace")
