"""The parts of the production campaign that need no cluster."""

import contextlib
import math
import pathlib
import random
import shutil
import subprocess
import time
from typing import Any
from unittest import mock

import pytest

from errors import CannotRun, Unexpected, await_true
from judge.history import Finding, Outcome
from judge.linear import SharedKey
from packages import package_chaos
from production import admin, alerts, command, known, manual, plugins, rounds, site
from production.checks import archive, caches, changes, data, logins, monitoring, proxy, transactions
from record import Trial

ACKNOWLEDGED, UNKNOWN, REFUSED = Outcome.ACKNOWLEDGED, Outcome.UNKNOWN, Outcome.REFUSED


def key_with(*writes: tuple[float, float, Outcome]) -> SharedKey:
    key = SharedKey("key")
    for began, ended, outcome in writes:
        write = key.begin(began)
        write.ended, write.outcome = ended, outcome
    return key


def sorted_findings(*findings: Finding, events: tuple[str, ...] = (), overload: str = "") -> rounds.Result:
    result = rounds.Result(rounds.Round(7, ()))
    trial = Trial("production", 7, events=[(0, words) for words in events], findings=list(findings))
    rounds.sort_findings(trial, overload, result)
    return result


def test_the_campaign_changes_only_addresses_waits_and_loops_of_the_manual() -> None:
    page = manual.read()
    used = site.directives(page, command.parse([]), "secret")
    assert {name for name in {*page.directives, *used} if page.directives.get(name) != used.get(name)} == {
        *site.PER_NODE, "tls-port", "proxy-port", "https-port", "cluster-seeds", "requirepass", "cluster-node-timeout",
        "cluster-quorum-timeout", "cluster-auto-balance-delay", "client-loops", "storage-shards",
        "clients-per-loop", "enable-debug-command"}
    assert page.directives.items() >= {"port": "0", "cluster-primaries": "3"}.items()
    assert not used.keys() & site.PREVIOUS_RELEASE.keys()
    assert "proxy-port" in page.directives and "cluster-secret" not in page.directives
    assert "~app:*" in page.users["app"] and "+cluster|nodes" in page.users["archive"] and "--follow" in page.follower


def test_a_manual_without_its_blocks_is_refused() -> None:
    with pytest.raises(CannotRun, match="the block 'each-host'"):
        manual.parse("# Production setup\n", "")


def test_the_packaged_harness_has_the_manual(tmp_path: pathlib.Path) -> None:
    package_chaos.write(tmp_path / "usr/share/skein-chaos", tmp_path)
    said = subprocess.run([tmp_path / "usr/share/skein-chaos/chaos/skein-chaos", "campaign", "production",
                           "--node=/no/such"], capture_output=True, text=True, check=False).stderr
    assert "is not a program" in said or "campaign needs" in said, said


def test_seeds_repeat_their_rounds_and_reach_every_step() -> None:
    steps = plugins.steps()
    planned = [rounds.plan(seed, list(steps.values())) for seed in range(500)]
    assert planned[42] == rounds.plan(42, list(steps.values()))
    assert {name for one in planned for name in one.steps} == steps.keys() > {rounds.UPGRADE}
    assert all(sorted(steps[name].kind for name in one.steps) == sorted(plugins.KINDS) for one in planned)
    assert all(steps[one.steps[-1]].kind == plugins.FINAL for one in planned)
    assert all(rounds.UPGRADE not in one.steps[1:] for one in planned)


@pytest.mark.parametrize("restored, words", [
    ([1], ""), ([1, 2], ""), ([], "lacks write 1"), ([1, 2, 3], "has write 3"), ([2], "not a prefix")])
def test_a_restore_has_exactly_the_writes_of_its_time(restored: list[int], words: str) -> None:
    key = key_with((1, 2, ACKNOWLEDGED), (4, 6, ACKNOWLEDGED), (7, 8, ACKNOWLEDGED))
    found = archive.difference(key, restored, [1, 2, 3], 5)
    assert words in found and bool(found) == bool(words)


def test_the_ends_of_every_listed_period_are_restored() -> None:
    chosen = archive.times_to_restore([(0, 2000), (5000, 9000)], 1000, 8000, [2500, 6000], random.Random(1))
    assert {2000, 5000, 8000} < set(chosen) and any(6000 <= millis < 7000 for millis in chosen)
    assert all(1000 <= millis <= 2000 or 5000 <= millis <= 8000 for millis in chosen)
    assert not archive.times_to_restore([(0, 900)], 1000, 8000, [500], random.Random(1))


@pytest.mark.parametrize("period, possible", [((10, 20), True), ((9, 20), False), ((15, 21), False)])
def test_a_listed_time_lies_within_the_round(period: tuple[int, int], possible: bool) -> None:
    assert bool(archive.impossible_periods([period], 10, 20)) != possible


def test_a_mirror_differs_by_any_key_value_or_expiration_time() -> None:
    stored = {(0, name): ("string", b"1", -1) for name in (b"same", b"value", b"expiry", b"missing")}
    mirrored = {(0, b"same"): ("string", bytearray(b"1"), -1), (0, b"value"): ("string", b"11", -1),
                (0, b"expiry"): ("string", b"1", 5), (1, b"extra"): ("string", b"1", -1)}
    found = [str(one).split(": ")[1] for one in changes.differences(mirrored, stored)]
    assert found == ["expiry", "missing", "value", "extra"]


@pytest.mark.parametrize("final, late", [([1, 2, 3], False), ([2, 1, 3], False), ([2, 3], False), ([2, 3, 1], True)])
def test_a_write_in_doubt_does_not_overtake_a_later_one(final: list[int], late: bool) -> None:
    key = key_with((1, 5, UNKNOWN), (4, 6, ACKNOWLEDGED), (7, 8, ACKNOWLEDGED))
    assert bool(data.late_writes([(key, key.writes[0], "INDOUBT")], {"key": final})) == late


def test_an_outage_needs_failed_writes_and_a_report_while_it_lasts() -> None:
    failed = [(at, math.inf, REFUSED) for at in (3, 5, 7)]
    assert not monitoring.outages([[key_with((1, 2, ACKNOWLEDGED), (9, 10, ACKNOWLEDGED))]], 11, 6)
    assert monitoring.outages([[key_with((1, 2, ACKNOWLEDGED), *failed)]], 11, 6) == {(2, 11): "the shard of key"}
    spans = monitoring.outages([[key_with((1, 2, ACKNOWLEDGED), *failed), key_with((9, 10, ACKNOWLEDGED))]], 11, 6)
    assert not monitoring.unreported(spans, [(6, "shard-down")], "silent")
    assert monitoring.unreported(spans, [(1, "shard-down"), (11, "shard-down")], "silent")


def test_the_doctor_need_not_report_an_outage_of_all_nodes() -> None:
    spans = {(3.0, 11.0): "the shard of key"}
    assert monitoring.witnessed(spans, {2, 4, 6, 8, 10, 12}, 6) == spans
    assert monitoring.witnessed(spans, {2, 6, 8, 10, 12}, 6) == spans
    assert not monitoring.witnessed(spans, {0, 2, 10, 12, 14}, 6)


@pytest.mark.parametrize("severity, alarms", [(b"problem", 1), (b"risk", 0)])
def test_the_doctor_may_see_no_problem_in_a_healthy_cluster(severity: bytes, alarms: int) -> None:
    assert len(monitoring.false_problems([[b"severity", severity, b"code", b"shard-down", b"text", b"x"]])) == alarms


@pytest.mark.extras
@pytest.mark.skipif(shutil.which("promtool") is None, reason="promtool is missing: run ops/install deploy")
def test_the_real_rules_are_evaluated_for_each_second(tmp_path: pathlib.Path) -> None:
    recording = alerts.Recording(manual.read().alert_files, time.time())
    for second in range(1, 63):
        problem = 'skein_doctor_findings{severity="problem",code="shard-down"} 1\n' * (second in (2, 60, 61))
        recording.add("node-0", second, None if second == 5 else "redis_up 1\n" + problem)
    assert recording.critical_alerts(tmp_path, 62) == [
        (2, "SkeinDoctorProblem shard-down"), (5, "SkeinAllNodesDown"), (60, "SkeinDoctorProblem shard-down"),
        (61, "SkeinDoctorProblem shard-down")]


def test_a_known_fault_needs_its_whole_signature_and_fails_only_with_strict(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(known, "KNOWN", [known.Known("clocks confuse the archive", "restore differs: ", "^clocks: ")])
    differs = Finding("restore differs", "", "it lacks a write")
    assert command.exit_code([sorted_findings(differs)], strict=False) == 1
    result = sorted_findings(differs, events=("clocks: node-1 +60 s",))
    assert [command.exit_code([result], strict) for strict in (False, True)] == [0, 1]
    assert command.summary([result], False) == ["     1  known: clocks confuse the archive (seeds 7)",
                                                "production: 1 rounds, 0 failed, 1 with known faults, 0 inconclusive"]
    assert sorted_findings(Finding("lost", "", "a write"), events=("clocks: node-1 +60 s",)).findings


@pytest.mark.parametrize("kind, code", [("aborted", 2), ("unreported outage", 2), ("lost", 1), ("node aborted", 1),
                                        ("revoked login works", 1), ("restore differs", 1), ("message lost", 1)])
def test_overload_excuses_only_a_missed_deadline(kind: str, code: int) -> None:
    assert command.exit_code([sorted_findings(Finding(kind, "", "x"), overload="overloaded")], strict=False) == code
    assert command.exit_code([sorted_findings(Finding(kind, "", "x"))], strict=False) == 1


def test_a_proxy_port_that_serves_nothing_is_found() -> None:
    stage = mock.MagicMock()
    stage.cluster.members, stage.load.shared.keys = ["node-0"], [key_with()]
    assert not proxy.Proxy(stage).judge(0.01)
    stage.cluster.connect().__enter__().call.side_effect = TimeoutError("no answer")
    assert proxy.Proxy(stage).judge(0.01) == [Finding(proxy.FAILS, "node-0", "no answer")]


@pytest.mark.parametrize("replies, stale", [
    ([1, b"PONG"], True), ([["invalidate", [b"key"]], 1, b"PONG"], True), ([2, b"PONG"], False),
    ([1, ["invalidate", [b"key"]], b"PONG"], False), ([1, ["invalidate", None], b"PONG"], False)])
def test_a_missing_or_early_invalidation_is_found(replies: list[Any], stale: bool) -> None:
    cache = caches.Cache(())
    cache.refill(mock.Mock(reply=mock.Mock(side_effect=replies)), ["key"])
    assert bool(cache.stale({"key": 2})) == stale


@pytest.mark.parametrize("values, before, wrote, wrong", [
    ([6, 6], 5, True, False), ([5, 5], 5, False, False), ([4, 4], 3, True, False),
    ([6, 5], 5, False, True), ([4, 4], 5, False, True), ([5, 5], 4, True, True), ([6, 6], 6, True, True)])
def test_a_half_stale_or_lost_transaction_is_found(values: list[int], before: int, wrote: bool, wrong: bool) -> None:
    order = transactions.Order()
    order.note([5, 5], 0, wrote=True)
    order.note(values, before, wrote)
    assert bool(order.findings) == wrong


def test_a_false_alarm_does_not_report_an_outage() -> None:
    spans, said = {(2.0, 10.0): "the shard"}, [(6, "SkeinWritesLost")]
    assert not monitoring.wrong_alerts(spans, said, [])
    assert [one.kind for one in monitoring.wrong_alerts(spans, said, ["SkeinWritesLost"])] == [
        monitoring.UNREPORTED, monitoring.FALSE_ALARM]


def test_a_silent_node_hides_no_revoked_login(monkeypatch: pytest.MonkeyPatch) -> None:
    stage = mock.MagicMock(revoked={("app", "old"): "replaced"})
    stage.cluster.machines, stage.cluster.members = [mock.Mock(pid=0)], [mock.Mock(), mock.Mock()]
    monkeypatch.setattr(logins, "lasting", lambda look, seconds: look())
    monkeypatch.setattr(logins.Logins, "_accepting", mock.Mock(side_effect=[[], TimeoutError, ["port"], TimeoutError]))
    with contextlib.closing(logins.Logins(stage)) as check:
        assert [one.kind for one in check.after_step()] == ["unreadable"]
        assert [one.kind for one in check.after_step()] == [logins.WORKS, "unreadable"]


def test_an_unreadable_key_hides_no_lost_write(monkeypatch: pytest.MonkeyPatch) -> None:
    stage, verdict = mock.MagicMock(), mock.Mock()
    verdict.unexplained.return_value = [Finding("lost", "key", "a write")]
    monkeypatch.setattr(data.history, "judge", lambda *unused: verdict)
    stage.load.shared.judge.side_effect = Unexpected("no answer")
    assert [one.kind for one in data.Data(stage).judge(0)] == ["lost", "unreadable"]


def test_a_round_that_breaks_off_reports_aborts_and_leaks(monkeypatch: pytest.MonkeyPatch,
                                                          tmp_path: pathlib.Path) -> None:
    def break_off(*arguments: Any) -> None:
        *_, folder, _, undo = arguments
        (folder / "node-0").mkdir()
        (folder / "node-0" / "node.log").write_text("=== CRASH REPORT")
        undo.add("remove the network", mock.Mock(side_effect=OSError("busy")))
        raise CannotRun("node-0 does not start")
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    monkeypatch.setattr(rounds.local, "build_libraries", lambda *unused: {})
    monkeypatch.setattr(rounds, "open_site", break_off)
    result = rounds.Job(command.parse([])).run(rounds.Round(1, ()))
    assert [kind for kind, _ in result.findings] == ["node aborted"]
    assert "NOT UNDONE: remove the network: busy" in result.inconclusive


@pytest.mark.parametrize("on_stop, crashes", [("exit 0", 0), ("kill -ABRT $$", 1)])
def test_a_follower_must_not_crash_when_it_is_stopped(on_stop: str, crashes: int, tmp_path: pathlib.Path) -> None:
    program = tmp_path / "skein-admin"
    program.write_text("#!/bin/sh\nulimit -c 0; trap '%s' TERM; echo Following; while sleep 0.05; do :; done" % on_stop)
    program.chmod(0o755)
    tool = admin.Admin(str(program), tmp_path, tmp_path, {"archive": "secret"})
    follower = admin.Follower(tool, mock.Mock(endpoint="unused"), tmp_path, [])
    follower.start()
    try:
        await_true(follower.output, 60, "the follower does not start")
    finally:
        follower.stop()
    assert len(follower.crashes) == crashes and not follower.exits
