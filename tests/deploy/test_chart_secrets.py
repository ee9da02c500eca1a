"""On Kubernetes: password rotation, and users from a Secret."""

import contextlib
import re
import uuid

import pytest

import resp
from kubernetes.cluster import wait_for
from kubernetes.release import Release, Report
from release_tasks import ask_as, await_login

QUOTED = "new \"word\" \\ é"


def store(release: Release, name: str, data: dict[str, str]) -> None:
    release.namespace.apply({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name}, "stringData": data})
    deliver(release)


def deliver(release: Release) -> None:
    """A change of a pod makes the kubelet update its volumes sooner."""
    if pods := release.pods():
        release.namespace.kubectl("annotate", "pods", *pods, "--overwrite", "deliver=" + uuid.uuid4().hex)


def store_passwords(release: Release, password: str, previous: str = "") -> None:
    store(release, "own", {"password": password, "previous-password": previous, "cluster-secret": "0123456789abcdef",
                           "auth.conf": "requirepass first\nmasterauth first\n"})


def assert_no_failed_login(release: Release, report: Report) -> None:
    """The counters include replicas, but start again with a pod."""
    assert not re.search("WRONGPASS|NOAUTH|Authentication", " ".join([*report.errors, *report.library_errors]))
    assert {release.info(pod, "INFO", "stats")["acl_access_denied_auth"] for pod in release.pods()} == {"0"}


def test_rotation_of_the_generated_password(release: Release) -> None:
    release.install("primaries=1", "replicasPerPrimary=2", "reload.seconds=1")
    old = release.access.password
    with release.writing("first step of a rotation", reconnect=True) as report:
        release.upgrade("auth.password=second")
    assert_no_failed_login(release, report)
    assert "cluster_state:ok" in release.namespace.helm("test", release.name, "--logs")

    release.access.password = "second"
    before = release.incarnations()
    with release.writing("second step", reconnect=True) as report:
        release.upgrade()
        deliver(release)
        await_login(release, old, accepted=False)
    assert report.errors == {} and report.library_errors == {}
    assert release.incarnations() == before
    assert all(release.ask(pod, "CONFIG", "GET", "masterauth")[1] == "second" for pod in before)


def test_shared_users_outlive_the_pods_and_a_rotation(release: Release) -> None:
    store_passwords(release, "first")
    release.install("primaries=1", "replicasPerPrimary=2", "auth.existingSecret=own", "reload.seconds=1")
    pods = release.pods()
    assert release.call("ACL", "SETUSER", "app", "on", ">one", "+@all") == "OK"
    for name, pod in pods.items():
        assert release.ask(name, "CONFIG", "GET", "cluster-announce-machine")[1] == pod["spec"]["nodeName"]

    store_passwords(release, "second")
    await_login(release, "second")
    await_login(release, "first", accepted=False)
    release.access.password = "second"
    release.delete_pods(*pods)
    release.settle()
    await_login(release, "one", user="app")
    (_, (replica, _)), = release.shards().items()
    release.delete_pods(replica, volumes=True)
    release.settle()
    await_login(release, "one", user="app")


@pytest.mark.parametrize("volumes", ["true", "false"])
def test_users_that_come_with_new_pods_take_effect(release: Release, volumes: str) -> None:
    """No running pod has this Secret, so no container `reload` sees a change."""
    release.install("primaries=1", "persistence.enabled=" + volumes, "reload.seconds=1")
    store(release, "users", {"users.acl": "user app on >one +ping"})
    release.upgrade("auth.usersSecret=users")
    await_login(release, "one", user="app")


class TestOwnSecrets:
    @pytest.fixture(scope="class")
    def release(self, shared_release: Release) -> Release:
        store_passwords(shared_release, "first")
        store(shared_release, "users", {"users.acl": "user app on >one ~app:* +@all"})
        shared_release.install("primaries=1", "auth.existingSecret=own", "auth.usersSecret=users", "reload.seconds=1")
        return shared_release

    def test_rotation_with_a_restart_in_the_middle(self, release: Release) -> None:
        (replica,), = release.shards().values()
        with release.writing("rotation in an own Secret", reconnect=True) as report:
            store_passwords(release, QUOTED, "first")
            release.delete_pods(replica)
            release.settle()
        assert_no_failed_login(release, report)
        await_login(release, QUOTED)
        await_login(release, "first")
        release.access.password = QUOTED
        with release.writing("second step", reconnect=True) as report:
            store_passwords(release, QUOTED)
            await_login(release, "first", accepted=False)
        assert report.errors == {} and report.library_errors == {}

    def test_a_node_that_restarts_does_not_lock_out_the_reload(self, release: Release) -> None:
        (replica,), = release.shards().values()
        before = release.incarnations()
        store_passwords(release, "third")
        with contextlib.suppress(ConnectionError, resp.Error):
            release.ask(replica, "SHUTDOWN", "NOW")
        with contextlib.suppress(ConnectionError, resp.Error):
            ask_as(release, "default", "third", replica, "SHUTDOWN", "NOW")
        store_passwords(release, "fourth")
        release.await_successors({replica: before[replica]})
        await_login(release, "fourth")
        release.access.password = "fourth"
        release.settle()

    def test_users_follow_their_secret(self, release: Release) -> None:
        (primary,) = release.shards()
        assert ask_as(release, "app", "one", primary, "SET", "app:key", "1") == "OK"
        with pytest.raises(resp.Error, match="NOPERM"):
            ask_as(release, "app", "one", primary, "SET", "other", "1")

        store(release, "users", {"users.acl": "# A typo.\nuser app on >two +@nosuch"})
        wait_for("the reason", lambda: "users.acl:2: Error in rule '+@nosuch'" in
                 release.namespace.kubectl("logs", primary, "--container=reload"), 180)
        await_login(release, "one", user="app")

        store(release, "users", {"users.acl": "user report on >two +ping\n"})
        await_login(release, "two", user="report")
        await_login(release, "one", accepted=False, user="app")
