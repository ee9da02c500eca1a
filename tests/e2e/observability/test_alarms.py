"""The log complains of links when something is wrong, and only then."""

import pytest

from support import harness
from support.formation import known
from support.waits import poll_until

SECRETS = {"none": {}, "secret": {"cluster_secret": "the-secret-of-a-healthy-cluster"}}


def complaints(node):
    return [line for line in node.log_text().splitlines() if "cluster bus: " in line and "cluster secrets" not in line]


def closed(node):
    """How many links, for whatever reason."""
    return sum(int(pair.split("=")[1]) for pair in node.cluster_info()["cluster_bus_closes"].split(",") if pair)


@pytest.mark.parametrize("trust", SECRETS)
def test_a_healthy_cluster_complains_of_nothing(make_node, trust):
    """Seeds that lead to the node itself, to nodes that do not know it yet, and to some that stop and come back."""
    ports = [harness.free_port() for _ in range(4)]
    seeds = ["localhost:%d" % (port + 10000) for port in ports]
    nodes = [make_node(port=port, cluster_seeds=seeds, cluster_bootstrap="yes" if port == ports[0] else "no",
                       **SECRETS[trust]).launch() for port in ports]
    for node in nodes:
        node.await_start()
    for node in nodes:
        poll_until(lambda: known(node, 4), 30, lambda: node.call("CLUSTER", "NODES").decode())
    for node in nodes[1:]:
        node.terminate()
        node.start()
    for node in nodes:
        poll_until(lambda: known(node, 4), 30, lambda: node.call("CLUSTER", "NODES").decode())
    for node in nodes:
        assert not complaints(node)
        assert not node.call("CLUSTER", "EVENTS", "KIND", "close")


@pytest.mark.slow
def test_a_wrong_secret_is_said_once_and_in_words(make_node):
    good = make_node(cluster_bootstrap="yes", **SECRETS["secret"]).start()
    seed = "127.0.0.1:%d" % (good.port + 10000)
    wrong = make_node(cluster_secret="the-secret-of-another-cluster", cluster_seeds=seed)
    wrong.start()
    poll_until(lambda: complaints(wrong) and complaints(good), 20, wrong.log_text)
    tries = closed(good)
    poll_until(lambda: closed(good) >= tries + 3, 30, "it has given up")
    assert len(complaints(wrong)) == 1 and "compare cluster-secret" in complaints(wrong)[0], complaints(wrong)
    assert len(complaints(good)) == 1 and "does not know this node's cluster-secret" in complaints(good)[0]
