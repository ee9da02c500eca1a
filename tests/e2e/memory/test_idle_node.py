"""What a node without clients costs, counted in wake-ups and bytes. `ops/bench idle` measures its CPU time."""

import collections
import contextlib
import pathlib
import re
import time
from collections.abc import Callable

import pytest

from conftest import skein_only
from support import harness
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.unsanitized]
LOOPS = 2


@pytest.fixture
def node(make_node: Callable[..., harness.Node]) -> harness.Node:
    return make_node(cluster_bootstrap="yes", cluster_node_timeout=15000, client_loops=LOOPS, save="3600 1",
                     appendonly="no", bus_io_threads=0).start()


def wake_ups(node: harness.Node) -> collections.Counter[str]:
    """Returns how often the threads of each name have gone to sleep."""
    counts: collections.Counter[str] = collections.Counter()
    for path in pathlib.Path(f"/proc/{node.process.pid}/task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the thread has ended
            words = (path / "status").read_text(encoding="utf-8").split()
            counts[words[1]] += int(words[words.index("voluntary_ctxt_switches:") + 1])
    return counts


@pytest.mark.slow
def test_threads_wake_rarely(node: harness.Node) -> None:
    per_second = {"bus": 15, "loop-0": 17, "loop-1": 17, "saver": 4, "memory-monitor": 1.5}
    excess: dict[str, float] = {}

    def is_quiet() -> bool:
        began, before = time.monotonic(), wake_ups(node)
        assert set(per_second) <= set(before)
        time.sleep(4)
        counts, seconds = wake_ups(node) - before, time.monotonic() - began
        excess.clear()
        excess.update({name: n / seconds for name, n in counts.items() if n > seconds * per_second.get(name, 4)})
        return not excess

    poll_until(is_quiet, message=lambda: f"wake-ups per second: {excess}")


def test_background_threads_share_one_arena_and_cache_little(node: harness.Node) -> None:
    def cached_bytes() -> list[int]:
        """Returns one figure for each arena. The report begins with their sum."""
        report = node.call("MEMORY", "MALLOC-STATS").decode()
        return [int(size) for size in re.findall(r"^tcache(?:_bytes)?: +(\d+)", report, flags=re.MULTILINE)[1:]]

    assert len(cached_bytes()) <= 1 + LOOPS
    # A cache that is never trimmed holds up to 900 KiB. The main thread empties its own after the start.
    poll_until(lambda: cached_bytes()[0] < 1 << 20, message=cached_bytes)
