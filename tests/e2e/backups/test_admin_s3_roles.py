"""The temporary credentials of roles. Every test names the mock below as the service, so none can reach a real one."""

import datetime
import json
import os
import pathlib
import threading
import time
import urllib.parse
from collections.abc import Callable, Iterator

import pytest

from conftest import skein_only
from support import object_store
from support.admin_tool import Factory, admin, admin_json, at
from support.buckets import holding
from support.object_store import Exchange

pytestmark = [skein_only, pytest.mark.usefixtures("bucket")]
ROLE = "arn:aws:iam::1:role/a+b"
ANSWER = """<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
<AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>%(AccessKeyId)s</AccessKeyId>
<SecretAccessKey>%(SecretAccessKey)s</SecretAccessKey><SessionToken>%(Token)s</SessionToken>
<Expiration>%(Expiration)s</Expiration></Credentials></AssumeRoleWithWebIdentityResult>
</AssumeRoleWithWebIdentityResponse>"""


class Cloud:
    """A service that issues keys, and a store that accepts only those. Each token of the pod is good for one use."""

    def __init__(self, token_file: pathlib.Path, store: str) -> None:
        self.token_file, self.store = token_file, store
        self.lifetime = 3600.0
        self.expiry: dict[str, float] = {}  # by session token
        self.failures: list[int] = []  # the statuses of the next requests for keys
        self.refusals = 0  # of expired keys
        self.before_part: Callable[[], object] = lambda: None
        token_file.write_text("identity+0\n", "utf-8-sig")

    def issue(self, exchange: Exchange) -> None:
        form = dict(urllib.parse.parse_qsl(exchange.body.decode()))
        token = form.get("WebIdentityToken") or exchange.headers["Authorization"]
        if self.failures:
            exchange.reply(self.failures.pop())
        elif token != "identity+%d" % len(self.expiry) or form and (
                form["Action"], form["RoleArn"]) != ("AssumeRoleWithWebIdentity", ROLE):
            exchange.reply(403, b"<ErrorResponse><Error><Code>AccessDenied</Code></Error></ErrorResponse>")
        else:
            session = "session-%d" % len(self.expiry)
            self.expiry[session] = time.time() + self.lifetime
            self.token_file.write_text("identity+%d" % len(self.expiry))
            keys = {"AccessKeyId": "key-" + session, "SecretAccessKey": "secret", "Token": session, "Expiration":
                    datetime.datetime.fromtimestamp(self.expiry[session], datetime.timezone.utc).isoformat()}
            exchange.reply(200, (ANSWER % keys if form else json.dumps(keys)).encode())

    def serve(self, exchange: Exchange) -> None:
        session = exchange.headers["x-amz-security-token"]
        if session not in self.expiry or "Credential=key-%s/" % session not in exchange.headers["Authorization"]:
            exchange.reply(403, b"<Error><Code>AccessDenied</Code></Error>")
        elif time.time() > self.expiry[session]:
            self.refusals += 1
            exchange.reply(400, b"<Error><Code>ExpiredToken</Code></Error>")
        else:
            if "partNumber=1" in exchange.path:
                self.before_part()
            exchange.reply(*exchange.forward(self.store))

    def await_half_life(self) -> None:
        threading.Event().wait(max(self.expiry.values()) - self.lifetime * 0.45 - time.time())


@pytest.fixture(params=["web identity", "container"])
def cloud(request: pytest.FixtureRequest, tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cloud]:
    for name in list(os.environ):
        if name.startswith(("AWS_", "SKEIN_S3_")) or name.lower().endswith("_proxy"):
            monkeypatch.delenv(name)
    with object_store.rclone(tmp_path / "rclone", "bucket", check_keys=False) as store:
        made = Cloud(tmp_path / "token", store.address)
        with object_store.serving(made.issue) as service, object_store.serving(made.serve) as front:
            variables = {"HOME": tmp_path, "AWS_ENDPOINT_URL": "http://127.0.0.1:%d" % front,
                         "AWS_ENDPOINT_URL_STS": "http://127.0.0.1:%d" % service}
            if request.param == "container":
                variables.update(AWS_CONTAINER_CREDENTIALS_FULL_URI="http://127.0.0.1:%d/v1/credentials" % service,
                                 AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=made.token_file)
            else:
                variables.update(AWS_WEB_IDENTITY_TOKEN_FILE=made.token_file, AWS_ROLE_ARN=ROLE)
            for name, value in variables.items():
                monkeypatch.setenv(name, str(value))
            yield made


@pytest.mark.extras
def test_one_set_of_keys_serves_a_whole_backup(make_node: Factory, cloud: Cloud) -> None:
    cloud.failures = [503]
    admin("backup", at(holding(make_node, 9)), "s3://bucket/a")
    assert len(cloud.expiry) == 1 and admin_json("verify", "s3://bucket/a")["keys"] == 72


@pytest.mark.extras
def test_keys_are_renewed_before_they_expire(make_node: Factory, cloud: Cloud) -> None:
    cloud.lifetime, cloud.before_part = 6, cloud.await_half_life
    admin("backup", at(holding(make_node, 9)), "s3://bucket/a")
    assert len(cloud.expiry) > 1 and not cloud.refusals


@pytest.mark.extras
def test_valid_keys_outlast_a_failed_renewal(make_node: Factory, cloud: Cloud) -> None:
    def break_the_service() -> None:
        cloud.await_half_life()
        cloud.failures = [403]

    cloud.lifetime, cloud.before_part = 10, break_the_service
    assert "using the current ones" in admin("backup", at(holding(make_node, 9)), "s3://bucket/a")


@pytest.mark.extras
def test_keys_that_the_store_calls_expired_are_replaced(make_node: Factory, cloud: Cloud) -> None:
    cloud.before_part = lambda: cloud.expiry.update({"session-0": 0})
    admin("backup", at(holding(make_node, 9)), "s3://bucket/a")
    assert len(cloud.expiry) == 2 and cloud.refusals == 1


@pytest.mark.extras
def test_a_bad_token_is_reported_but_not_shown(cloud: Cloud) -> None:
    cloud.token_file.write_text("mistaken")
    said = admin("verify", "s3://bucket/a", code=1)
    assert "AccessDenied" in said and "check the token" in said and "mistaken" not in said and "retrying" not in said
    cloud.token_file.unlink()
    assert str(cloud.token_file) in admin("verify", "s3://bucket/a", code=2)
