"""How skein-admin treats mounted Secrets and errors of the Kubernetes API. tests/deploy runs it on Kubernetes."""

import hashlib
import pathlib
import subprocess
import time

import pytest

import resp
from conftest import skein_only
from support import harness, object_store
from support.admin_tool import Factory, admin
from support.waits import await_that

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
            exchange.reply(400, b'{"message": "invalid name"}')

    (tmp_path / "namespace").write_text("shop")
    (tmp_path / "token").write_text("first")
    with object_store.serving(answer, object_store.self_signed(tmp_path, certified)) as port:
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(port))
        said = admin("kubernetes", "await", "--account", tmp_path, "--files", tmp_path, "--name=kv", code=2)
    if certified.startswith("DNS"):
        assert "certificate" in said and not requests
    else:
        assert "invalid name" in said and [token for _, token in requests] == ["Bearer first", "Bearer renewed"]
        assert requests[1][0] - requests[0][0] >= 3


@pytest.mark.parametrize("key", ["password", "previous-password"])
@pytest.mark.parametrize("stored, password, cause", [
    (b"sesame", b"sesame", ""), (b"open sesame\n", b"open sesame", ""),
    ("\ufeffsesame\u00e0\r\n".encode(), "sesame\u00e0".encode(), ""),
    (b"sesame  \n", b"sesame  ", "a leading or trailing space"), (b"sesame\t\r\n", b"sesame\t", "a tab"),
    (b"sesame\n\n", b"sesame\n", "a line break"), (b"sesame\r\n \r\n", b"sesame\r\n ", "a leading or trailing space"),
    (b"sesame\xc2\xa0", b"sesame\xc2\xa0", "an invisible character (U+00A0)"),
    (b"sesame\xe9", b"sesame\xe9", "a byte that is not UTF-8"),
])
def test_stray_characters_stay_in_the_password_with_a_warning(tmp_path: pathlib.Path, key: str, stored: bytes,
                                                              password: bytes, cause: str) -> None:
    (tmp_path / "secret").mkdir()
    (tmp_path / "secret" / "password").write_text("other")
    (tmp_path / "secret" / key).write_bytes(stored)
    said = admin("kubernetes", "secrets", "--files", tmp_path, "--folder", tmp_path)
    assert ("'%s' contains %s" % (key, cause) in said and "sesame" not in said) if cause else said == ""
    passwords = [password] if key == "password" else [b"other", password]
    rules = " ".join("#" + hashlib.sha256(one).hexdigest() for one in passwords)
    assert "user default on %s ~*" % rules in (tmp_path / "users.acl").read_text()


def test_a_password_in_utf_16_is_refused(tmp_path: pathlib.Path) -> None:
    (tmp_path / "secret").mkdir()
    (tmp_path / "secret" / "password").write_text("sesame\n", encoding="utf-16")
    said = admin("kubernetes", "secrets", "--files", tmp_path, "--folder", tmp_path, code=2)
    assert "secret/password" in said and "save it as UTF-8" in said


def test_a_chain_replaces_a_missing_ca_only_if_it_has_its_root(tmp_path: pathlib.Path) -> None:
    def start_with(chain: str, code: int) -> str:
        for name in ("tls.crt", "ca.crt"):
            (tmp_path / "tls" / name).write_text(chain)
        return admin("kubernetes", "secrets", "--files", tmp_path, "--folder", tmp_path, code=code)

    for folder in ("secret", "tls"):
        (tmp_path / folder).mkdir()
    (tmp_path / "secret" / "password").write_text("sesame")
    object_store.self_signed(tmp_path)
    leaf = subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=leaf", "-keyout",
                           "leaf.key", "-CA", "ca.crt", "-CAkey", "ca.key"], cwd=tmp_path, capture_output=True,
                          text=True, check=True).stdout
    assert "key 'ca.crt' is missing" in start_with(leaf, 2)
    assert start_with(leaf + (tmp_path / "ca.crt").read_text(), 0) == ""


def test_the_mark_of_a_restore_belongs_to_the_cluster(make_node: Factory) -> None:
    def is_marked(node: harness.Node) -> bool:
        return bool(node.cluster_info()["cluster_restored"] == "yes")

    first, early, late = (make_node().start() for _ in range(3))
    with pytest.raises(resp.Error, match="has not formed"):
        first.call("CLUSTER", "MARK-RESTORED")
    first.take_all_slots()
    first.call("CLUSTER", "MEET", "127.0.0.1", early.port)
    await_that(lambda: early.cluster_info()["cluster_id"])
    assert not is_marked(first)
    first.call("CLUSTER", "MARK-RESTORED")
    first.kill()
    first.start()
    late.call("CLUSTER", "MEET", "127.0.0.1", first.port)
    await_that(lambda: all(map(is_marked, (first, early, late))))

    first.kill()
    early.kill()
    late.call("CLUSTER", "RESET", "HARD")
    late.take_all_slots()
    await_that(lambda: late.cluster_info()["cluster_id"])
    assert not is_marked(late)
