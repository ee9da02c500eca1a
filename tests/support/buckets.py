"""Buckets on MinIO, and the memory that a backup takes."""

import contextlib
import os
import pathlib
import random
import subprocess
import uuid
from collections.abc import Callable, Iterator
from typing import Any
from unittest import mock

import pytest

from support import harness, object_store
from support.admin_tool import Factory
from support.object_store import Exchange, Minio


@pytest.fixture(scope="module")
def minio(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Minio]:
    with object_store.minio(tmp_path_factory.mktemp("minio")) as server:
        yield server


@pytest.fixture
def bucket(minio: Minio, monkeypatch: pytest.MonkeyPatch, tmp_path: pathlib.Path) -> str:
    """A new bucket. The tool sees none of the user's own AWS or proxy settings."""
    for name in list(os.environ):
        if name.startswith(("AWS_", "SKEIN_S3_")) or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    for name, value in dict(object_store.KEYS, HOME=str(tmp_path), AWS_ENDPOINT_URL="http://" + minio.address).items():
        monkeypatch.setenv(name, value)
    name = uuid.uuid4().hex
    minio.request("PUT", name)
    return name


@contextlib.contextmanager
def through(proxy: Callable[[Exchange], None]) -> Iterator[None]:
    with (object_store.serving(proxy) as port,
          mock.patch.dict(os.environ, AWS_ENDPOINT_URL="http://127.0.0.1:%d" % port)):
        yield


def holding(make_node: Factory, megabytes: int) -> harness.Node:
    node: harness.Node = make_node(cluster_enabled="no").start()
    with node.client() as client:
        for index in range(8 * megabytes):
            client.call("SET", index, random.Random(index).randbytes(1 << 17))
    return node


def peak_so_far(pid: int) -> int:
    """The most MiB that a child has had resident; 0 once it has exited."""
    status = pathlib.Path("/proc/%d/status" % pid).read_text()
    return sum(int(line.split()[1]) >> 10 for line in status.splitlines() if "VmHWM" in line)


def peak_megabytes(*words: Any, **streams: Any) -> int:
    """A child's ru_maxrss would include the memory of this process, so /proc is sampled."""
    peak = 0
    with subprocess.Popen([harness.admin_binary(), *words], **streams) as tool:
        while tool.poll() is None:
            peak = max(peak, peak_so_far(tool.pid))
            with contextlib.suppress(subprocess.TimeoutExpired):
                tool.wait(0.01)
    assert tool.returncode == 0
    return peak
