"""Requests to the HTTP port of a node."""

import contextlib
import http.client

from prometheus_client.parser import text_string_to_metric_families

Answer = tuple[int, str, str]


def get(port: int, path: str, method: str = "GET") -> Answer:
    """Status, type and text of a page."""
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    with contextlib.closing(connection):
        connection.request(method, path)
        response = connection.getresponse()
        return response.status, response.getheader("Content-Type") or "", response.read().decode()


def metrics(port: int) -> dict[str, dict[tuple[tuple[str, str], ...], float]]:
    """By name and labels, read by the library that Prometheus' users have for it."""
    status, kind, text = get(port, "/metrics")
    assert (status, kind) == (200, "text/plain; version=0.0.4; charset=utf-8"), text
    found: dict[str, dict[tuple[tuple[str, str], ...], float]] = {}
    for family in text_string_to_metric_families(text):
        assert family.documentation, family.name
        for sample in family.samples:
            labels = tuple(sorted(sample.labels.items()))
            assert labels not in found.setdefault(sample.name, {}), sample
            found[sample.name][labels] = sample.value
    return found
