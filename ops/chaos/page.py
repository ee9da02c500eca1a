"""The report of a run: one HTML page that loads nothing and has no scripts. All text is escaped where it enters."""

import pathlib
from html import escape
from typing import Iterable

from meter import Sample
from record import Run, Trial
from timeline import Timeline

FRAME = """<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<title>Chaos run: %s</title><style>%s</style></head><body>
%s
</body></html>
"""
COLUMNS = ("", "fault", "outcome", "seed", "writes", "lost", "errors", "p99", "pause")
CHARTS = 200  # Later trials have a chart of their own only if they failed.


def _tag(name: str, text: object, style: str = "") -> str:
    return "<%s%s>%s</%s>" % (name, ' class="%s"' % style if style else "", escape(str(text)), name)


def _list(items: Iterable[object], style: str = "", kind: str = "ul") -> str:
    inner = "".join(_tag("li", item, style) for item in items)
    return inner and "<%s>%s</%s>" % (kind, inner, kind)


def _table(rows: Iterable[tuple[str, str]]) -> str:
    return "<table>%s</table>" % "".join("<tr>%s%s</tr>" % (_tag("th", name), _tag("td", text)) for name, text in rows)


def _p99(sample: Sample) -> str:
    seconds = sample.quantile(0.99)
    return "-" if seconds is None else "%.1f ms" % (seconds * 1000)


def _trial(index: int, trial: Trial) -> str:
    total, verdict, failed = trial.meter.between(), trial.verdict, trial.outcome == "failed"
    during = _p99(trial.meter.between(trial.struck, trial.healed or trial.ended))
    cells = (index + 1, trial.name, trial.outcome, trial.seed, verdict.acknowledged if verdict else "-",
             verdict.lost if verdict else "-", total.errors.total(), during,
             "-" if trial.pause is None else "%.2f s" % trial.pause)
    facts = [("planted", trial.planted), ("what happened", trial.words),
             ("history", verdict.words() if verdict else ""), ("may lose", trial.excuse or "nothing"),
             ("p99", "%s before the fault, %s during it" % (_p99(trial.meter.between(ended=trial.struck)), during))]
    facts += [("%d errors like" % count, trial.meter.examples[kind]) for kind, count in total.errors.most_common(10)]
    body = [_list(trial.examples(5), trial.outcome), _table(row for row in facts if row[1]),
            Timeline([trial]).detail() if failed or index < CHARTS else "",
            _list(("%.2f s: %s" % (at - trial.began, words) for at, words in trial.events), kind="ol")]
    return '<details%s><summary class="row">%s</summary><div id="trial-%d">%s</div></details>' % (
        " open" if failed else "",
        "".join(_tag("span", cell, trial.outcome if name == "outcome" else "") for name, cell in zip(COLUMNS, cells)),
        index, "".join(body))


def _verdict(run: Run) -> list[str]:
    verdicts = [trial.verdict for trial in run.trials if trial.verdict]
    words = "%d passed, %d failed, %d not possible. %s writes acknowledged, %s lost" % (
        run.count("passed"), run.failed, len(run.skipped), format(sum(one.acknowledged for one in verdicts), ","),
        format(sum(one.lost for one in verdicts), ","))
    words += ", %s of them as the configuration allows." % format(run.excused, ",") if run.excused else "."
    if any(trial.planted for trial in run.trials):
        words += " The data was damaged on purpose: such a fault passes if the damage is detected."
    wrong = ["%s (seed %d): %s" % (trial.name, trial.seed, "not detected" if trial.planted else ", ".join(
        one.kind for one in trial.examples(1))) for trial in run.trials if trial.outcome == "failed"]
    wrong += [*run.failures, *("Not undone: " + step for step in run.left), *filter(None, [run.error])]
    return [_tag("h1", "Chaos run: " + run.verdict, run.verdict), _tag("p", (run.conclusion + " " + words).strip()),
            _list(wrong, "failed")]


def render(run: Run) -> str:
    parts = [*_verdict(run), _table(run.facts.items())]
    if run.trials:
        parts += [_tag("h2", "Timeline"), Timeline(run.trials).overview(),
                  _tag("p", "Shaded: from a fault to its recovery. In the gaps, the data is checked.", "dim"),
                  _tag("h2", "Faults"),
                  _tag("p", "Open a row for its timeline. The pause is the longest time without an acknowledged write "
                       "to the affected slots.", "dim"),
                  '<div class="wide"><div class="row dim">%s</div>' % "".join(_tag("span", name) for name in COLUMNS),
                  *(_trial(index, trial) for index, trial in enumerate(run.trials)), "</div>"]
    if run.skipped:
        parts += [_tag("h2", "Not possible on this target"),
                  _list("%s. Needs %s." % (", ".join(names), why) for why, names in run.skipped_by_reason().items())]
    style = pathlib.Path(__file__).with_suffix(".css").read_text(encoding="utf-8")
    return FRAME % (run.verdict, style, "\n".join(parts))
