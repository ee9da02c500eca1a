"""Checks the memory of a skein-admin that works on values in mapped temporary files."""

import contextlib
import pathlib
import re
import threading
from collections.abc import Iterator


@contextlib.contextmanager
def staying_small(pid: int) -> Iterator[None]:
    """Memory that the kernel cannot reclaim must always be small. Mapped file pages must be so most of the time:
    their peak depends on how soon the thread that unmaps them gets a CPU."""
    samples: list[dict[str, int]] = []
    stopping = threading.Event()

    def sample() -> None:
        with contextlib.suppress(OSError):  # it has exited
            while not stopping.wait(0.005):
                status = pathlib.Path("/proc/%d/status" % pid).read_text()
                if "RssAnon" in status:
                    samples.append({name: int(size) >> 10 for name, size in re.findall(r"(\w+):\s+(\d+) kB", status)})

    sampler = threading.Thread(target=sample)
    sampler.start()
    try:
        yield
    finally:
        stopping.set()
        sampler.join()
    anonymous = max(each["RssAnon"] for each in samples)
    usual = sorted(each["VmRSS"] for each in samples)[len(samples) * 9 // 10]
    print("MiB: anonymous %d, usually resident %d, peak %d" % (anonymous, usual, samples[-1]["VmHWM"]))
    assert anonymous < 60 and usual < 85, (anonymous, usual)
