"""Whatever makes clients fail or wait is a problem in the doctor, a metric and an entry in the timeline."""

import contextlib
import pathlib
import signal
import time
from collections.abc import Callable

import pytest

import faulty_disk
import resp
from conftest import skein_only
from support import clusters, doctor, harness, http_port, quorum
from support.admin_tool import Factory, admin, at
from support.logins import SECRET
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
NEVER_MS = 600_000


def attempt(node: harness.Node, *words: object) -> None:
    with contextlib.suppress(resp.Error):
        node.call(*words)


def timeline(node: harness.Node) -> str:
    return str(node.call("CLUSTER", "TIMELINE"))


def await_problem(observer: harness.Node, code: str, saying: str, entry: str,
                  load: Callable[[], object] = lambda: None) -> doctor.Finding:
    """Repeats `load` until the doctor and the timeline both tell of the problem."""
    found: list[doctor.Finding] = []

    def reported() -> bool:
        load()
        found[:] = [one for one in doctor.findings(observer, code) if saying in one[b"text"].decode()]
        return bool(found) and entry in timeline(observer)

    await_that(reported, lambda: (doctor.findings(observer), timeline(observer)), doctor.PATIENCE, interval=0.1)
    assert found[0][b"severity"] == b"problem"
    return found[0]


@pytest.mark.parametrize("directive, code, command", [
    ("maxmemory", "OOM", ("SET", "b", 1)),
    ("maxmemory", "OOM", ("EVAL", "return redis.call('SET', KEYS[1], 1)", 1, "b")),
    ("min-replicas-to-write", "NOREPLICAS", ("SET", "b", 1))], ids=["memory", "script", "replicas"])
@doctor.remedy("clients-failing", "INFO errorstats commandstats")
def test_refused_writes_are_reported_until_they_end(make_node: Factory, directive: str, code: str,
                                                    command: tuple[object, ...]) -> None:
    port = harness.free_port()
    node = make_node(cluster_bootstrap="yes", http_port=port).start()
    doctor.write_keys(node)
    node.call("CONFIG", "SET", directive, 1)

    def load() -> None:
        for words in (command, ("LLEN", "{b}counted:0"), ("GET",), ("EVAL", "return {err='BUSY lock'}", 0)):
            attempt(node, *words)

    def shown_everywhere() -> bool:
        load()
        metrics = http_port.metrics(port)
        return ((("code", "clients-failing"), ("severity", "problem")) in metrics.get("skein_doctor_findings", {})
                and metrics["skein_clients_failing"][()] == 1 and metrics["skein_client_failures_total"][()] >= 3
                and "clients are failing" in admin("status", at(node)))

    doctor.apply(await_problem(node, "clients-failing", "with " + code, "fail with " + code, load))
    await_that(shown_everywhere)
    node.call("CONFIG", "SET", directive, 0)
    doctor.await_findings(node, "clients-failing", 0)
    await_that(lambda: "no longer fail with " + code in timeline(node))
    assert "WRONGTYPE" not in timeline(node) and "BUSY" not in timeline(node)
    doctor.expect_keys(node)


def test_the_doctor_sees_what_has_just_happened_on_its_node(make_node: Factory) -> None:
    node = make_node(cluster_bootstrap="yes").start()
    doctor.write_keys(node)
    node.call("CONFIG", "SET", "maxmemory", 1)
    with node.client() as client:
        client.pipeline([["SET", "b", 1]] * 3)
        # Failures are a problem only if they span a second.
        time.sleep(1.5)
        assert not doctor.findings(node, "clients-failing")
        refusal, findings = client.pipeline([["SET", "b", 1], ["CLUSTER", "DOCTOR"]])
    assert "OOM" in str(refusal) and "clients-failing" in str(findings)


def test_refused_connections_are_failures_until_the_statistics_are_reset(make_node: Factory) -> None:
    node = make_node(cluster_enabled="no").start()
    with node.client() as operator:
        operator.call("CONFIG", "SET", "maxclients", 1)

        def failing() -> bool:
            with contextlib.suppress(resp.Error, OSError), node.client() as refused:
                refused.call("PING")
            return b"clients_failing:1" in operator.call("INFO", "stats")

        await_that(failing, interval=0.1)
        operator.call("CONFIG", "RESETSTAT")
        assert b"clients_failing:0" in operator.call("INFO", "stats")


@doctor.remedy("slow-commits", "INFO replication persistence")
def test_a_slow_disk_of_a_primary_is_a_problem(make_node: Factory, faulty_calls: pathlib.Path,
                                               tmp_path: pathlib.Path) -> None:
    node = make_node(cluster_bootstrap="yes", appendonly="yes", write_commit="disk", cluster_node_timeout=NEVER_MS)
    disk = faulty_disk.Disk(faulty_calls, node.folder, tmp_path / "faults")
    node.environment.update(disk.environment())
    doctor.write_keys(node.start())
    disk.set("fdatasync delay 1000")
    doctor.apply(await_problem(node, "slow-commits", "for its disk", "are delayed by its disk",
                               lambda: node.call("SET", "b", 1)))
    disk.set()
    doctor.await_findings(node, "slow-commits", 0)
    doctor.expect_keys(node)


def test_a_hung_replica_is_a_problem_even_after_the_client_has_given_up(make_node: Factory) -> None:
    primary, replica, voter = quorum.form(make_node, 1, 1, 1, cluster_node_timeout=NEVER_MS)
    replica.freeze()
    with primary.client() as client:
        client.send("SET", "b", 1)
        await_that(lambda: primary.info("stats").get("slow_commits") == "1", lambda: doctor.findings(voter))
    primary.call("CONFIG", "RESETSTAT")
    await_problem(voter, "slow-commits", "for a replica: " + at(replica), "Clients of %s are delayed" % at(primary))
    replica.process.send_signal(signal.SIGCONT)
    doctor.await_findings(voter, "slow-commits", 0)


def test_denials_on_the_proxy_port_are_a_problem_unless_other_calls_are_forwarded(make_node: Factory) -> None:
    entry, _ = clusters.form([make_node(proxy_port=harness.free_port(), cluster_secret=SECRET) for _ in range(2)], "PP")
    entry.call("ACL", "SETUSER", "default", "resetkeys", "~?")
    with resp.Client(entry.directives["proxy_port"]) as client:
        def reported() -> bool:
            # The other node owns "a".
            for words in ("GET", "denied"), ("GET", "a"), ("RPOPLPUSH", "a", "b"), ("SELECT", 99):
                client.pipeline([words])
            return "fail with CROSSSLOT" in timeline(entry) and "fail with ERR" in timeline(entry)

        await_that(reported, lambda: timeline(entry), 30 + doctor.PATIENCE, interval=0.2)
    assert "NOPERM" not in timeline(entry)
