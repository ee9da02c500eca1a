"""On Kubernetes: releases that are managed with `helm template` and `kubectl apply`, and changes made by hand."""

import json
import pathlib

import pytest

from chart_sources import released_chart
from kubernetes.applied_release import AppliedRelease
from kubernetes.cluster import Failed, wait_for
from kubernetes.local import LocalCluster
from kubernetes.namespace import Namespace
from kubernetes.release import CHART, Release
from release_tasks import await_login, back_up, claim_backups, run_commands, use_certificate
from test_runner import releases

KEYS = 3000


def await_members_and_keys(release: Release) -> None:
    pods = sorted(release.pods())
    wait_for("the pods to be the only members",
             lambda: all(sorted(node.pod for node in release.nodes(pod)) == pods for pod in pods))
    wait_for("the balancing", lambda: not release.info(pods[0], "CLUSTER", "DRAIN", "STATUS")["joining_primaries"])
    wait_for("all keys", lambda: release.readable(KEYS) == KEYS)


def follow_the_manual(release: Release, words: str) -> None:
    """Runs the first commands after these words of the README."""
    commands = (CHART / "README.md").read_text().partition(words)[2].split("```")[1]
    run_commands(release, commands.replace("kubectl ", "kubectl --namespace=%s " % release.namespace.name))


def test_install_change_rotate_grow_and_shrink(namespace: Namespace) -> None:
    def state() -> object:
        owners = namespace.list("statefulsets,deployments")
        return (release.incarnations(), namespace.get("secret", "kv-skein")["data"],
                {name: one["spec"] for name, one in owners.items()})

    release = AppliedRelease(namespace)
    release.apply(zones=namespace.cluster.zones(), primaries=2, reload={"seconds": 1})
    release.fill(KEYS)
    installed = state()
    release.apply()
    assert state() == installed

    with release.writing("a change"):
        release.apply(config={"maxclients": 5000})
    assert all(release.ask(pod, "CONFIG", "GET", "maxclients")[1] == "5000" for pod in release.pods())
    before = release.incarnations()
    with release.writing("kubectl rollout restart"):
        namespace.kubectl("rollout", "restart", "statefulset", "--selector=" + release.selector)
        release.settle()
    assert not before.items() & release.incarnations().items()

    before, old = release.incarnations(), release.access.password
    with release.writing("a new password", reconnect=True) as first:
        release.apply(auth={"password": "second", "previousPassword": old})
        await_login(release, "second")
    release.access.password = "second"
    with release.writing("the old password revoked", reconnect=True) as second:
        release.apply(auth={"password": "second"})
        await_login(release, old, accepted=False)
    assert first.library_errors == second.library_errors == {}
    assert "WRONGPASS" not in str([first.errors, second.errors])

    for primaries in (4, 2):
        with release.writing("to %d primaries" % primaries) as report:
            release.apply(primaries=primaries)
            await_members_and_keys(release)
        assert report.library_errors == {}
    assert release.incarnations() == before

    with pytest.raises(Failed, match="kv-skein-fixed-values"):
        namespace.kubectl("apply", "--dry-run=server", "--filename=-",
                          stdin=release.render("--set=tls.enabled=true,tls.secretName=tls"))


def test_a_rendered_release_is_drained_without_a_grace_period_and_keeps_its_volumes(namespace: Namespace) -> None:
    release = AppliedRelease(namespace)
    release.apply(primaries=2, drainSeconds=1, terminationGracePeriodSeconds=10)
    release.fill(KEYS)
    release.apply(primaries=1)
    await_members_and_keys(release)

    # While they have no owner, Argo CD with label tracking prunes whatever lacks this option.
    for kind in ("pods", "persistentvolumeclaims"):
        found = namespace.list(kind, release.selector).values()
        assert found and all("Prune=false" in one["metadata"]["annotations"]["argocd.argoproj.io/sync-options"]
                             for one in found)
    before = release.incarnations()
    follow_the_manual(release, "For a larger size")
    release.apply(persistence={"size": "16Gi"})
    assert release.incarnations() == before


@pytest.mark.parametrize("follows_the_manual", [True, False])
def test_a_rendered_release_of_the_last_chart_is_upgraded(local_cluster: LocalCluster, namespace: Namespace,
                                                          tmp_path: pathlib.Path, follows_the_manual: bool) -> None:
    release = AppliedRelease(namespace)
    release.chart = released_chart(tmp_path, releases.LATEST)
    release.image = local_cluster.load_image({
        "skein-node": releases.build(releases.LATEST),
        "skein-admin": releases.build(releases.LATEST, "//ops/admin:skein-admin")})
    release.given = {"zones": local_cluster.zones(), "primaries": 2, "writeCommit": "quorum"}
    release.apply()
    release.chart, release.image = CHART, local_cluster.image
    if follows_the_manual:
        follow_the_manual(release, "make kubectl forget")
    with release.writing("upgrade from the last release"):
        release.apply()
    assert ("ScaledByHand" in namespace.kubectl("get", "events")) is not follows_the_manual
    assert {pod["spec"]["containers"][0]["image"] for pod in release.pods().values()} == {local_cluster.image}
    assert release.stored_password() == release.access.password


def test_a_release_keeps_its_size_when_the_manifests_begin_to_omit_it(namespace: Namespace) -> None:
    release = AppliedRelease(namespace)
    release.apply(primaries=1, persistence={"enabled": False}, drainSeconds=0)
    release.fill(KEYS)
    release.apply(drainSeconds=120)
    assert "ScaledByHand" not in namespace.kubectl("get", "events")
    await_members_and_keys(release)


def test_a_backup_is_restored_only_once(namespace: Namespace) -> None:
    def await_jobs() -> None:
        release.namespace.kubectl("wait", "--for=condition=Complete", "--timeout=5m", "jobs", "--all")

    source = Release(namespace)
    claim_backups(namespace)
    source.install("primaries=1", "backup.schedule=@yearly", "backup.claimName=backups")
    source.fill(KEYS)
    back_up(source, "backup")
    source.uninstall()
    release = AppliedRelease(namespace)
    release.apply(primaries=1, persistence={"enabled": False}, restore={"claimName": "backups"})
    await_jobs()
    assert release.readable(KEYS) == KEYS
    release.ask(*release.shards(), "FLUSHALL")
    release.apply(config={"maxclients": 5000})  # This replaces every node that the Job has marked.
    release.namespace.kubectl("delete", "jobs", "--all")
    release.apply()
    await_jobs()
    assert release.readable(KEYS) == 0


def test_scaling_by_hand_loses_nothing_and_does_not_block_helm(release: Release) -> None:
    def scale(pods: int) -> None:
        release.namespace.kubectl("scale", "statefulset/kv-skein", "--replicas=%d" % pods)

    release.install("primaries=2", "persistence.enabled=false")
    release.fill(KEYS)
    with release.writing("kubectl scale"):
        scale(6)
        wait_for("the new members", lambda: len(release.nodes()) == 6)
        scale(4)
        release.settle()
        await_members_and_keys(release)
        scale(1)
        wait_for("the event", lambda: "ScaledByHand" in release.namespace.kubectl("get", "events"))
        release.settle(400)
        release.upgrade("primaries=3")
    await_members_and_keys(release)


def test_secrets_with_other_keys(namespace: Namespace, tmp_path: pathlib.Path) -> None:
    release = AppliedRelease(namespace)
    use_certificate(release, tmp_path, 1)
    namespace.kubectl("patch", "secret/kv-tls", "--patch", json.dumps({"data": {"ca.crt": None}}))
    namespace.kubectl("create", "secret", "generic", "ours", "--from-literal=redis-password=sesame")
    namespace.kubectl("create", "configmap", "roots", "--from-literal=root.pem=%s" % release.access.authority)
    with pytest.raises(Failed, match="the Secret ours has no key 'password', only redis-password"):
        Release(namespace).install("auth.existingSecret=ours")

    tls = {"enabled": True, "secretName": "kv-tls"}
    release.apply(wait=False, primaries=1, tls=tls, auth={"existingSecret": "ours"})
    wait_for("the name of the key", lambda: "secret key: password" in namespace.kubectl("get", "events"))
    release.access.password = "sesame"
    release.apply(tls=tls | {"ca": {"configMapName": "roots", "key": "root.pem"}},
                  auth={"existingSecret": "ours", "secretKeys": {"password": "redis-password", "clusterSecret": ""}})
    assert release.call("SET", "key", "value") == "OK"


def test_an_installed_release_keeps_its_storage_class(namespace: Namespace, tmp_path: pathlib.Path) -> None:
    """Only the API server is needed, so no pod is scheduled."""
    values = "--set=global.storageClass=fast,primaries=1,nodeSelector.absent=label"
    namespace.helm("install", "old", released_chart(tmp_path, releases.FOURTH), values)
    for name, expected in ("old", None), ("new", "fast"), ("new", "fast"):
        namespace.helm("upgrade", "--install", name, CHART, values, "--no-hooks")
        (claim,) = namespace.get("statefulset", name + "-skein")["spec"]["volumeClaimTemplates"]
        assert claim["spec"].get("storageClassName") == expected
