"""Skein passes a round of the standby campaign, and its checks find the faults that are planted for them."""

import pathlib
import re

import pytest

from driver import rounds
from errors import await_true
from judge.history import Finding, Outcome
from production.command import find_programs
from production.rounds import Round
from slots import slot_of
from standby import actions, command
from standby.regions import Regions, addresses
from standby.rounds import IDLE, play
from standby.transfers import TAGS, check_log
from targets import namespaces
from undo import Undo

needs_namespaces = pytest.mark.skipif(not namespaces.possible(), reason="needs network namespaces")


@pytest.mark.parametrize("stored, kinds", [([0, 3], []), ([0, 3, 2], []), ([0], ["lost"]), ([3, 0], ["out of order"]),
                                           ([0, 0, 3], ["duplicate write"]), ([0, 1, 3], ["refused write applied"])])
def test_the_log_of_transfers_is_judged(stored: list[int], kinds: list[str]) -> None:
    sent = dict(enumerate([Outcome.ACKNOWLEDGED, Outcome.REFUSED, Outcome.UNKNOWN, Outcome.ACKNOWLEDGED]))
    assert [finding.kind for finding in check_log("tag", sent, stored)] == kinds


@pytest.mark.slow
@needs_namespaces
def test_skein_passes_a_short_round(tmp_path: pathlib.Path) -> None:
    said = rounds(tmp_path, "standby --seed=1 --rounds=1 --timeout=8000 --loops=1 --only kill-link switch-over", 0)
    assert re.search(r"^seed 1, .*: [1-9]\d* writes acknowledged, [1-9]\d* refused", said, re.MULTILINE), said


def plant_faults(stage: actions.Stage) -> str:
    regions, owners = stage.regions, stage.regions.source.owners()
    for verb, key in ("DEL", IDLE + "0"), ("LPOP", TAGS[0] + "log"):
        owners[slot_of(key)].call(verb, key)
    regions.link.kill()
    regions.admin("promote", addresses(regions.standby), "--accept-data-loss").finish()
    stage.load.await_progress()
    regions.admin("rejoin", addresses(regions.source), addresses(regions.standby), "--force", "--save-to",
                  regions.folder / "unsent").finish()
    link = regions.start_link()
    await_true(lambda: "caught up" in link.output(), regions.standby.patience, "the link does not start", 0.1)
    return "planted"


@pytest.mark.slow
@needs_namespaces
def test_planted_faults_are_found(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(actions.STEPS, "plant", plant_faults)
    options, undo = command.parse(["--timeout=15000", "--loops=1", "--distance=0"]), Undo([])
    find_programs("standby", options)
    findings: list[Finding] = []
    try:
        play(Regions(options, tmp_path, undo), Round(1, ("plant",)), findings)
    finally:
        undo.run()
    assert {finding.kind for finding in findings} == {"partial transaction", "two writable clusters", "lost",
                                                      "copied again", "key event", "idle key lost"}
