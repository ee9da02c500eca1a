"""The lint check of the bus engine finds dependencies that are planted in its real headers."""

import pytest

from test_runner import bus_cycles
from toolchain import bazel


@pytest.mark.parametrize("after, planted, finding", [
    ("struct PingerParts : Component {", "Elections& elections_;", "form a cycle"),
    ("struct PingerParts : Component {", "Confirmations* confirmations_ = nullptr;", "form a cycle"),
    ("class Lease {", "EngineCore* core_;", "form a cycle"),
    ("class OwnershipEvents {", "virtual Elections& elections() = 0;", "OwnershipEvents may have only"),
])
def test_a_planted_dependency_is_found(after: str, planted: str, finding: str) -> None:
    source = bus_cycles.headers(bazel.ROOT)
    assert bus_cycles.violations(source) == []
    [violation] = bus_cycles.violations(source.replace(after, after + "\n  " + planted))
    assert finding in violation
