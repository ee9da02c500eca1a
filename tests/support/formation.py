"""Clusters that form automatically."""

import collections
import contextlib
from typing import Any, Callable

import resp
from support import harness


def shape(node: harness.Node) -> tuple[int, list[int], str]:
    """As a node sees it: slots with an owner, replicas of each primary, the state."""
    replicas: collections.Counter[str] = collections.Counter()
    owners: dict[str, int] = {}
    for line in node.call("CLUSTER", "NODES").decode().splitlines():
        words = line.split()
        if "fail" in words[2].split(","):
            continue
        if "slave" in words[2]:
            replicas[words[3]] += 1
        for word in words[8:]:
            first, _, last = word.partition("-")
            owners[words[0]] = owners.get(words[0], 0) + int(last or first) - int(first) + 1
    return sum(owners.values()), sorted(replicas[owner] for owner in owners), node.cluster_info()["cluster_state"]


def make(make_node: Callable[..., harness.Node], count: int, **directives: object) -> list[harness.Node]:
    ports = [harness.free_port() for _ in range(count)]
    seeds = ["127.0.0.1:%d" % (port + 10000) for port in ports]
    return [make_node(port=port, cluster_seeds=seeds, **directives) for port in ports]


def pairs(reply: list[Any]) -> dict[str, Any]:
    return {key.decode(): value for key, value in zip(reply[::2], reply[1::2])}


def known(node, count):
    with contextlib.suppress(OSError, resp.Error):
        lines = node.call("CLUSTER", "NODES").decode().splitlines()
        return len(lines) == count and all(line.split()[7] == "connected" for line in lines)
    return False
