"""What every node tells its clients while a primary hands over as planned: to go elsewhere, or nothing for a moment."""

import collections
import contextlib
import pathlib
import shutil
import tempfile
import threading

import pytest

import resp
from conftest import skein_only
from support import clusters, harness
from support.replicas import linked
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.slow]


class Teller:
    """One connection to one node, without a cluster client's patience: every reply counts."""

    def __init__(self, node, keys):
        self.node, self.keys = node, keys
        self.moved = self.served = 0
        self.elsewhere = collections.Counter()  # how often each key was
        self.wrong = []  # replies that nobody may get
        self.ended = False  # by the node
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self):
        with contextlib.closing(self.node.client(timeout=30)) as client:
            while not self._stop.is_set():
                for key in self.keys:
                    for words in (("SET", key, "v"), ("GET", key), ("DEL", key + "{%s}" % key, key)):
                        try:
                            client.call(*words)
                            self.served += 1
                        except resp.Error as error:
                            if error.code == "MOVED":
                                self.moved += 1
                                self.elsewhere[key] += 1
                            else:
                                self.wrong.append("%d: %s %s: %s" % (self.node.port, *words[:2], error))
                        except OSError as error:
                            self.ended = True
                            expected = isinstance(error, ConnectionError)
                            if not self._stop.is_set() and self.node.is_running() and not expected:
                                self.wrong.append("%d: %s" % (self.node.port, error))
                            return

    def stop(self):
        self._stop.set()
        self._thread.join(40)
        assert not self._thread.is_alive(), "%d does not answer" % self.node.port


@contextlib.contextmanager
def told(nodes, keys):
    tellers = [Teller(node, keys) for node in nodes]
    try:
        poll_until(lambda: all(one.served + one.moved > 50 for one in tellers), 30)
        yield tellers
        before = [one.served + one.moved for one in tellers]
        poll_until(lambda: all(one.ended or one.served + one.moved > count + 50
                               for one, count in zip(tellers, before)), 30)
    finally:
        for one in tellers:
            one.stop()
    wrong = [text for one in tellers for text in one.wrong]
    assert not wrong, "%d replies, first %s" % (len(wrong), wrong[:5])


@pytest.fixture
def in_memory():
    """A folder whose disk nobody else keeps busy: an election by hand has seconds for its votes to be synced."""
    shm = pathlib.Path("/dev/shm")
    folder = pathlib.Path(tempfile.mkdtemp(prefix="skein-e2e-", dir=shm if shm.is_dir() else None))
    yield folder
    shutil.rmtree(folder)


@pytest.fixture(params=[(3, 1), (1, 2), (2, 1)], ids=lambda shape: "%d-primaries-%d-replicas-each" % shape)
def groups(request, in_memory):
    """Lists of nodes, each a primary and then its replicas."""
    primaries, replicas = request.param
    nodes = [harness.Node(in_memory / ("node-%d" % index), client_loops=2, storage_shards=2, appendonly="yes",
                          cluster_node_timeout=5000) for index in range(primaries * (1 + replicas))]
    try:
        roles = "P" * primaries + "012"[:primaries] * replicas
        made = [[primary, *others] for primary, others in clusters.shards(clusters.form(nodes, roles), roles)]
        await_settled(made)
        yield made
    finally:
        for node in nodes:
            node.clean_up()


def await_settled(groups):
    """All agree, every replica has its primary's data, and everybody knows who decides."""
    nodes = [node for group in groups for node in group]
    clusters.await_whole(nodes)
    poll_until(lambda: all(node.call("ROLE")[0] == b"master" or linked(node) for node in nodes), 60)
    clusters.await_voters(nodes, 1500)


def logs(nodes):
    return "\n\n".join(node.log_text()[-3000:] for node in nodes)


def in_order(group):
    """The primary comes first."""
    return sorted(group, key=lambda node: node.call("ROLE")[0] != b"master")


def keys_of(groups):
    """One key for each group, and the group's own first."""
    spread = harness.spread(len(groups))
    return [next("key:%d" % i for i in range(10000) if first <= harness.key_slot("key:%d" % i) <= last)
            for first, last in spread]


def test_a_failover_by_hand_is_a_pause_and_a_redirection(groups):
    nodes, keys = [node for group in groups for node in group], keys_of(groups)
    for turn in range(6):
        group = groups[turn % len(groups)]
        replica = in_order(group)[1 + turn % (len(group) - 1)]
        with told(nodes, keys):
            assert replica.call("CLUSTER", "FAILOVER") == b"OK"
            poll_until(lambda: replica.call("ROLE")[0] == b"master", 20, lambda: logs(group))
        await_settled(groups)


# Each group once.
def test_a_primary_that_is_stopped_is_a_pause_and_a_redirection(groups):
    nodes, keys = [node for group in groups for node in group], keys_of(groups)
    for group, key in zip(groups, keys):
        primary, *replicas = in_order(group)
        with told(nodes, keys) as tellers:
            assert primary.terminate() == 0
            assert any(node.call("ROLE")[0] == b"master" for node in replicas), logs(group)
        ended, = (one for one in tellers if one.ended)
        assert ended.node is primary
        assert ended.elsewhere[key] > 50, "it ended before its clients knew where to go"
        primary.start()
        await_settled(groups)
