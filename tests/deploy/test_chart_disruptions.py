"""On Kubernetes: an API server that denies requests during a drain, and machines that are drained."""

import re

from kubernetes.cluster import wait_for
from kubernetes.release import Release

KEYS = 3000


def count_denials(release: Release) -> int:
    metrics = release.namespace.kubectl("get", "--raw=/metrics")
    return sum(map(int, re.findall(r'^authorization_attempts_total\{result="(?:denied|no-opinion)"\} (\d+)', metrics,
                                   re.MULTILINE)))


def test_a_drain_outlasts_an_api_server_that_denies_everything(release: Release) -> None:
    """An API server that has just restarted answers as if no RoleBinding existed."""
    def terminating() -> list[str]:
        return sorted(name for name, pod in release.pods().items() if "deletionTimestamp" in pod["metadata"])

    release.install("primaries=2", "persistence.enabled=false", "drainSeconds=600")
    release.fill(KEYS)
    pods = list(release.pods())
    for pod in pods:
        release.ask(pod, "CONFIG", "SET", "cluster-balance-rate", "1kb")
    release.upgrade("primaries=1", "--no-hooks", wait=False)
    wait_for("the removed pods", lambda: terminating() == ["kv-skein-2", "kv-skein-3"])

    before, denials = release.incarnations(), count_denials(release)
    bindings = release.namespace.list("rolebindings").values()
    release.namespace.kubectl("delete", "rolebindings", "--all")
    wait_for("the denials", lambda: count_denials(release) >= denials + 30)
    assert release.incarnations() == before
    assert all(release.ask(pod, "PING") == "PONG" for pod in pods)

    release.namespace.apply(*({**one, "metadata": {"name": one["metadata"]["name"]}} for one in bindings))
    for pod in pods:
        release.ask(pod, "CONFIG", "SET", "cluster-balance-rate", "0")
    wait_for("the end of the drain", lambda: len(release.pods()) == 2)
    release.settle()
    assert release.readable(KEYS) == KEYS


def test_machines_with_a_deadline_are_drained_within_the_budget(release: Release) -> None:
    """Karpenter evicts a pod until one grace period before its machine's deadline, and then deletes it."""
    release.install("primaries=1")
    release.fill(KEYS)
    assert all(pod["spec"]["terminationGracePeriodSeconds"] <= 180 for pod in release.pods().values())
    ((primary, (replica,)),) = release.shards().items()
    before = release.incarnations()
    with release.writing("both machines drained"):
        wait_for("the first eviction", lambda: release.namespace.evict(primary))
        assert not release.namespace.evict(replica)
        wait_for("the second eviction", lambda: release.namespace.evict(replica))
        assert release.incarnations()[primary] != before[primary]
        release.await_successors(before)
        release.settle()
    assert not re.search("FailedPreStopHook|ExceededGracePeriod", release.namespace.kubectl("get", "events"))
    assert release.readable(KEYS) == KEYS
