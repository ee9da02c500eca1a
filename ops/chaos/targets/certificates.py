"""An authority, and a certificate for each node of a local fleet, made by the openssl command."""

import pathlib

from targets import tool

FLEET_NAME = "fleet.invalid"  # Every certificate has this name, because a node's address can change.


class Authority:
    def __init__(self, folder: pathlib.Path) -> None:
        folder.mkdir()
        self._key, self._certificate = folder / "ca.key", folder / "ca.crt"
        self._issued = 0
        _make_key(self._key)
        tool.run("openssl", "req", "-x509", "-new", "-key", self._key, "-out", self._certificate, "-subj", "/CN=fleet",
                 "-days", 2)

    def issue(self, name: str) -> dict[str, object]:
        """A new key and certificate, in the place of those that there may be. Returns the node's directives."""
        key, certificate = (self._key.with_name("%s.%s.new" % (name, kind)) for kind in ("key", "crt"))
        _make_key(key)
        self._issued += 1
        request = tool.run("openssl", "req", "-new", "-key", key, "-subj", "/CN=" + name,
                           "-addext", "subjectAltName=DNS:" + FLEET_NAME)
        tool.run("openssl", "x509", "-req", "-CA", self._certificate, "-CAkey", self._key, "-set_serial",
                 1000 + self._issued, "-out", certificate, "-days", 2, "-copy_extensions", "copy", text=request)
        return {"tls-cluster": "yes", "tls-key-file": key.replace(key.with_suffix("")),
                "tls-cert-file": certificate.replace(certificate.with_suffix("")),
                "tls-ca-cert-file": self._certificate}


def _make_key(path: pathlib.Path) -> None:
    tool.run("openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", path)
