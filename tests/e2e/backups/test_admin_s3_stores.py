"""What differs between object stores: MinIO, `rclone serve s3`, and the documented behaviour of others."""

import pathlib
import random
from collections.abc import Iterator

import pytest

from benchmarks import mixed_data
from conftest import skein_only
from support import object_store
from support.admin_tool import Factory, admin, admin_json, at
from support.backups import filled
from support.buckets import holding, peak_megabytes, through
from support.object_store import Exchange, Minio

pytestmark = [skein_only, pytest.mark.usefixtures("bucket")]


@pytest.fixture(params=["minio", "rclone"])
def store(request: pytest.FixtureRequest, minio: Minio, bucket: str, tmp_path: pathlib.Path,
          monkeypatch: pytest.MonkeyPatch) -> Iterator[Minio]:
    """A server that has the bucket, and that the tool uses."""
    if request.param == "minio":
        yield minio
        return
    with object_store.rclone(tmp_path / "rclone", bucket) as server:
        monkeypatch.setenv("AWS_ENDPOINT_URL", "http://" + server.address)
        yield server


def test_a_series_with_multipart_uploads(make_node: Factory, store: Minio, bucket: str) -> None:
    source, target, url = holding(make_node, 17), holding(make_node, 0), "s3://%s/a b/kv" % bucket
    made = [admin_json("backup", at(source), url, "--keep", 2, "--cluster-name", "a")["folder"] for _ in range(3)]
    assert {"s3://%s/%s" % (bucket, key.rpartition("/")[0]) for key in store.keys(bucket)} == set(made[1:])
    admin("restore", url, at(target), "--latest")
    assert mixed_data.content([target]) == mixed_data.content([source])


def test_rdb_files_in_a_bucket(make_node: Factory, make_cluster: Factory, store: Minio, bucket: str) -> None:
    nodes, target, url = filled(make_cluster, 2, keys=200), holding(make_node, 0), "s3://%s/" % bucket
    for name, node in zip(("export/one.rdb", "two"), nodes):
        node.call("SAVE")
        store.request("PUT", bucket + "/" + name, (node.folder / "dump.rdb").read_bytes())
        assert admin_json("verify", url + name)["keys"] == node.call("DBSIZE")
    assert "is not a file" in admin("restore", url + "two", url + "export", at(target), code=2)
    assert "not a complete backup" in admin("verify", url + "absent.rdb", code=2)
    admin("restore", url + "export/one.rdb", url + "two", at(target))
    part = admin_json("backup", at(nodes[0]), url + "whole")["files"][0]["name"]
    assert "also includes" in admin("restore", url + "whole/" + part, at(target), "--replace", code=2)
    assert mixed_data.content([target]) == mixed_data.content(nodes)


@pytest.mark.parametrize("megabytes", [1, 9])
@pytest.mark.parametrize("variable, value, header", [("SKEIN_S3_SSE", "AES256", "AES256"),
                                                     ("SKEIN_S3_SSE_KMS_KEY_ID", object_store.KMS_KEY, "aws:kms")])
def test_encryption_is_applied_or_the_backup_fails(make_node: Factory, store: Minio, minio: Minio, bucket: str,
                                                   monkeypatch: pytest.MonkeyPatch, megabytes: int, variable: str,
                                                   value: str, header: str) -> None:
    node, url = holding(make_node, megabytes), "s3://" + bucket
    monkeypatch.setenv(variable, value)
    if store is not minio:  # rclone ignores the request.
        assert "did not confirm the encryption" in admin("backup", at(node), url, code=2) and not store.keys(bucket)
        return
    admin("backup", at(node), url)
    headers = [store.request("HEAD", bucket + "/" + key).decode().lower() for key in store.keys(bucket)]
    assert len(headers) == 2 and all("x-amz-server-side-encryption: " + header.lower() in text for text in headers)
    monkeypatch.delenv(variable)
    assert admin_json("verify", url)["keys"] == 8 * megabytes


def test_temporary_redirections_and_conflicts(make_node: Factory, minio: Minio, bucket: str) -> None:
    source, target, seen = holding(make_node, 17), holding(make_node, 0), []

    def redirect(exchange: Exchange) -> None:
        request = (exchange.command, exchange.path, len(exchange.body))
        if exchange.command != "GET" and request not in seen:
            seen.append(request)
            exchange.reply(409, b"<Error><Code>OperationAborted</Code></Error>")
        else:
            exchange.reply(307, headers={"Location": "http://" + minio.address + exchange.path})

    with through(redirect):
        admin("backup", at(source), "s3://" + bucket)
        admin("restore", "s3://" + bucket, at(target))
    assert mixed_data.content([target]) == mixed_data.content([source])
    first, second, last = (size for _, path, size in seen if "partNumber" in path)
    assert first == second > last
    with through(lambda exchange: exchange.reply(307, headers={"Location": exchange.path})):
        assert "too many redirections" in admin("verify", "s3://" + bucket, "--retry-for", 0, code=1)


def test_a_refused_deletion_is_a_warning(make_node: Factory, minio: Minio, bucket: str) -> None:
    words = ["backup", at(holding(make_node, 1)), "s3://" + bucket, "--cluster-name", "shop", "--keep"]
    oldest, held, newer = (admin_json(*words, 9)["folder"].rpartition("/")[2] for _ in range(3))

    def hold(exchange: Exchange) -> None:
        if exchange.command == "DELETE" and held in exchange.path:
            exchange.reply(403, b"<Error><Code>AccessDenied</Code></Error>")
        else:
            exchange.reply(*exchange.forward(minio.address))

    with through(hold):
        assert held + " was not deleted" in admin(*words, 2)
    assert {held, newer} == {oldest, held, newer} & {key.partition("/")[0] for key in minio.keys(bucket)}


def test_a_user_who_cannot_read_backups_spares_the_large_one(make_node: Factory, minio: Minio, bucket: str) -> None:
    node = holding(make_node, 1)
    words = ["backup", at(node), "s3://" + bucket, "--cluster-name", "shop", "--keep", 1]

    def write_only(exchange: Exchange) -> None:
        if "range" in exchange.headers:
            exchange.reply(403, b"<Error><Code>AccessDenied</Code></Error>")
        else:
            exchange.reply(*exchange.forward(minio.address))

    with through(write_only):
        large = admin_json(*words)["folder"]
        node.call("DEL", *range(1, 8))
        small = [admin_json(*words)["folder"] for _ in range(2)]
    assert {"s3://%s/%s" % (bucket, key.partition("/")[0]) for key in minio.keys(bucket)} == {large, small[1]}


@pytest.mark.unsanitized
def test_memory_does_not_depend_on_the_size_of_a_value(make_node: Factory, bucket: str) -> None:
    peaks, chance = [], random.Random(1)
    for megabytes in (10, 60):
        source, target = (make_node(cluster_enabled="no", enable_debug_command="yes").start() for _ in range(2))
        url = "s3://%s/%d" % (bucket, megabytes)
        with source.client() as client:
            for index in range(16 * megabytes):
                value = chance.randbytes(1 << 16)
                client.pipeline([["HSET", "hash", index, value], ["APPEND", "string", value],
                                 ["RPUSH", "compressible", b"%8d" % index * 8192], ["XADD", "stream", "*", "f", value]])
        source.call("PEXPIREAT", "hash", mixed_data.FAR_FUTURE_MS)
        peaks.append((peak_megabytes("backup", at(source), url), peak_megabytes("restore", url, at(target))))
        assert target.call("DEBUG", "DIGEST") == source.call("DEBUG", "DIGEST")
        assert target.call("PEXPIRETIME", "hash") == mixed_data.FAR_FUTURE_MS
        source.kill()
        target.kill()
    print(peaks)
    assert all(large < small + 20 for small, large in zip(*peaks)), peaks
