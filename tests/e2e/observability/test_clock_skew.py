"""A wall clock that differs from the others is reported, because expiration times are absolute."""

import pathlib
import struct
import time
import urllib.request
from typing import Any

import pytest

from conftest import skein_only
from support import doctor, harness, stops
from support.quorum import MakeNode
from support.waits import await_that

pytestmark = [skein_only, pytest.mark.slow]
SKEW = 120


@doctor.remedy("clock-skew", "INFO server")
def test_a_wrong_clock_is_reported(make_node: MakeNode, tmp_path: pathlib.Path) -> None:
    library, control, http_port = tmp_path / "skewed_clock.so", tmp_path / "skew", harness.free_port()
    harness.run(["gcc", "-shared", "-fPIC", "-o", library, harness.ROOT / "ops/chaos/targets/skewed_clock.c", "-ldl"])
    control.write_bytes(bytes(8))
    skewed = iter([False, True, False])

    def make(**directives: Any) -> harness.Node:
        if not next(skewed):
            return make_node(**directives)
        node = make_node(http_port=http_port, **directives)
        node.environment.update(LD_PRELOAD=str(library), SKEIN_CLOCK_CONTROL=str(control))
        return node

    def set_clock(seconds: int) -> None:
        with control.open("r+b") as file:
            file.write(struct.pack("q", seconds))

    def warns() -> bool:
        return "clock-skew" in str(primary.call("CLUSTER", "CAN-STOP", primary.node_id()))

    primary, replica, _ = nodes = stops.form(make, "quorum", "P00", cluster_node_timeout=5000)
    doctor.write_keys(primary)
    assert not doctor.findings(primary, "clock-skew") and not warns()
    for seconds, words in (-SKEW, "behind"), (SKEW, "ahead of"):
        set_clock(seconds)
        text = ":%d is %d s %s" % (replica.port, SKEW, words)
        for node in nodes:
            (finding,) = doctor.await_findings(node, "clock-skew", saying=text)
    await_that(warns)
    before = time.time()
    with urllib.request.urlopen("http://127.0.0.1:%d/metrics" % http_port, timeout=30) as answer:
        shown = float(answer.read().decode().split("\nskein_clock_seconds ")[1].split()[0])
    assert before - 1 < shown - SKEW < time.time() + 1
    replica.call("ACL", "SETUSER", "default")
    await_that(lambda: primary.call("CLUSTER", "TIMELINE", "KIND", "user"))
    assert before - 1 < primary.call("CLUSTER", "TIMELINE", "KIND", "user")[0][3] / 1000 < time.time() + 1
    doctor.apply(finding)
    set_clock(0)
    doctor.await_findings(primary, "clock-skew", 0)
    doctor.expect_keys(primary)
