"""The chart of ops/bench loads."""

from typing import Sequence

import matplotlib
from matplotlib.figure import Figure

from bench_peers import Row

SERIES = (("one_loop", "one loop", "#1f6fb2"), ("defaults", "default settings", "#e08a1e"))


def save(rows: Sequence[Row], path: str) -> None:
    """Draws the ratios of CPU time, with their intervals, as an SVG file."""
    figure = Figure(figsize=(7.5, 1.2 + 0.3 * len(rows)), layout="constrained")
    axes = figure.subplots()
    for offset, (layout, label, color) in zip((-0.2, 0.2), SERIES, strict=True):
        bars = {place + offset: row[layout]["cpu_us_per_op"] for place, row in enumerate(rows) if layout in row}
        errors = [[abs(cpu[end] - cpu["ratio"]) for cpu in bars.values()] for end in ("low", "high")]
        axes.barh(list(bars), [cpu["ratio"] - 1 for cpu in bars.values()], 0.4, left=1, label=label, color=color,
                  xerr=errors, error_kw={"elinewidth": 0.6})
    axes.axvline(1, color="black", linewidth=0.8)
    axes.set_yticks(range(len(rows)), [row["load"] for row in rows])
    axes.set_ylim(len(rows) - 0.4, -0.6)
    axes.set_xlabel("CPU time per request: better peer ÷ Skein (above 1 favours Skein)")
    axes.legend(loc="upper right")
    with matplotlib.rc_context({"svg.fonttype": "none", "svg.hashsalt": "loads"}):
        figure.savefig(path, format="svg", metadata=dict.fromkeys(("Creator", "Date", "Format", "Type")))
