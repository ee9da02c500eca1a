"""What the console and its timeline say while nodes freeze, die or are cut off."""

import json
import pathlib
import re
import time
from collections.abc import Callable
from typing import Any

import pytest

from conftest import skein_only
from support import clusters, doctor, harness, standbys
from support.browser import NEEDS_CHROMIUM, Page, get
from support.node_faults import Network
from support.replicas import frozen
from support.stateful_set import Pods
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow, *NEEDS_CHROMIUM]
Make = Callable[..., harness.Node]
HEALTHY = ["The cluster is healthy"]


class Watched:
    """Three shards in the default mode, and the console of a node outside the first. By default, no timeout passes."""

    def __init__(self, make_node: Make, chromium: Any, node_timeout: int = 120_000) -> None:
        pods = Pods(make_node, write_commit="default", cluster_node_timeout=node_timeout, storage_shards=1)
        self.nodes, self.shard = pods.nodes, pods.shard()
        self.observer = next(node for node in self.nodes if node not in self.shard)
        self.page = Page(chromium, self.observer)
        self.page.await_that(lambda: self.page.texts(".health") == HEALTHY
                             and self.page.text().count("5 of 5 voters up") == 3)

    def event(self, text: str) -> dict[str, Any]:
        """Waits until the page shows it."""
        self.page.await_that(lambda: text in str(self.page.texts(".timeline .text")))
        events = json.loads(get(self.observer, "/cluster.json")[2])["events"]
        (found,) = (one for one in events if text in one["text"])
        return dict(found)


@pytest.fixture
def watched(make_node: Make, chromium: Any) -> Watched:
    return Watched(make_node, chromium)


def name(node: harness.Node) -> str:
    return str(node.directives["cluster_announce_human_nodename"])


def test_a_frozen_shard_is_a_warning_and_its_figures_are_old(watched: Watched) -> None:
    page, (primary, replica) = watched.page, watched.shard
    with frozen(replica), frozen(primary):
        began = time.monotonic()
        page.await_that(lambda: page.texts(".health.warn"))
        print("The warning appeared after %.1f s." % (time.monotonic() - began))
        page.await_that(lambda: re.fullmatch(r"No response from 2 nodes: 5,46\d slots may be unavailable",
                                             page.texts(".health")[0]))
        assert all(re.search(r"figures \d+ m?s old\nno response", page.row(node)) for node in watched.shard)
        assert "of 2 nodes are old" in page.text()
    page.await_that(lambda: page.texts(".health") == HEALTHY and " old" not in page.row(primary))


def test_the_outage_of_a_shard_has_its_start_its_end_and_its_slots(watched: Watched) -> None:
    for node in watched.shard:
        node.freeze()
    began = time.time()
    for node in watched.shard:
        node.kill()
    killed = time.time()
    start = watched.event("No node serves")
    assert re.search(r"546\d slots \(0-546\d\).*primary %s is unreachable" % name(watched.shard[0]), start["text"])
    assert began - 1 < start["unix_ms"] / 1000 < killed + 1 and start["severity"] == "warning"
    restarted = time.time()
    for node in watched.shard:
        node.launch()
    end = watched.event("again. The outage lasted")
    assert restarted < end["unix_ms"] / 1000 and end["duration_ms"] == end["unix_ms"] - start["unix_ms"]


def test_an_outage_lasts_while_the_restarted_primary_waits_for_its_replica(make_node: Make, chromium: Any) -> None:
    watched = Watched(make_node, chromium, node_timeout=8000)
    for node in watched.shard:
        node.freeze()
    for node in watched.shard:
        node.kill()
    watched.shard[0].launch()
    end = watched.event("again. The outage lasted")
    assert watched.event("%s was marked as failed" % name(watched.shard[1]))["unix_ms"] - 2000 < end["unix_ms"]


def test_a_survivor_names_the_five_dead_nodes_and_all_slots(watched: Watched) -> None:
    dead = [node for node in watched.nodes if node is not watched.observer]
    for node in dead:
        node.freeze()
    began = time.time()
    for node in dead:
        node.kill()
    killed = time.time()
    *others, last = sorted(map(name, dead))
    watched.event("%s and %s are unreachable, as seen by %s" % (", ".join(others), last, name(watched.observer)))
    start = watched.event("No node serves 16384 slots (0-16383)")
    assert began - 1 < start["unix_ms"] / 1000 < killed + 1
    restarted = time.time()
    for node in dead:
        node.launch()
    end = watched.event("A majority of the nodes is back")
    assert restarted < end["unix_ms"] / 1000 and end["duration_ms"] == end["unix_ms"] - start["unix_ms"]


def test_a_dead_primary_is_one_card(watched: Watched) -> None:
    page, (primary, _) = watched.page, watched.shard
    primary.kill()
    page.await_that(lambda: len(page.texts(".consequence[data-key^=links-missing]")) == 5)
    page.await_that(lambda: page.texts(".problems .what") == ["Node %s is unreachable" % name(primary)])


def test_both_sides_of_a_partition(network: Network, chromium: Any) -> None:
    alone, *others = nodes = clusters.form([network.make_node(
        http_port=harness.free_port(), cluster_node_timeout=2000, cluster_announce_human_nodename="pod-%d" % number)
        for number in range(3)])
    clusters.await_voters(nodes)
    network.separate([alone], others)
    page = Page(chromium, alone)
    page.await_that(lambda: page.texts(".health") == ["The cluster is down"] and "only cut off" in page.text())
    page.await_that(lambda: "pod-1 and pod-2 are unreachable, as seen by pod-0" in page.text())
    page = Page(chromium, others[0])
    page.await_that(lambda: "Node pod-0 is unreachable" in page.texts(".problems .what"))
    page.await_that(lambda: "No node serves" in page.text())
    assert "only cut off" not in page.text()
    network.heal()
    page.await_that(lambda: "16,384 of 16,384 are served" in page.text() and "pod-0 serves" in page.text())


def test_a_nearly_full_disk(small_disk: pathlib.Path, make_node: Make, chromium: Any) -> None:
    page = Page(chromium, make_node(cluster_enabled="no", http_port=harness.free_port(), dir=small_disk).start())
    page.await_that(lambda: page.texts(".health") == HEALTHY)
    (small_disk / "filler").write_bytes(bytes(28 << 20))
    page.await_that(lambda: "MiB free" in str(page.texts(".problems .warn .what")) and "low on disk" in page.text())
    assert "of 32.0 MiB" in page.texts(".figure.bad")[0] and page.texts(".health.warn")


def test_the_lag_of_an_archive(make_node: Make, follow: Callable[..., Any], tmp_path: pathlib.Path,
                               chromium: Any) -> None:
    node = make_node(cluster_bootstrap="yes", appendonly="yes", http_port=harness.free_port()).start()
    doctor.write_keys(node)
    page = Page(chromium, node)
    page.await_that(lambda: "Archive: none recorded" in page.text())
    follower = follow(node, tmp_path / "archive")
    page.await_that(lambda: re.search(r"Archive: \d s behind$", page.texts(".backups")[0]))
    follower.stop()
    node.call("CONFIG", "SET", "archive-max-lag", 1)
    page.await_that(lambda: "(overdue)" in page.text() and "The archive is" in str(page.texts(".problems .warn")))


def test_the_lag_of_a_standby_grows_while_its_link_is_down(make_node: Make, start_link: Callable[..., Any],
                                                           chromium: Any) -> None:
    def lag_seconds() -> int:
        found = re.search(r"Read-only standby: (\d+) (m?)s behind", page.text())
        return -1 if found is None else 0 if found[2] else int(found[1])

    (source,), (standby,) = standbys.site(make_node), standbys.site(make_node, http_port=harness.free_port())
    link = start_link(source, standby)
    page = Page(chromium, standby)
    await_that(lambda: 0 <= lag_seconds() < 3, page.text)
    link.kill()
    page.await_that(lambda: lag_seconds() >= 5)
    start_link(source, standby)
    page.await_that(lambda: 0 <= lag_seconds() < 3)
