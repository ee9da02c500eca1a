"""Skein passes rounds of the production campaign, and each of its checks finds a fault that is planted for it."""

import dataclasses
import os
import pathlib
import random
import re
import shutil
import signal
import time
from typing import Any

import pytest

from ballast import at_owners
from driver import rounds
from errors import Unexpected, await_true
from judge.linear import SharedKey
from messaging import Messaging
from production import command, manual
from production.checks import changes
from production.checks.monitoring import long_outage, outages
from production.cluster import ADMIN, APP
from production.plugins import BASIC, Step
from production.rounds import play
from production.site import open_site
from production.stage import Stage
from production.whole_load import DATABASE, parts_of
from record import Trial
from targets import namespaces
from undo import Undo

pytestmark = [pytest.mark.slow, pytest.mark.skipif(not namespaces.possible(), reason="needs network namespaces")]
ODD_LIMIT = 1234567890
ODD_ALERT = """groups: [{name: planted, rules: [
  {alert: Planted, expr: redis_memory_max_bytes == %d, labels: {severity: critical}}]}]""" % ODD_LIMIT


def test_skein_passes_a_round(tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "production --seed=1 --rounds=1 --timeout=3000 "
                  "--only revoke-while-node-is-down thread-limit kill-primary-alone", 0)
    assert re.search(r"^seed 1, .*: [1-9]\d* acknowledged, .* no anomalies$", said, re.MULTILINE), said
    assert "production: 1 rounds, 0 failed" in said and not list(tmp_path.iterdir())


@pytest.mark.parametrize("steps", ["stalled-connection cut-off-primary", "restart-in-batches tls-restart",
                                   "start-stranger disable-user grow", "revoke-while-node-is-paused",
                                   "cut-off-given-node rotate-then-fail-over start-older-source",
                                   "closed-port-then-primary hung-syncs-then-primary long-command-then-primary"])
def test_a_shard_with_a_healthy_copy_serves(tmp_path: pathlib.Path, steps: str) -> None:
    said = rounds(tmp_path, "production --seed=1 --rounds=1 --timeout=3000 --only " + steps, 0)
    assert "production: 1 rounds, 0 failed" in said


@pytest.mark.upgrade
def test_the_previous_release_is_upgraded_in_a_round(tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "production --seed=1 --rounds=1 --timeout=3000 --upgrade-from=%s "
                  "--only roll-upgrade rotate-passwords" % os.environ["SKEIN_PREVIOUS_NODE"], 0)
    assert "production: 1 rounds, 0 failed" in said


def plant_faults(stage: Stage) -> str:
    cluster, node = stage.cluster, stage.member()
    node.set_limit("core", 0)
    os.kill(node.pid, signal.SIGABRT)
    with pytest.raises(Unexpected, match="exited with code -6"):
        node.await_end(clean=True)
    stage.start(node)
    stage.well()

    login = (ADMIN, cluster.passwords[ADMIN])
    stage.open_sessions(login)
    stage.revoke(login, "a password that was never removed")

    # The history then has writes that neither the data nor the archive has.
    at_owners(cluster, [("DEL", key.key) for key in stage.load.shared.keys])
    with cluster.connect(node, 10, proxy=True) as client:
        client.call("SELECT", DATABASE)
        client.call("DEL", *parts_of(stage.whole.keys[0]), parts_of(stage.whole.keys[1])[-1])

    # The doctor reports a denied command only after half a minute.
    node.call("ACL", "SETUSER", APP, "-append")

    def is_out(keys: list[SharedKey]) -> bool:
        now = time.monotonic()
        return any(last == now for _, last in outages([keys], now, long_outage(cluster.timeout)))
    await_true(lambda: all(map(is_out, stage.load.shared.groups())), 60, "the clients see no outage", 0.2)
    stage.site.follower.stop()
    node.call("ACL", "SETUSER", APP, "+append")
    node.call("ACL", "SETUSER", APP, "%R~private:*")
    node.call("CONFIG", "SET", "maxmemory", ODD_LIMIT)
    return "faults planted"


@pytest.fixture(scope="module", name="findings")
def findings_fixture(tmp_path_factory: pytest.TempPathFactory) -> str:
    """The findings of one round with every planted fault, one on each line."""
    options, page = command.parse(["--loops=1"]), manual.read()
    command.prepare(options)
    page = dataclasses.replace(page, alert_files=[*page.alert_files, ODD_ALERT])
    trial, undo, note = Trial("production", 1), Undo([]), Messaging._note

    def miss_some_messages(self: Messaging, record: Any, reply: list[bytes]) -> None:
        if not reply[0].endswith(b"message") or not reply[-1].endswith(b"7"):
            note(self, record, reply)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Messaging, "_note", miss_some_messages)
        patch.setattr(changes, "OPTIONS", (*changes.OPTIONS, "--exclude", "*whole:1:second"))
        try:
            site = open_site(page, options, options.node, {}, tmp_path_factory.mktemp("site"), random.Random(1), undo)
            play(site, trial, [Step("planted", BASIC, "", plant_faults)])
        finally:
            undo.run()
    return "\n".join(map(str, trial.findings))


@pytest.mark.parametrize("finding", [
    "lost: .*shared", "node aborted: ", "message lost: ", "restore differs: .*shared", "archive behind: ",
    "lost: .*whole:0", "torn write: .*whole:1", "restore differs: .*whole:0", "mirror differs: .*whole:1:second",
    "revoked login works: .* the ordinary port of node-5", "revoked login works: .* the proxy-port of node-0",
    "revoked login works: .* the console of", "revoked session lasts: .* the ordinary port",
    "revoked session lasts: .* the proxy-port", "foreign key shown: SCAN.* on proxy-port",
    "foreign key shown: CLUSTER GETKEYSINSLOT", "unreported outage: the doctor saw no problem"])
def test_a_planted_fault_is_found(findings: str, finding: str) -> None:
    assert re.search("^" + finding, findings, re.MULTILINE), findings


@pytest.mark.extras
@pytest.mark.skipif(shutil.which("promtool") is None, reason="promtool is missing: run ops/install deploy")
@pytest.mark.parametrize("finding", ["unreported outage: no critical alert", "false alarm: Planted"])
def test_a_wrong_alert_is_found(findings: str, finding: str) -> None:
    assert finding in findings
