"""Runs Sidekiq, RQ and Celery through faults of their primary, counts what is lost, and times each failover.

Needs root, for network namespaces. Exits with 1 if Skein loses an acknowledged write.
"""

import argparse
import concurrent.futures
import contextlib
import itertools
import pathlib
import random
import shutil
import signal
import statistics
import sys
import tempfile
import threading
import time

import job_queues
import launcher
import peers
import resp
import sentinel_hosts
from benchmarks import servers
from support.waits import happens_within
from targets import namespaces

KINDS = ["kill", "pause", "partition", "planned"]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/apps/failovers", description=__doc__)
    parser.add_argument("server", choices=["skein", "quorum", "redis"],
                        help="Skein with its defaults or with write-commit quorum, or Redis 8.8 with three Sentinels")
    parser.add_argument("--faults", type=int, default=50, help="how many (default: 50)")
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=KINDS[:3],
                        help="taken in turn (default: all but planned, which is SENTINEL FAILOVER)")
    parser.add_argument("--timeout", type=int, default=2000,
                        help="paces the faults, and is the cluster-node-timeout of quorum and the "
                        "down-after-milliseconds of redis (default: 2000)")
    parser.add_argument("--rate", type=float, default=4,
                        help="most jobs per second for each queue of each library; 0: no libraries (default: 4)")
    options = parser.parse_args()
    if not namespaces.possible():
        parser.error("partitions need root and iproute2")
    return options


def produce(application: job_queues.Application, rate: float, stop: threading.Event) -> None:
    for number in itertools.count():
        application.supervise()
        application.enqueue("work-%d" % number)
        application.enqueue("held-%d" % number)
        if stop.wait(1 / rate):
            return


def inject_faults(hosts: sentinel_hosts.Hosts, options: argparse.Namespace) -> None:
    timeout = options.timeout / 1000
    seconds: dict[str, list[float]] = {}
    for number, kind in zip(range(1, options.faults + 1), itertools.cycle(options.kinds)):
        hosts.await_healthy()
        time.sleep(timeout * random.uniform(1, 1.5))  # Clients reconnect, and the fault meets timers at any phase.
        primary = hosts.await_healthy()
        began = time.monotonic()
        with hosts.fault(kind, primary):
            seconds.setdefault(kind, []).append(hosts.time_failover(primary, began))
            time.sleep(timeout / 2)
        print("%d: %s, %s: writes resumed after %.2f s" % (number, kind, primary, seconds[kind][-1]), flush=True)
    for kind, times in seconds.items():
        median, longest = statistics.median(times), max(times)
        print("%s: median %.2f s (%.2f timeouts), longest %.2f s (%.2f timeouts)"
              % (kind, median, median / timeout, longest, longest / timeout))


def drain(application: job_queues.Application, primary: resp.Client) -> None:
    def drained() -> bool:
        if not application.queued(primary, "work"):
            return True
        application.supervise()
        return False

    if not happens_within(drained, sentinel_hosts.PATIENCE, 0.5):
        print("%s: the queue has not drained" % application.library.name)
    application.worker.terminate()  # It finishes or returns the jobs that it has taken.
    if not happens_within(lambda: application.worker.poll() is not None, 30):
        print("%s: the worker has not stopped" % application.library.name)


def run(options: argparse.Namespace, folder: pathlib.Path, cleanup: contextlib.ExitStack) -> int:
    """Returns the number of lost writes."""
    binary = peers.redis() if options.server == "redis" else servers.built_node()
    hosts = sentinel_hosts.Hosts(binary, folder, options.timeout, options.server == "quorum", cleanup)
    hosts.await_healthy()
    pool = cleanup.enter_context(concurrent.futures.ThreadPoolExecutor(len(job_queues.LIBRARIES)))
    applications = [
        cleanup.enter_context(contextlib.closing(job_queues.Application(library, hosts.sentinels, folder, timeout=5)))
        for library in job_queues.LIBRARIES if options.rate > 0]
    stop = threading.Event()
    cleanup.callback(stop.set)
    producers = [pool.submit(produce, application, options.rate, stop) for application in applications]
    sentinel_hosts.await_result(lambda: all(one.journal("stored") for one in applications), "no jobs are running")
    inject_faults(hosts, options)
    stop.set()
    for producer in producers:
        producer.result()
    lost = 0
    with resp.Client(sentinel_hosts.PORT, hosts.await_healthy()) as primary:
        for application in applications:
            drain(application, primary)
            counts = application.count(primary)
            print("%s: %s" % (application.library.name, ", ".join("%s %d" % pair for pair in counts.items())))
            lost += counts["lost writes"]
    return lost


def main() -> int:
    options = parse_options()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder = pathlib.Path(tempfile.mkdtemp(prefix="skein-failovers-"))
    print("logs, which are kept if the run fails:", folder, flush=True)
    with contextlib.ExitStack() as cleanup:
        lost = run(options, folder, cleanup)
    if crashes := launcher.take_crashes():
        sys.exit("\n".join(crashes))
    if lost and options.server != "redis":
        return 1
    shutil.rmtree(folder)
    return 0


if __name__ == "__main__":
    sys.exit(main())
