"""Derives the marker `extras` (needs more than plain ops/install), and checks that no test of a peer lacks it."""

from collections.abc import Iterator

import pytest

import peers

FIXTURES = {"chromium", "minio", "tmpfs"}
MARKERS = {"architectures", "deploy", "upgrade"}
# Parameter values that select a server. Redis 7.0 is always installed.
SERVERS = ("redis-8.8", "valkey-9.1", "redis", "valkey", peers.redis, peers.valkey, peers.old_redis)


def needs_extras(item: pytest.Item) -> bool:
    parameters = item.callspec.params if hasattr(item, "callspec") else {}
    return (item.path.parent.name == "deploy"
            or not FIXTURES.isdisjoint(getattr(item, "fixturenames", ()))
            or not MARKERS.isdisjoint(marker.name for marker in item.iter_markers())
            or any(value in SERVERS for value in parameters.values()))


def pytest_itemcollected(item: pytest.Item) -> None:
    if needs_extras(item):
        item.add_marker(pytest.mark.extras)


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    """Hides the optional servers from unmarked tests, which then also fail on a machine that has them."""
    with pytest.MonkeyPatch.context() as patch:
        if not item.get_closest_marker("extras"):
            for name in ("REDIS", "OLD_REDIS", "VALKEY", "MINIO", "RCLONE", "ETCD"):
                patch.setenv("SKEIN_%s_SERVER" % name, "/this-test-needs-pytest.mark.extras")
        yield
