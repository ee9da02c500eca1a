"""On Kubernetes: other users and names, restarts with kubectl, the further Services, the follower and HTTPS."""

import json
import pathlib
import re
import subprocess
import time

import pytest

from chart_sources import parent_chart, released_chart
from kubernetes.cluster import Failed, wait_for
from kubernetes.local import LocalCluster
from kubernetes.namespace import Namespace
from kubernetes.release import Release
from release_tasks import claim_backups, endpoints, use_certificate
from test_runner import releases

KEYS = 200
ANY_USER = ["podSecurityContext.%s=1000680000" % name for name in ("runAsUser", "runAsGroup", "fsGroup")]
ONE_POD = ["primaries=1", "replicasPerPrimary=0"]


def restart(release: Release, name: str) -> set[str]:
    """Restarts a StatefulSet with kubectl, and returns the pods that were replaced."""
    before = release.incarnations()
    release.namespace.kubectl("rollout", "restart", "statefulset/" + name)
    release.settle()
    return {pod for pod, now in release.incarnations().items() if now != before[pod]}


class TestWithAWitness:
    @pytest.fixture(scope="class")
    def release(self, shared_release: Release) -> Release:
        shared_release.install("sharding=false", "witness.enabled=true", "writeCommit=quorum", *ANY_USER)
        shared_release.fill(KEYS)
        return shared_release

    def test_the_read_service_leads_to_both_copies(self, release: Release) -> None:
        def ask(*words: str) -> str:
            return str(release.namespace.client.request("ask", host="kv-skein-read", access=release.access,
                                                        words=words))

        wait_for("the endpoints", lambda: sorted(endpoints(release, "-read")) == ["kv-skein-0", "kv-skein-1"])
        wait_for("both copies to reply", lambda: len({ask("CLUSTER", "MYID") for _ in range(10)}) == 2)
        assert {ask("GET", "key:0") for _ in range(20)} == {"value"}

    def test_kubectl_restarts_after_the_installation(self, release: Release) -> None:
        assert restart(release, "kv-skein-witness") == {"kv-skein-witness-0"}

    def test_an_upgrade_changes_the_user_and_the_account(self, release: Release) -> None:
        sidecar = {"name": "sidecar", "image": release.namespace.cluster.client_image,
                   "command": ["sh", "-c", "trap exit TERM; sleep infinity & wait"]}
        with release.writing("another user and account"):
            release.upgrade("podSecurityContext.runAsUser=4242", "serviceAccount.create=true", "commonLabels.team=shop",
                            "--set-json=jobs.extraContainers=" + json.dumps([sidecar]))
        for name, pod in release.pods().items():
            assert pod["spec"]["serviceAccountName"] == "kv-skein"
            assert release.namespace.kubectl("exec", name, "--container=skein", "--", "id", "-u") == "4242\n"
        assert endpoints(release) == list(release.shards()) and release.readable(KEYS) == KEYS
        assert "cluster_state:ok" in release.namespace.helm("test", release.name, "--logs")

    def test_kubectl_restarts_after_an_upgrade(self, release: Release) -> None:
        release.upgrade()
        with release.writing("kubectl rollout restart"):
            assert restart(release, "kv-skein") == {"kv-skein-0", "kv-skein-1"}
            assert restart(release, "kv-skein-witness") == {"kv-skein-witness-0"}

    def test_restarting_all_statefulsets_at_once_loses_no_write(self, release: Release) -> None:
        before = release.incarnations()
        with release.writing("both StatefulSets at once"):
            release.namespace.kubectl("rollout", "restart", "statefulset", "--selector=" + release.selector)
            release.await_successors(before)
            release.settle()


class TestTwoShardsAndAFollower:
    @pytest.fixture(scope="class")
    def release(self, shared_release: Release) -> Release:
        claim_backups(shared_release.namespace)
        shared_release.install(*ONE_POD, "primaries=2", "backup.follow=true", "backup.claimName=backups", *ANY_USER)
        return shared_release

    def test_the_proxy_service_spans_the_shards(self, release: Release) -> None:
        for words, reply in (["MSET", "a", "1", "b", "2"], "OK"), (["MGET", "a", "b"], ["1", "2"]):
            assert release.namespace.client.request("ask", host="kv-skein-proxy", access=release.access,
                                                    words=words) == reply
        assert [len(release.ask(pod, "KEYS", "[ab]")) for pod in release.shards()] == [1, 1]

    def test_the_proxy_service_can_be_forwarded(self, local_cluster: LocalCluster, release: Release) -> None:
        assert release.call("SET", "a", "3") == release.call("SET", "b", "4") == "OK"
        (words,) = re.findall(r"kubectl (.* port-forward .*)", release.namespace.helm("get", "notes", release.name))
        # A signal would not pass through the prefix, so the end of the input stops kubectl.
        command = ["sh", "-c", '"$@" & exec >&-; read _; kill $!', "sh", *local_cluster.command("kubectl")]
        with local_cluster.start(command + words.split(), stdin=subprocess.PIPE, stdout=subprocess.PIPE) as forwarder:
            assert forwarder.stdout and "127.0.0.1:6379" in forwarder.stdout.readline()
            for _ in range(3):  # kubectl would exit if the node reset a connection.
                assert local_cluster.run("env", "REDISCLI_AUTH=" + release.access.password, "redis-cli", "-h",
                                         "127.0.0.1", "-p", 6379, "MGET", "a", "b").split() == ["3", "4"]

    def test_what_the_lag_metric_reports_can_be_restored(self, release: Release) -> None:
        def archived() -> float:
            text = "".join(map(release.metrics, release.shards()))
            return max(map(float, re.findall(r"(?m)^skein_last_archived_timestamp_seconds (\S+)", text)))

        namespace = release.namespace
        wait_for("the first report", archived)
        namespace.kubectl("scale", "deployment/kv-skein-follower", "--replicas=0")
        wait_for("the follower to stop", lambda: not namespace.list("pods", "app.kubernetes.io/name=skein-follower"))
        release.fill(KEYS)
        filled = int(release.call("TIME")[0]) + 1
        assert archived() < filled
        namespace.kubectl("scale", "deployment/kv-skein-follower", "--replicas=1")
        wait_for("the archive to catch up", lambda: archived() > filled)
        for pod in release.shards():
            release.ask(pod, "FLUSHALL")
        release.uninstall()
        restored = Release(namespace, "new")
        restored.install(*ONE_POD, "restore.claimName=backups", "restore.folder=kv-skein",
                         time.strftime("restore.toTime=%Y-%m-%dT%H:%M:%SZ", time.gmtime(filled)))
        assert restored.readable(KEYS) == KEYS


def test_logins_need_https(release: Release, tmp_path: pathlib.Path) -> None:
    def fetch(url: str, password: str = "") -> str:
        host = "%s.%s.svc.cluster.local" % (release.host("kv-skein-0"), release.namespace.name)
        return str(release.namespace.client.request("fetch", url=url % host, authority=release.access.authority,
                                                    password=password))

    use_certificate(release, tmp_path, 1)
    release.install(*ONE_POD, "tls.enabled=true", "tls.secretName=kv-tls", *ANY_USER)
    assert "skein_info" in fetch("https://%s:9122/metrics") and "skein_info" in fetch("http://%s:9121/metrics")
    assert "kv-skein-0" in fetch("https://%s:9122/cluster.json", release.access.password)
    with pytest.raises(ConnectionError, match="Error 401"):
        fetch("https://%s:9122/cluster.json")
    with pytest.raises(ConnectionError, match="Error 403"):
        fetch("http://%s:9121/cluster.json", release.access.password)


def test_a_password_with_blank_lines_works_and_is_reported(release: Release) -> None:
    def store(password: str, previous: str = "") -> None:
        namespace.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "ours"}, "stringData": {
            "password": password, "previous-password": previous, "cluster-secret": "0123456789abcdef",
            "auth.conf": ""}})

    namespace = release.namespace
    store("sesame\n\n")
    release.install(*ONE_POD, "auth.existingSecret=ours", "reload.seconds=1", wait=False)
    release.access.password = "sesame\n"
    release.settle()
    assert "WARNING: the password in the Secret ours" in namespace.helm("get", "notes", release.name)
    assert "'password' contains a line break" in namespace.helm("test", release.name, "--logs")
    store("sesame\n", previous="sesame\n\n")  # as the warning advises
    wait_for("the change", lambda: "'previous-password' contains"
             in namespace.kubectl("logs", "kv-skein-0", "-creload"))
    for release.access.password in ("sesame", "sesame\n"):
        wait_for("a login", lambda: release.call("PING"))


def test_an_aliased_release_of_chart_0_3_keeps_its_objects(namespace: Namespace, tmp_path: pathlib.Path) -> None:
    """Only the API server is needed, so no pod is scheduled."""
    def sets() -> dict[str, str]:
        return {name: one["metadata"]["uid"] for name, one in namespace.list("statefulsets").items()}

    values = {"primaries": 1, "nodeSelector": {"absent": "label"}}
    old = released_chart(tmp_path, releases.FOURTH)
    namespace.helm("install", "kv", parent_chart(tmp_path / "old", {"cache": values}, old))
    before = sets()
    upgrade = ["upgrade", "kv", parent_chart(tmp_path / "new", {"cache": values, "queue": values}), "--no-hooks"]
    for value in ("cache.commonLabels.a=b", "cache.enabled=true",
                  "cache.nameOverride=skein,cache.fullnameOverride=kv-skein"):
        namespace.helm(*upgrade, "--set=" + value)
        assert before.items() <= sets().items() and set(sets()) == {"kv-skein", "kv-queue"}
    for value in ("cache.nameOverride=other", "cache.fullnameOverride=other"):
        with pytest.raises(Failed, match="Set nameOverride=skein,fullnameOverride=kv-skein"):
            namespace.helm(*upgrade, "--set=" + value)
