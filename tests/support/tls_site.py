"""Certificates, and nodes and clients that use them."""

import pathlib
import ssl
import subprocess


class Site:
    """An authority and what it has issued, as files; made by the openssl command."""

    def __init__(self, folder, authority="authority"):
        self.folder = pathlib.Path(folder)
        self.folder.mkdir(parents=True, exist_ok=True)
        self._openssl("req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", self.path("ca.key"), "-out",
                      self.path("ca.crt"), "-subj", "/CN=" + authority, "-days", "2")
        self.issue("node", alternative_names="IP:127.0.0.1,DNS:localhost")
        self.issue("client")

    def path(self, name):
        return str(self.folder / name)

    def issue(self, name, days=2, alternative_names=None, usage=None):
        """Makes NAME.crt and NAME.key, in place of those that there may be; with 0 days it has expired at once."""
        self._openssl("req", "-newkey", "rsa:2048", "-nodes", "-keyout", self.path(name + ".key"), "-out",
                      self.path(name + ".csr"), "-subj", "/CN=" + name,
                      *(["-addext", "extendedKeyUsage=" + usage] if usage else []),
                      *(["-addext", "subjectAltName=" + alternative_names] if alternative_names else []))
        self._openssl("x509", "-req", "-in", self.path(name + ".csr"), "-CA", self.path("ca.crt"), "-CAkey",
                      self.path("ca.key"), "-CAcreateserial", "-out", self.path(name + ".crt"), "-days", str(days),
                      "-copy_extensions", "copy")

    @staticmethod
    def _openssl(*words):
        subprocess.run(["openssl", *words], check=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                       stderr=subprocess.DEVNULL, timeout=60)

    def directives(self, port, **more):
        return {"tls_port": port, "tls_cert_file": self.path("node.crt"), "tls_key_file": self.path("node.key"),
                "tls_ca_cert_file": self.path("ca.crt"), **more}

    def context(self, certificate="client"):
        """A client's context; without a certificate if that is None."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.load_verify_locations(self.path("ca.crt"))
        if certificate:
            context.load_cert_chain(self.path(certificate + ".crt"), self.path(certificate + ".key"))
        return context

    def words(self):
        """For redis-cli and redis-benchmark."""
        return ["--tls", "--cacert", self.path("ca.crt"), "--cert", self.path("client.crt"), "--key",
                self.path("client.key")]
