"""Backups in object storage, against MinIO."""

import collections
import json
import pathlib
import signal
import threading
import time

import pytest

from benchmarks import mixed_data
from conftest import skein_only
from support import object_store
from support.admin_tool import Factory, admin, admin_json, at
from support.backups import filled, finish, start_admin
from support.buckets import holding, peak_megabytes, through
from support.object_store import Exchange, Minio

pytestmark = [skein_only, pytest.mark.usefixtures("bucket")]


def test_a_cluster_is_restored_from_a_bucket(make_cluster: Factory, minio: Minio, bucket: str,
                                             tmp_path: pathlib.Path) -> None:
    old, url = filled(make_cluster, 3), "s3://%s/a b+c&d=é%%/<monday>/" % bucket
    assert "Would save" in admin("backup", at(old[0]), url, "--dry-run") and minio.keys(bucket) == []
    assert admin_json("backup", at(old[0]), url)["keys"] == admin_json("verify", url)["keys"] == 3000
    assert "not empty" in admin("backup", at(old[0]), url, code=2)
    new = make_cluster(2)
    admin("restore", url, at(new[0]))
    assert mixed_data.content(new) == mixed_data.content(old)

    admin("backup", at(old[0]), "s3://%s/copy" % bucket)
    (tmp_path / "copy").mkdir()
    for key in minio.keys(bucket, "?prefix=copy"):
        (tmp_path / key).write_bytes(minio.request("GET", bucket + "/" + key))
    assert admin_json("verify", tmp_path / "copy")["keys"] == 3000


def test_damaged_objects_are_refused_before_any_write(make_node: Factory, minio: Minio, bucket: str) -> None:
    node, url = holding(make_node, 1), "s3://" + bucket
    path = bucket + "/" + admin_json("backup", at(node), url)["files"][0]["name"]
    data = minio.request("GET", path)
    node.call("SET", "newer", 1)

    def replace_before_reading(exchange: Exchange) -> None:
        if exchange.path == "/" + path:
            minio.request("PUT", path, data[:5000] + b"damage" + data[5006:])
        exchange.reply(*exchange.forward(minio.address))

    with through(replace_before_reading):
        assert "replaced while it was being read" in admin("restore", url, at(node), "--replace", code=2)
    assert "does not match its checksum" in admin("restore", url, at(node), "--replace", code=2)
    minio.request("DELETE", path)
    assert "does not exist" in admin("restore", url, at(node), "--replace", code=2)
    assert node.call("DBSIZE") == 9


def test_every_request_is_retried(make_node: Factory, minio: Minio, bucket: str) -> None:
    source, target = holding(make_node, 9), holding(make_node, 0)
    attempts = collections.defaultdict(list)

    def disturb(exchange: Exchange) -> None:
        times = attempts[exchange.command, exchange.path, exchange.headers["Range"]]
        times.append(time.monotonic())
        if len(times) == 1:  # Completing an upload can fail with status 200.
            exchange.reply(200 if exchange.command == "POST" else 503, b"<Error><Code>SlowDown</Code></Error>",
                           {"Retry-After": "1"} if len(attempts) == 1 else {})
        elif len(times) == 2:  # It takes effect, but the response breaks off.
            status, body, _ = exchange.forward(minio.address)
            exchange.reply(status, body[:len(body) // 2], {"Content-Length": str(len(body) + 1)})
        else:
            exchange.reply(*exchange.forward(minio.address))

    with through(disturb):
        assert "SlowDown" in admin("backup", at(source), "s3://" + bucket)
        admin("restore", "s3://" + bucket, at(target))
    assert mixed_data.content([target]) == mixed_data.content([source])
    first = next(iter(attempts.values()))
    assert first[1] - first[0] >= 1 and any("partNumber=2" in path for _, path, _ in attempts)
    with through(lambda exchange: exchange.reply(503)):
        assert "gave up" in admin("verify", "s3://" + bucket, "--retry-for", 1, code=1)


@pytest.mark.parametrize("stop, step", [(signal.SIGINT, "partNumber=2"), (signal.SIGKILL, "partNumber=2"),
                                        (signal.SIGKILL, "MANIFEST")])
def test_an_interrupted_upload_is_no_backup(make_node: Factory, minio: Minio, bucket: str, stop: int,
                                            step: str) -> None:
    node, url = holding(make_node, 9), "s3://" + bucket
    words = ["backup", at(node), url, "--keep", 1, "--cluster-name", "shop"]
    good = admin_json(*words)["folder"]
    uploads = set(minio.keys(bucket, "?uploads="))  # MinIO lists those of all buckets
    reached = threading.Event()

    def stall(exchange: Exchange) -> None:
        if exchange.command == "PUT" and step in exchange.path:
            reached.set()
        else:
            exchange.reply(*exchange.forward(minio.address))

    with through(stall):
        tool = start_admin(*words)
        assert reached.wait(100)
        tool.send_signal(stop)
        finish(tool, 130 if stop == signal.SIGINT else -stop)
    assert stop == signal.SIGKILL or set(minio.keys(bucket, "?uploads=")) == uploads
    assert good in admin("verify", url, "--latest")
    if step == "MANIFEST":
        assert "not a complete backup" in admin("verify", url + "/" + minio.keys(bucket)[-1].split("/")[0], code=2)
    newest = admin_json(*words)["folder"]
    assert {url + "/" + key.split("/")[0] for key in minio.keys(bucket)} == {newest}


def test_retention_spares_everything_else(make_node: Factory, minio: Minio, bucket: str) -> None:
    node, url = holding(make_node, 1), "s3://%s/all" % bucket
    admin("backup", at(node), url, "--keep", 1, "--cluster-name", "shop-2")
    for key in ("all/notes", "all/2020-01-01T00-00-00Z/MANIFEST", "all-old/2020-01-01T00-00-00Z-shop/MANIFEST"):
        minio.request("PUT", bucket + "/" + key, b"text")
    others = set(minio.keys(bucket))
    made = [admin_json("backup", at(node), url, "--keep", 2, "--cluster-name", "shop")["folder"] for _ in range(3)]
    left = set(minio.keys(bucket))
    assert others < left and {url + "/" + key.split("/")[1] for key in left - others} == set(made[1:])
    assert made[2] in admin("verify", url, "--latest", "--cluster-name", "shop")


@pytest.mark.parametrize("backup_first", [False, True])
def test_retention_spares_a_backup_that_is_being_restored(make_node: Factory, minio: Minio, bucket: str,
                                                          backup_first: bool) -> None:
    node = holding(make_node, 9)
    backup = ["backup", at(node), "s3://" + bucket, "--keep", 1, "--cluster-name", "shop"]
    good, expected = admin_json(*backup)["folder"], mixed_data.content([node])
    uploading, half_restored, backup_ended = threading.Event(), threading.Event(), threading.Event()

    def stall(exchange: Exchange) -> None:
        if exchange.command == "PUT":
            uploading.set()
            assert half_restored.wait(100)
        elif "range" in exchange.headers and 0 < node.call("DBSIZE") < len(expected):
            half_restored.set()
            assert backup_ended.wait(100)
        exchange.reply(*exchange.forward(minio.address))

    with through(stall):
        early = start_admin(*backup) if backup_first else None
        assert not early or uploading.wait(100)
        restore = start_admin("restore", good, at(node), "--replace")
        assert half_restored.wait(100)
        scheduled = early or start_admin(*backup)
        scheduled.wait(100)
        backup_ended.set()
        finish(restore)
    assert "being restored" in finish(scheduled, 2)
    assert mixed_data.content([node]) == expected and len(minio.keys(bucket)) == 2


def test_listings_have_several_pages(make_node: Factory, minio: Minio, bucket: str) -> None:
    minio.request("PUT", bucket + "/0-[1-1001]", b"x")  # curl expands the range
    made = admin_json("backup", at(holding(make_node, 1)), "s3://" + bucket, "--keep", 1, "--cluster-name", "shop")
    assert made["folder"] in admin("verify", "s3://" + bucket, "--latest")


def test_credentials_and_certificates(make_node: Factory, minio: Minio, bucket: str, tmp_path: pathlib.Path,
                                      monkeypatch: pytest.MonkeyPatch) -> None:
    node, url = holding(make_node, 1), "s3://" + bucket
    assert "NoSuchBucket" in admin("backup", at(node), url + "-other", code=2)
    for malformed in ("s3://", "gs://" + bucket, url + "/../other"):
        assert "s3://BUCKET/PREFIX" in admin("backup", at(node), malformed, code=2)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "mistyped")
    said = admin("backup", at(node), url, code=1)
    assert "SignatureDoesNotMatch" in said and "retrying" not in said and "mistyped" not in said
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "pasted\u00a0")
    said = admin("backup", at(node), url, code=1)
    assert "secret access key contains an invisible character (U+00A0)" in said and "pasted" not in said
    for name in object_store.KEYS:
        monkeypatch.delenv(name)
    assert "no S3 credentials" in admin("backup", at(node), url, code=2)
    (tmp_path / ".aws").mkdir()
    (tmp_path / ".aws" / "credentials").write_text(
        "[default]\r\n" + "".join("%s = %s\r\n" % (name.lower(), key) for name, key in object_store.KEYS.items()),
        "utf-8-sig")
    with object_store.serving(lambda exchange: exchange.reply(*exchange.forward(minio.address)),
                              object_store.self_signed(tmp_path)) as port:
        monkeypatch.setenv("AWS_ENDPOINT_URL_S3", "https://127.0.0.1:%d" % port)
        assert "AWS_CA_BUNDLE" in admin("backup", at(node), url, code=2)
        monkeypatch.setenv("AWS_CA_BUNDLE", str(tmp_path / "ca.crt"))
        admin("backup", at(node), url)


@pytest.mark.unsanitized
def test_memory_stays_level_at_ten_times_the_data(make_node: Factory, bucket: str, tmp_path: pathlib.Path) -> None:
    peaks = collections.defaultdict(list)
    for megabytes in (30, 300):
        node, url = holding(make_node, megabytes), "s3://%s/%d" % (bucket, megabytes)
        peaks["backup to S3"].append(peak_megabytes("backup", at(node), url))
        peaks["restore from S3"].append(peak_megabytes("restore", url, at(node), "--replace"))
        with open(tmp_path / "stream", "w+b", buffering=0) as stream:
            peaks["backup to -"].append(peak_megabytes("backup", at(node), "-", stdout=stream))
            stream.seek(0)
            peaks["restore from -"].append(peak_megabytes("restore", "-", at(node), "--replace", stdin=stream))
        assert node.call("DBSIZE") == 8 * megabytes
    print(json.dumps(peaks))
    assert all(large < small + 32 for small, large in peaks.values()), peaks
