"""Data to back up, and skein-admin in the background."""

import subprocess
from typing import Any

from benchmarks import mixed_data
from support import harness
from support.admin_tool import Factory

LIBRARY = "#!lua name=lib\nredis.register_function('answer', function() return 42 end)"
Nodes = list[harness.Node]


def start_admin(*words: Any) -> "subprocess.Popen[str]":
    return subprocess.Popen([harness.admin_binary(), *map(str, words)], stdin=subprocess.DEVNULL,
                            stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def finish(tool: "subprocess.Popen[str]", code: int = 0) -> str:
    try:
        said = tool.communicate(timeout=120)[0]
    finally:
        tool.kill()
    assert tool.returncode == code, said
    return said


def filled(make_cluster: Factory, count: int, keys: int = 3000, **directives: Any) -> Nodes:
    nodes: Nodes = make_cluster(count, **directives)
    mixed_data.fill(nodes[0].port, keys)
    return nodes
