"""Default settings pass the in-sync campaign, and its checks find what a power loss must not take."""

import pathlib
import re

import pytest

import campaign
import options
from driver import local_fleet, rounds
from faults import catalogue
from judge.bounds import Blackout, Bounds
from judge.history import Outcome, Verdict
from judge.linear import SharedKey
from needs import Need
from record import Run, Trial
from slots import slot_of
from targets import power
from targets.local_node import local
from trials import Trials

WORDS = [*campaign.COMMON, *campaign.CONFIGURATIONS["in-sync"][1]]


def run_fault(folder: pathlib.Path, name: str, *words: str) -> Trial:
    with local_fleet(folder, *WORDS, "--loopback", *words, wanted=[Need.POWER]) as fleet:
        fleet.offer_clients(linearizable=True)
        fleet.survey()
        return Trials(fleet, options.parse(WORDS), "planted:", Run(), thorough=False).run(catalogue.FAULTS[name], 1)


@pytest.mark.slow
def test_the_nodes_get_no_setting_that_the_checks_do_not_need(tmp_path: pathlib.Path) -> None:
    with local_fleet(tmp_path, *WORDS, "--loopback", "--primaries=1", "--replicas=0") as fleet:
        node = local(fleet.nodes[0])
        arguments = pathlib.Path("/proc/%d/cmdline" % node.pid).read_text().split("\0")
        assert {word[2:] for word in arguments if word.startswith("--")} == {
            "bind", "port", "dir", "protected-mode", "enable-debug-command"}
        assert node.setting("write-commit") == "in-sync"


@pytest.mark.slow
def test_default_settings_survive_power_losses_pauses_and_redis_cli(tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "in-sync --jobs=2 --only blackouts reshard reshard-and-another pause-primary-alone "
                  "unplug-primary-and-pause-replicas", 0)
    assert re.search(r"^in-sync: 8 rounds, 0 with lost writes, 0 of [1-9].* lost [1-9]\d* unsynced writes", said, re.M)


@pytest.mark.slow
def test_a_power_loss_that_takes_older_writes_is_found(tmp_path: pathlib.Path) -> None:
    trial = run_fault(tmp_path, "unplug-everything", "--set=appendfsync=no")
    assert {"old write lost", "idle key lost"} <= {finding.kind for finding in trial.findings}


@pytest.mark.slow
def test_a_shard_that_overlooks_its_power_loss_is_found(tmp_path: pathlib.Path,
                                                        monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(power, "change_boot", lambda folder: None)
    trial = run_fault(tmp_path, "unplug-everything")
    assert any("report no possible loss" in finding.words for finding in trial.findings), trial.findings


@pytest.mark.parametrize("acknowledged, slot, kinds", [
    (15, slot_of("key"), []), (5, slot_of("key"), ["old write lost"]),
    (25, slot_of("key"), ["write lost after recovery"]), (15, slot_of("key") + 1, ["lost"])])
def test_only_unsynced_writes_of_the_shard_may_be_lost(acknowledged: float, slot: int, kinds: list[str]) -> None:
    key, verdict = SharedKey("key"), Verdict()
    write = key.begin(acknowledged - 1)
    write.ended, write.outcome = acknowledged, Outcome.ACKNOWLEDGED
    key.judge([], verdict)
    assert [one.kind for one in Blackout({slot}, Bounds(10, 20)).unexplained(verdict.findings)] == kinds


def test_the_campaign_has_power_losses_pauses_and_redis_cli() -> None:
    assert {"unplug-primary-alone", "unplug-shard", "unplug-everything", "pause-primary-and-another", "reshard",
            "reshard-and-another", "reshard-and-unplug"} <= set(campaign.faults_of("in-sync"))
