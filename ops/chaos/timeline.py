"""Draws faults, throughput, latency and errors over one axis of time, as SVG."""

import collections
import itertools
import math
from html import escape
from typing import Callable, Sequence

from meter import TICK, Sample, merged
from record import Trial

WIDTH, LEFT, RIGHT = 1100, 62, 16
LANE, PANEL, GAP = 26, 84, 32  # heights
BOTTOM = LANE + 3 * (GAP + PANEL)
POINTS = 400  # of a curve, at most
Curve = list[float | None]  # None: no clients ran, or no call ended


def _round_up(value: float) -> float:
    power = 10.0 ** math.floor(math.log10(value))
    return next(step * power for step in (1, 2, 3, 4, 5, 6, 8, 10) if step * power >= value)


def _text(x: float, y: float, words: str, style: str = "") -> str:
    return '<text x="%.1f" y="%.1f" class="%s">%s</text>' % (x, y, style, escape(words))


class Timeline:
    def __init__(self, trials: Sequence[Trial]) -> None:
        self._trials = trials
        self._began = trials[0].began
        self._seconds = max(trials[-1].ended - self._began, TICK)
        first, ticks = int(self._began / TICK), math.ceil(self._seconds / TICK / POINTS)
        self._step = ticks * TICK
        self._bins: dict[int, list[Sample]] = collections.defaultdict(list)
        for trial in trials:
            # Without the first and last tick, in which the clients ran only part of the time.
            for tick in range(int(trial.began / TICK) + 1, int(trial.ended / TICK)):
                self._bins[(tick - first) // ticks].append(trial.meter.samples.get(tick, Sample()))

    def overview(self) -> str:
        """Each fault links to its section of the page."""
        marks = []
        for index, trial in enumerate(self._trials):
            left, width = self._span(trial)
            label = _text(left + 4, 17, trial.name, "label") if width > 6.5 * len(trial.name) + 8 else ""
            marks.append('<a href="#trial-%d"><title>%s</title><rect class="mark %s" x="%.1f" y="2" width="%.1f" '
                         'height="22" rx="2"/>%s</a>' % (
                             index, escape("%s: %s" % (trial.name, trial.outcome)), trial.outcome, left, width,
                             label or (_text(left + 2, 17, str(index + 1), "label") if width > 17 else "")))
        return self._svg(_text(LEFT - 8, 17, "faults", "end") + "".join(marks))

    def detail(self) -> str:
        """Of one trial, with its events by number."""
        marks, free = [], 0.0
        for number, (at, words) in enumerate(self._trials[0].events, 1):
            x = self._x(at)
            marks.append('<path class="event" d="M%.1f 20V%d"><title>%s</title></path>' % (x, BOTTOM, escape(words)))
            if x >= free:
                marks.append(_text(x, 15, str(number), "middle"))
                free = x + 16
        return self._svg(_text(LEFT - 8, 15, "events", "end") + "".join(marks))

    def _x(self, at: float) -> float:
        return LEFT + min(1, (at - self._began) / self._seconds) * (WIDTH - LEFT - RIGHT)

    def _span(self, trial: Trial) -> tuple[float, float]:
        left = self._x(trial.struck or trial.began)
        return left, max(2, self._x(trial.healed or trial.ended) - left)

    def _curve(self, value: Callable[[Sample, float], float | None]) -> Curve:
        return [value(merged(self._bins[index]), len(self._bins[index]) * TICK) if index in self._bins else None
                for index in range(max(self._bins, default=0) + 1)]

    def _svg(self, lane: str) -> str:
        parts = ['<rect class="band" x="%.1f" width="%.1f" y="%d" height="%d"/>' % (
            *self._span(trial), LANE, BOTTOM - LANE) for trial in self._trials]
        parts += [self._rate(0, "Throughput: replies per second", "calls", lambda sample: sample.answered),
                  self._latency(1), self._rate(2, "Errors per second", "errors", lambda sample: sample.errors.total())]
        step = _round_up(self._seconds / 10)
        parts += [_text(self._x(self._began + index * step), BOTTOM + 18, "%g s" % (index * step), "middle")
                  for index in range(int(self._seconds / step) + 1)]
        return ('<div class="wide"><svg viewBox="0 0 %d %d" aria-label="Faults, throughput, latency and errors over '
                'time">%s%s</svg></div>' % (WIDTH, BOTTOM + 26, "".join(parts), lane))

    def _rate(self, row: int, title: str, style: str, count: Callable[[Sample], int]) -> str:
        curve = self._curve(lambda sample, seconds: count(sample) / seconds)
        top = _round_up(max(10, *(value or 0 for value in curve)))
        return self._panel(row, title, ["0", "%g" % (top / 2), "%g" % top], {style: curve}, lambda value: value / top)

    def _latency(self, row: int) -> str:
        curves = {"median": self._curve(lambda sample, _: sample.quantile(0.5)),
                  "tail": self._curve(lambda sample, _: sample.quantile(0.99))}
        title = 'Latency: <tspan class="median">median</tspan> and <tspan class="tail">99th percentile</tspan>'
        return self._panel(row, title, ["0.1 ms", "1 ms", "10 ms", "100 ms", "1 s"], curves,
                           lambda seconds: min(1, max(0, math.log10(seconds) / 4 + 1)))

    def _panel(self, row: int, title: str, labels: list[str], curves: dict[str, Curve],
               height: Callable[[float], float]) -> str:
        """`title` is markup. `height` places a value between 0 and 1."""
        floor = LANE + (row + 1) * (GAP + PANEL)
        parts = ['<text class="title" x="%d" y="%d">%s</text>' % (LEFT, floor - PANEL - 8, title)]
        for index, label in enumerate(labels):
            y = floor - PANEL * index / (len(labels) - 1)
            parts += ['<path class="grid" d="M%d %.1fH%d"/>' % (LEFT, y, WIDTH - RIGHT),
                      _text(LEFT - 8, y + 4, label, "end")]
        for style, curve in curves.items():
            points = ["" if value is None else "%.1f %.1f" % (
                self._x(self._began + index * self._step), floor - PANEL * height(value))
                for index, value in enumerate(curve)]
            parts.append('<path class="curve %s" d="%s"/>' % (style, "".join(
                "M%sh0" % "L".join(run) for drawn, run in itertools.groupby(points, bool) if drawn)))
        return "".join(parts)
