"""Options that only Valkey has get the replies of Valkey."""

from __future__ import annotations

import pathlib
from typing import Callable

import pytest

import launcher
import peers
from conftest import skein_only
from support import harness

COMMANDS = """HSETEX h XX FIELDS 1 a 1; EXISTS h; HSETEX h NX FXX FIELDS 1 a 1; HSETEX h NX EX 1000 FIELDS 1 a 2;
HSETEX h NX FIELDS 1 b 3; HSETEX h XX XX FNX FIELDS 1 c 4; HSETEX h XX FNX FIELDS 1 c 5; HSETEX h NX XX FIELDS 1 d 6;
HMGET h a b c d; ZADD z 1 a 2 b 3 ab; HSETEX z NX FIELDS 1 a 1; ZSCAN z 0 NOSCORES; ZSCAN z 0 NOSCORES MATCH a*;
ZSCAN none 0 NOSCORES"""


@skein_only
@pytest.mark.extras
def test_hsetex_nx_and_xx_and_zscan_noscores(make_node: Callable[..., harness.Node], tmp_path: pathlib.Path) -> None:
    node, commands = make_node(cluster_enabled="no").start(), [command.split() for command in COMMANDS.split(";")]
    with launcher.Server(peers.valkey(), tmp_path / "peer") as peer, peer.client() as theirs, node.client() as ours:
        assert list(map(str, ours.pipeline(commands))) == list(map(str, theirs.pipeline(commands)))
