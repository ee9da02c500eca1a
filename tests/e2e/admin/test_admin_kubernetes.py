"""How skein-admin treats mounted Secrets and errors of the Kubernetes API. tests/deploy runs it on Kubernetes."""

import hashlib
import pathlib
import time

import pytest

from conftest import skein_only
from support import object_store
from support.admin_tool import admin

pytestmark = skein_only


@pytest.mark.parametrize("certified", ["IP:127.0.0.1", "DNS:kubelet.invalid"])
def test_only_temporary_errors_are_retried(tmp_path: pathlib.Path, monkeypatch: pytest.MonkeyPatch,
                                           certified: str) -> None:
    requests = []

    def answer(exchange: object_store.Exchange) -> None:
        requests.append((time.monotonic(), exchange.headers["Authorization"]))
        (tmp_path / "token").write_text("renewed")
        if len(requests) == 1:
            exchange.reply(429, headers={"Retry-After": "3"})
        else:
            exchange.reply(400, b'{"message": "invalid selector"}')

    (tmp_path / "namespace").write_text("shop")
    (tmp_path / "token").write_text("first")
    with object_store.serving(answer, object_store.self_signed(tmp_path, certified)) as port:
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(port))
        said = admin("kubernetes", "roll", "--account", tmp_path, "--files", tmp_path, "--domain=nodes.invalid",
                     "--set=kv=1", "--selector=a", code=2)
    if certified.startswith("DNS"):
        assert "certificate" in said and not requests
    else:
        assert "invalid selector" in said and [token for _, token in requests] == ["Bearer first", "Bearer renewed"]
        assert requests[1][0] - requests[0][0] >= 3


@pytest.mark.parametrize("key", ["password", "previous-password"])
@pytest.mark.parametrize("stored, cause", [
    (b"sesame", ""), (b"open sesame\n", ""), ("\ufeffsesame\u00e0\r\n".encode(), ""),
    (b"sesame  \n", "ends with spaces"), (b"sesame\t\r\n", "ends with spaces or tabs"),
    (b" sesame", "begins with spaces"), (b"sesame\n\n", "ends with blank lines"),
    (b"sesame\r\n \r\n", "ends with blank lines"), (b"\nsesame\n", "has several lines"),
    ("sesame\u00a0".encode(), "contains a no-break"), ("sesame\r\n".encode("utf-16"), "contains NUL bytes"),
    (b"sesame\x1a", "contains control characters"),
])
def test_stray_characters_stay_in_the_password_with_a_warning(tmp_path: pathlib.Path, key: str, stored: bytes,
                                                              cause: str) -> None:
    (tmp_path / "secret").mkdir()
    (tmp_path / "secret" / "password").write_text("other")
    (tmp_path / "secret" / key).write_bytes(stored)
    said = admin("kubernetes", "secrets", "--files", tmp_path, "--folder", tmp_path)
    assert ("'%s' %s" % (key, cause) in said and "sesame" not in said) if cause else said == ""
    assert hashlib.sha256(stored.removesuffix(b"\n")).hexdigest() in (tmp_path / "users.acl").read_text()
