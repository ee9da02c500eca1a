"""Fixtures and checks for skein-admin import."""

import pathlib
from typing import Any, Callable, Iterator

import pytest

import resp
from support import harness
from support.admin_tool import Factory
from support.import_sources import PEERS, Import

every_peer = pytest.mark.parametrize("peer", PEERS)


@pytest.fixture
def start_import(tmp_path: pathlib.Path) -> Iterator[Callable[..., Import]]:
    started: list[Import] = []

    def start(*arguments: Any) -> Import:
        started.append(Import(tmp_path / ("import-%d" % len(started)), *arguments))
        return started[-1]

    yield start
    for tool in started:
        tool.process.kill()
        tool.process.communicate()
        print(tool.said())


def is_paused(node: harness.Node) -> bool:
    with node.client() as client:
        client.send("FUNCTION", "DELETE", "none")
        return not client.readable(0.5)


def call_all(node: harness.Node, *commands: str) -> None:
    with node.client() as client:
        replies = client.pipeline([command.split() for command in commands])
    assert not [reply for reply in replies if isinstance(reply, resp.Error)]


def empty_target(make_node: Factory) -> harness.Node:
    node: harness.Node = make_node(cluster_enabled="no").start()
    return node
