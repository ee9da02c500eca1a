"""From findings to the exit code and the page."""

import re

import pytest

import page
from judge import leaks
from judge.history import Finding
from judge.promise import Gone, Promise
from meter import Meter
from record import Run, Trial
from undo import Undo


@pytest.mark.parametrize("promise, excused", [
    (Promise(on_disk=False, on_replica=False), [Gone.UNREPLICATED, Gone.UNSYNCED, Gone.MEMORY, Gone.UNCONFIRMED]),
    (Promise(on_disk=True, on_replica=False), [Gone.UNREPLICATED, Gone.UNCONFIRMED]),
    (Promise(on_disk=False, on_replica=True), [Gone.UNSYNCED, Gone.UNCONFIRMED]),
    (Promise(on_disk=True, on_replica=True), [Gone.UNCONFIRMED]),
    (Promise(on_disk=True, on_replica=True, replica_required=True), [])])
def test_a_loss_is_excused_only_by_the_configuration(promise: Promise, excused: list[Gone]) -> None:
    assert [gone for gone in Gone.__members__.values() if promise.excuse(gone)] == excused


def test_planted_damage_must_be_named() -> None:
    def code(*kinds: str) -> int:
        found = [Finding(kind, "", "") for kind in kinds]
        return Run(trials=[Trial("plant", 1, planted="lost", findings=found, judged=True)]).exit_code
    assert (code(), code("hole"), code("hole", "lost")) == (1, 1, 0)


def test_a_step_that_cannot_be_undone_is_told_and_the_others_run() -> None:
    run, done = Run(trials=[Trial("calm", 1, judged=True)]), list[int]()
    undo = Undo(run.left)
    undo.add("first", lambda: done.append(1))
    undo.add("second", lambda: 1 / 0)
    undo.add("third", lambda: done.append(3))
    assert run.exit_code == 0
    undo.run()
    assert done == [3, 1] and run.exit_code == 2 and "Not undone: second" in page.render(run)


def test_leaks_are_told() -> None:
    before = {"node": leaks.Held(20, 40)}
    assert leaks.grown(before, {"node": leaks.Held(24, 54)}) == []
    descriptors, memory = leaks.grown(before, {"node": leaks.Held(25, 55)})
    assert "20 -> 25" in descriptors and "40.0 -> 55.0 MiB" in memory


def test_quantiles_of_latency() -> None:
    meter = Meter()
    for millis in range(1, 1001):
        meter.add(5, 5 + millis / 1000)
    assert meter.between().quantile(0.5) == pytest.approx(0.525, abs=0.025)
    assert meter.between().quantile(0.99) == pytest.approx(1.04, abs=0.05)
    assert meter.between(7).quantile(0.5) is None


def test_the_page_escapes_all_text_and_loads_nothing() -> None:
    text = '"><script>alert(1)</script>'
    trial = Trial(text, 1, began=10, struck=11, healed=12, ended=13, words=text, events=[(11, text)],
                  findings=[Finding(text, text, text)], judged=True)
    trial.meter.add(11, 11.5, text)
    html = page.render(Run({text: text}, [trial], {text: text}, [text], [text], text))
    assert "<script" not in html and html.count("&lt;script&gt;") >= 15
    assert not re.search(r'src=|url\(|@import|href="[^#]', html)
    assert html.count('class="curve') == 8
