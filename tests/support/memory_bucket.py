"""A bucket in memory on the loopback interface, for the behaviour of stores that MinIO does not have."""

import collections
import itertools
import os
import pathlib
import threading
import urllib.parse
from collections.abc import Callable, Iterable, Iterator

import pytest

from support import object_store
from support.object_store import Exchange

URL = "s3://bucket"
Response = tuple[int, bytes]


def error(status: int, code: str) -> Response:
    return status, b"<Error><Code>%s</Code></Error>" % code.encode()


class MemoryBucket:
    """It checks no signatures and has no multipart uploads."""

    def __init__(self) -> None:
        self.objects: dict[str, bytes] = {}
        self.requests: collections.Counter[str] = collections.Counter()  # by method, or "LIST"
        self.intercept: Callable[[Exchange], Response | None] = lambda _: None  # may answer instead of the bucket
        self.conditions = "honoured"  # or "ignored" or "refused"
        self.page_size = 1000
        self.honours_start_after = True
        self._lock = threading.Lock()

    def serve(self, exchange: Exchange) -> None:
        exchange.reply(*(self.intercept(exchange) or self.answer(exchange)))

    def answer(self, exchange: Exchange) -> Response:
        path, _, query = exchange.path.partition("?")
        key = urllib.parse.unquote(path[1:].partition("/")[2])
        with self._lock:
            self.requests[exchange.command if key else "LIST"] += 1
            if not key:
                return self._list(dict(urllib.parse.parse_qsl(query)))
            if exchange.command == "DELETE":
                self.objects.pop(key, None)
                return 204, b""
            if exchange.command == "PUT":
                return self._put(key, exchange)
            if (body := self.read(key)) is None:
                return error(404, "NoSuchKey")
        first, last = map(int, exchange.headers.get("Range", "=0-%d" % len(body)).partition("=")[2].split("-"))
        return 200, body[first:last + 1]

    def read(self, key: str) -> bytes | None:
        return self.objects.get(key)

    def entries(self, prefix: str, recursive: bool, after: str) -> Iterable[tuple[str, int]]:
        """The sorted keys and common prefixes of a listing, with their sizes."""
        names = {key if recursive else prefix + "".join(key[len(prefix):].partition("/")[:2])
                 for key in self.objects if key.startswith(prefix)}
        return [(name, len(self.objects.get(name, b""))) for name in sorted(names) if name > after]

    def _put(self, key: str, exchange: Exchange) -> Response:
        if "If-None-Match" in exchange.headers:
            if self.conditions == "refused":
                return error(501, "NotImplemented")
            if self.conditions == "honoured" and key in self.objects:
                return error(412, "PreconditionFailed")
        self.objects[key] = exchange.body
        return 200, b""

    def _list(self, query: dict[str, str]) -> Response:
        after = query.get("continuation-token", query.get("start-after", "") if self.honours_start_after else "")
        entries = iter(self.entries(query.get("prefix", ""), "delimiter" not in query, after))
        page = list(itertools.islice(entries, self.page_size))
        xml = "".join("<CommonPrefixes><Prefix>%s</Prefix></CommonPrefixes>" % name if name.endswith("/") else
                      "<Contents><Key>%s</Key><Size>%d</Size></Contents>" % (name, size) for name, size in page)
        if next(entries, None):
            xml += "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>" % page[-1][0]
        else:
            xml += "<IsTruncated>false</IsTruncated>"
        return 200, b"<ListBucketResult>%s</ListBucketResult>" % xml.encode()


@pytest.fixture
def memory_bucket(monkeypatch: pytest.MonkeyPatch, tmp_path: pathlib.Path) -> Iterator[MemoryBucket]:
    """It is also the token service's endpoint. The tool sees none of the user's own AWS or proxy settings."""
    for name in list(os.environ):
        if name.startswith(("AWS_", "SKEIN_S3_")) or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    bucket = MemoryBucket()
    with object_store.serving(bucket.serve) as port:
        url = "http://127.0.0.1:%d" % port
        variables = dict(object_store.KEYS, HOME=str(tmp_path), AWS_ENDPOINT_URL=url, AWS_ENDPOINT_URL_STS=url)
        for name, value in variables.items():
            monkeypatch.setenv(name, value)
        yield bucket
