"""An authority, and certificates that it gives, by openssl; as the Secret that cert-manager would write."""

import pathlib
import subprocess
from typing import Any


def openssl(folder: pathlib.Path, *words: str) -> str:
    return subprocess.run(["openssl", *words], cwd=folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE, text=True, check=True).stdout


def authority(folder: pathlib.Path) -> None:
    openssl(folder, "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "2", "-subj", "/CN=authority",
            "-keyout", "ca.key", "-out", "ca.crt")


def secret(folder: pathlib.Path, name: str, serial: int, names: list[str]) -> dict[str, Any]:
    """A certificate for these names, with a key of its own."""
    (folder / "names").write_text("subjectAltName=%s\n" % ",".join("DNS:" + one for one in names))
    openssl(folder, "req", "-newkey", "rsa:2048", "-nodes", "-subj", "/CN=kv", "-keyout", "tls.key", "-out", "tls.csr")
    openssl(folder, "x509", "-req", "-in", "tls.csr", "-CA", "ca.crt", "-CAkey", "ca.key", "-set_serial", str(serial),
            "-days", "1", "-extfile", "names", "-out", "tls.crt")
    return {"apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls", "metadata": {"name": name},
            "stringData": {file: (folder / file).read_text() for file in ("tls.crt", "tls.key", "ca.crt")}}
