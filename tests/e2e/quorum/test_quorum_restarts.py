"""write-commit quorum is switched on and off by restarts and CONFIG SET, in any order."""

import contextlib
import random

import pytest

import resp
from conftest import skein_only
from support import harness, quorum, stops
from support.quorum import MakeNode
from support.waits import poll_until

pytestmark = [skein_only, pytest.mark.slow]
ON = {"appendonly": "yes", "write_commit": "quorum"}
AOF_ONLY = {"appendonly": "yes", "write_commit": "memory"}
OFF = {"appendonly": "no", "write_commit": "memory"}


def start_with(node: harness.Node, directives: dict[str, str]) -> bool:
    """Whether they were accepted. If not, it follows the remedy."""
    node.directives.update(directives)
    node.launch()
    poll_until(lambda: not node.is_running() or stops.ask([node], "PING"), 60)
    if node.is_running():
        return True
    assert node.wait() == 2 and "Start it with 'appendonly yes'" in node.log_text()[-1000:], node.log_text()
    node.directives["appendonly"] = "yes"
    node.start()
    return False


@pytest.mark.parametrize("together", [pytest.param(True, marks=pytest.mark.core), False])
def test_both_directives_are_removed(make_node: MakeNode, together: bool) -> None:
    nodes = stops.form(make_node, "quorum", "P00", save="3600 1")
    if together:
        stops.crash(*nodes)
    for node in reversed(nodes):
        if not together:
            node.terminate()
        assert not start_with(node, OFF)
    quorum.await_state(nodes, "off")
    stops.await_serving(nodes)
    for node in () if together else nodes:
        stops.await_redundant(nodes)
        node.terminate()
        assert start_with(node, OFF)
    stops.await_serving(nodes)


def test_most_voters_drop_the_aof_and_enable_it_again(make_node: MakeNode) -> None:
    nodes = stops.form(make_node, "quorum", "P0SSS")
    for directives in (OFF, AOF_ONLY, ON):
        stops.crash(*nodes[2:])
        for node in nodes[2:]:
            start_with(node, directives)
    stops.await_redundant(nodes)
    nodes[0].kill()
    stops.await_serving(nodes)


@pytest.mark.parametrize("seed", range(6))
def test_random_changes_and_restarts(make_node: MakeNode, seed: int) -> None:
    choice = random.Random(seed)
    nodes = stops.form(make_node, "quorum", ("P00", "P0W", "PPP012")[seed % 3], save="3600 1")
    for _ in range(8):
        directives = choice.choice([ON, ON, AOF_ONLY, OFF])
        changed = choice.sample(nodes, choice.choice([1, 2, len(nodes), len(nodes)]))
        how = choice.choice(["at run time", "one by one", "together"])
        print(directives, [node.port for node in changed], how)
        for node in changed:
            if how == "at run time":
                for name, value in sorted(directives.items(), reverse=directives is OFF):
                    with contextlib.suppress(resp.Error):
                        node.call("CONFIG", "SET", name.replace("_", "-"), value)
            else:
                node.terminate()
            if how == "one by one":
                start_with(node, directives)
        for node in changed if how == "together" else ():
            start_with(node, directives)
        stops.await_serving(nodes)
    stops.await_redundant(nodes)
