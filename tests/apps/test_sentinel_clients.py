"""Client libraries and job queues that find the primary of an unsharded cluster through sentinel-port."""

import concurrent.futures
import contextlib
import pathlib
import signal

import pytest

import defaults
import drivers
import job_queues
from conftest import skein_only
from support import harness, sentinels, unsharded
from support.quorum import MakeNode
from support.waits import await_that
from targets import namespaces

pytestmark = skein_only

COUNTERS = ["redis-py", "redis-rb", "ioredis", "ioredis-events", "node-redis-2", "node-redis-3"]


def await_all_write(primary: harness.Node) -> None:
    primary.call("DEL", *COUNTERS)
    await_that(lambda: all(primary.call("MGET", *COUNTERS)),
               lambda: dict(zip(COUNTERS, primary.call("MGET", *COUNTERS))), drivers.PATIENCE)


@pytest.mark.extras
def test_clients_follow_failovers(make_node: MakeNode) -> None:
    nodes = defaults.form_with_sentinels(make_node)
    sentinels.require_password(nodes, "secret")
    with contextlib.ExitStack() as running:
        for driver in ("python/sentinel_counter.py", "ruby/sentinel_counter.rb", "js/sentinel_counter.js"):
            running.enter_context(drivers.started(driver, nodes, port="sentinel_port"))
        await_all_write(nodes[0])
        nodes[1].call("CLUSTER", "FAILOVER")
        await_all_write(unsharded.await_primary(nodes[1:]))
        primary, *replicas = defaults.await_settled(nodes)
        primary.kill()
        await_all_write(unsharded.await_primary(replicas))


@pytest.mark.extras
def test_what_job_queues_do_with_indoubt(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    """The table in docs/sentinel.md. Both the push and the pop that it serves are in doubt."""
    primary, *replicas = nodes = defaults.form_with_sentinels(make_node)
    addresses = [("127.0.0.1", sentinels.port(node)) for node in nodes]
    with concurrent.futures.ThreadPoolExecutor() as pool, contextlib.ExitStack() as running:
        sidekiq, rq, celery = applications = [
            running.enter_context(contextlib.closing(job_queues.Application(library, addresses, tmp_path, timeout=60)))
            for library in job_queues.LIBRARIES]
        assert [one.enqueue("work-0") for one in applications] == ["ok"] * 3
        await_that(lambda: all(one.journal("stored") for one in applications), timeout=drivers.PATIENCE)
        await_that(lambda: primary.info("clients")["blocked_clients"] == "4")
        for replica in replicas:
            replica.freeze()
        outcomes = [pool.submit(one.enqueue, "work-1") for one in applications]
        results = [outcome.result(drivers.PATIENCE) for outcome in outcomes]
        assert results[0].startswith('Redis::CommandError "INDOUBT'), results
        assert results[1].startswith("ResponseError 'INDOUBT"), results
        assert results[2].startswith('OperationalError "No master found'), results  # It has tried again.
        rq.worker.wait(drivers.PATIENCE)
        celery.worker.wait(drivers.PATIENCE)
        assert "INDOUBT" in rq.log.read_text() and "Unrecoverable error: ResponseError" in celery.log.read_text()
        for replica in replicas:
            replica.process.send_signal(signal.SIGCONT)
        await_that(lambda: sidekiq.enqueue("work-2") == "ok")
        await_that(lambda: "work-2" in sidekiq.journal("ran"), timeout=drivers.PATIENCE)


@pytest.mark.skipif(not namespaces.possible(), reason="partitions need root")
@pytest.mark.extras
def test_job_queues_lose_no_acknowledged_write(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("SKEIN_NODE", harness.BINARY)
    done = harness.run([drivers.FOLDER / "failovers", "skein", "--faults", 3], timeout=900)
    assert done.stdout.count("lost writes 0,") == len(job_queues.LIBRARIES), done.stdout
