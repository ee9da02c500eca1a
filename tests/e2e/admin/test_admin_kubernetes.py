"""How skein-admin treats errors of the Kubernetes API. tests/deploy runs it against the real one."""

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
