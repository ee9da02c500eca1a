"""The node in each kind of package stores a key across a restart. tests/deploy installs them, which needs root."""

import os
import pathlib
import subprocess
from typing import Callable

import pytest

from conftest import skein_only
from support import harness
from toolchain import toolchains

pytestmark = [skein_only, pytest.mark.core, pytest.mark.unsanitized]


@pytest.mark.parametrize("kind", ["deb", "archive", "image-files"])
def test_the_packaged_node_keeps_a_key(make_node: Callable[..., harness.Node], tmp_path: pathlib.Path,
                                       kind: str) -> None:
    if kind == "image-files" and not toolchains.is_debian_12():
        pytest.skip("the image takes its libraries from Debian 12")
    binaries, out = tmp_path / "binaries", tmp_path / "out"
    binaries.mkdir()
    (binaries / "skein-node").symlink_to(harness.BINARY)
    (binaries / "skein-admin").symlink_to(harness.admin_binary())
    (binaries / "skein-aof").symlink_to(os.environ.get("SKEIN_AOF") or harness.ROOT / "bazel-bin/ops/skein-aof")
    subprocess.run([harness.ROOT / "ops/package", "--binaries", binaries, "--out", out, kind], check=True)
    for package in out.glob("skein_*.deb"):
        subprocess.run(["dpkg-deb", "--extract", package, out], check=True)
    for archive in out.glob("*.tar.gz"):
        subprocess.run(["tar", "-C", out, "-xf", archive], check=True)
    program, = out.glob("**/bin/skein-node")
    node = make_node(binary=str(program), cluster_enabled="no", appendonly="yes", appendfsync="always")
    node.start()
    node.call("SET", "key", kind)
    node.kill()
    node.start()
    assert node.call("GET", "key") == kind.encode()
