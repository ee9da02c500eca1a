"""The chart on Kubernetes: installation, crashes and rolling upgrades, while clients write."""

import pathlib
import re
from typing import Any, Callable

import pytest

import resp
from kubernetes.cluster import wait_for
from kubernetes.local import LocalCluster
from kubernetes.release import Release
from release_tasks import use_certificate
from rendered_chart import MONITORING, metric_names

PASSWORD = "a \"word\" \\ of ours"


def lose(cluster: LocalCluster, release: Release, *names: str) -> None:
    """As if their machines had failed: the nodes end without warning, and new pods replace them."""
    pods, before = release.pods(), release.incarnations()
    with cluster.crashing(pods[name] for name in names):
        release.namespace.kubectl("delete", "pods", *names, "--wait=false")
    release.await_successors({name: before[name] for name in names})
    release.settle()


class Faults:
    """Each test leaves the release settled."""

    commit: str
    values: tuple[str, ...] = ()

    @pytest.fixture(scope="class")
    def release(self, shared_release: Release) -> Release:
        shared_release.install(*self.values, "--set-literal=auth.password=" + PASSWORD)
        return shared_release

    def test_a_killed_process(self, local_cluster: LocalCluster, release: Release) -> None:
        pod = min(release.shards())
        uid, restarts = release.incarnations()[pod]
        with release.writing(self.commit + ": SIGKILL to a primary"):
            local_cluster.run("kill", "-KILL", *local_cluster.pids([release.pods()[pod]]))
            wait_for("the restart", lambda: release.incarnations()[pod] == (uid, restarts + 1))
            release.settle()

    def test_a_lost_pod(self, local_cluster: LocalCluster, release: Release) -> None:
        with release.writing(self.commit + ": a primary's pod lost"):
            lose(local_cluster, release, max(release.shards()))

    def test_all_pods_back_at_once_with_new_addresses(self, local_cluster: LocalCluster, release: Release) -> None:
        def addresses() -> set[str]:
            return {pod["status"]["podIP"] for pod in release.pods().values()}

        before = addresses()
        release.fill(300)
        # With replica, an outdated copy can be elected.
        with release.writing(self.commit + ": all pods lost at once", may_lose=self.commit == "replica"):
            lose(local_cluster, release, *release.pods())
        assert not addresses() & before and release.readable(300) == 300

    def test_a_rolling_upgrade_of_the_configuration(self, release: Release) -> None:
        with release.writing(self.commit + ": rolling upgrade"):
            release.upgrade("config.maxclients=5000")
        owned = sorted(slots for node in release.nodes() for slots in node.slots)
        assert owned == ["0-5460", "10922-16383", "5461-10921"], "a restart has moved slots"
        for pod in release.pods():
            assert release.ask(pod, "CONFIG", "GET", "maxclients") == ["maxclients", "5000"]


class TestDefaults(Faults):
    commit = "in-sync"

    def test_nodes_have_the_safe_settings(self, release: Release) -> None:
        assert release.call("ACL", "SETUSER", "app", "on", ">word", "+ping") == "OK"
        for pod in release.pods():
            assert [release.ask(pod, "CONFIG", "GET", name)[1] for name in ("write-commit", "appendonly")] == [
                "in-sync", "yes"]
            assert release.ask(pod, "ACL", "GETUSER", "app")
            assert release.info(pod, "CLUSTER", "SHARED-STATE", "STATUS")["state"] == "active"

    def test_nodes_export_the_metrics_of_the_dashboard_and_alerts(self, release: Release,
                                                                  render: Callable[..., Any]) -> None:
        with pytest.raises(resp.Error):
            release.ask("kv-skein-0", "NOSUCHCOMMAND")
        exported = re.findall(r"^\w+", "".join(map(release.metrics, release.pods())), re.MULTILINE)
        assert metric_names(render(*MONITORING)) - set(exported) <= {
            "skein_backup_age_seconds", "skein_archive_lag_seconds", "skein_standby_lag_seconds",
            "skein_doctor_findings", "skein_tls_certificate_expiry_timestamp_seconds"}, "only these are conditional"

    def test_nodes_announce_the_names_of_their_pods(self, release: Release) -> None:
        assert release.access.password == PASSWORD
        names = re.findall(r"@16379,([^, ]+)", release.call("CLUSTER", "NODES"))
        assert sorted(names) == ["kv-skein-%d.kv-skein-nodes.%s.svc.cluster.local" % (number, release.namespace.name)
                                 for number in range(6)]

    def test_helm_test(self, release: Release) -> None:
        assert re.search(r"Phase: +Succeeded", release.namespace.helm("test", release.name))


class TestQuorum(Faults):
    commit = "quorum"
    values = ("writeCommit=quorum",)


class TestReplica(Faults):
    commit = "replica"
    values = ("writeCommit=replica",)


def test_a_pod_lost_with_its_disk(local_cluster: LocalCluster, release: Release) -> None:
    release.install("persistence.enabled=false")
    with release.writing("a primary lost with its disk"):
        lose(local_cluster, release, min(release.shards()))


def test_a_full_volume(local_cluster: LocalCluster, release: Release) -> None:
    storage_class = release.namespace.name
    folders = local_cluster.add_volumes(storage_class, 4)
    for folder in folders:
        local_cluster.run("mount", "-t", "tmpfs", "-o", "size=48m", "tmpfs", folder)
    release.install("primaries=2", "persistence.storageClass=" + storage_class)
    before, value = release.incarnations(), "x" * 4000000
    assert release.call("SET", "{before}", value) == "OK"  # another slot of the same primary
    with pytest.raises(resp.Error, match="^(MISCONF|INDOUBT) .*No space left"):
        for written in range(20):
            release.call("SET", "{full}%d" % written, value)
    assert written > 4
    # Earlier data can be read, the other primary accepts writes, and nothing is restarted.
    assert release.call("STRLEN", "{before}") == len(value)
    assert release.call("SET", "{calm}", value) == "OK"
    for folder in folders:
        local_cluster.run("mount", "-o", "remount,size=200m", folder)
    wait_for("writes to resume", lambda: release.call("SET", "{full}more", value))
    assert [release.call("STRLEN", "{full}%d" % number) for number in range(written)] == written * [len(value)]
    assert release.incarnations() == before


def test_more_replicas(release: Release) -> None:
    release.install("primaries=2")
    with release.writing("a second replica for each primary"):
        release.upgrade("replicasPerPrimary=2")
    assert list(map(len, release.shards().values())) == [2, 2]


def test_renewed_secrets_are_loaded_without_a_restart(release: Release, tmp_path: pathlib.Path) -> None:
    def serials() -> set[int]:
        return {release.namespace.client.request("serial_number", host=release.host(pod), access=release.access)
                for pod in before}

    use_certificate(release, tmp_path, 1)
    release.install("primaries=2", "tls.enabled=true", "tls.secretName=kv-tls", "reload.seconds=1")
    before = release.incarnations()
    assert release.call("SET", "key", "value") == "OK" and serials() == {1}
    # The authority changes too, so the nodes no longer trust each other's old certificates.
    use_certificate(release, tmp_path, 2)
    wait_for("the new certificate", lambda: serials() == {2}, 240)
    release.upgrade("auth.password=another", wait=False)
    release.access.password = "another"
    release.settle()
    assert release.call("GET", "key") == "value"
    assert release.incarnations() == before
