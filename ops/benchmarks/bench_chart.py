"""The charts of ops/bench loads and ops/bench cores."""

from typing import Sequence

import matplotlib
from matplotlib.figure import Figure

from benchmarks.bench_peers import Row

SERIES = (("one_loop", "one loop", "#1f6fb2"), ("defaults", "default settings", "#e08a1e"))
SERVERS = {"skein": ("#1f6fb2", "o"), "redis": ("#c0392b", "s"), "valkey": ("#e08a1e", "^")}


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
    _write(figure, path)


def save_cores(rows: Sequence[Row], cores: int, path: str) -> None:
    """Draws the measured rates by number of threads, with a panel for each load, as an SVG file."""
    columns, lines = min(len(rows), 2), (len(rows) + 1) // 2
    figure = Figure(figsize=(7.5, 0.4 + 3 * lines), layout="constrained")
    figure.suptitle("Pipelined requests, measured on %d cores" % cores)
    for place, row in enumerate(rows, 1):
        axes = figure.add_subplot(lines, columns, place)
        loops = [point["loops"] for point in row["points"]]
        for name in row["points"][0]["medians"]:
            color, marker = SERVERS[name]
            axes.plot(loops, [point["medians"][name]["ops_per_second"] / 1e6 for point in row["points"]],
                      color=color, marker=marker, label=name.capitalize())
        axes.set_xscale("log", base=2)
        axes.set_xticks(loops, map(str, loops))
        axes.minorticks_off()
        axes.set(title=row["load"], xlabel="client-loops or io-threads", ylabel="million requests per second",
                 ylim=(0, 1.05 * axes.get_ylim()[1]))
        axes.grid(axis="y", linewidth=0.3)
    figure.axes[0].legend()
    _write(figure, path)


def _write(figure: Figure, path: str) -> None:
    with matplotlib.rc_context({"svg.fonttype": "none", "svg.hashsalt": "loads"}):
        figure.savefig(path, format="svg", metadata=dict.fromkeys(("Creator", "Date", "Format", "Type")))
