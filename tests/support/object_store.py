"""MinIO and rclone on the loopback interface, and a proxy that disturbs the requests to them."""

import base64
import contextlib
import dataclasses
import http.client
import http.server
import pathlib
import ssl
import subprocess
import threading
from collections.abc import Callable, Iterator, Sequence
from typing import Any
from xml.etree import ElementTree

import peers
import ports
from support.waits import poll_until

KEYS = {"AWS_ACCESS_KEY_ID": "skein-test", "AWS_SECRET_ACCESS_KEY": "only/for+these-tests"}
KMS_KEY = "test-key"
SETTINGS = {"MINIO_ROOT_USER": KEYS["AWS_ACCESS_KEY_ID"], "MINIO_ROOT_PASSWORD": KEYS["AWS_SECRET_ACCESS_KEY"],
            "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CALLHOME_ENABLE": "off",
            "MINIO_KMS_SECRET_KEY": KMS_KEY + ":" + base64.b64encode(bytes(range(32))).decode()}


@dataclasses.dataclass
class Minio:
    """Also any other S3 server."""

    address: str
    prefix: Sequence[str]  # runs a program where that address can be reached

    def request(self, method: str, path: str, body: bytes = b"") -> bytes:
        """Signed by curl, and so independently of skein-admin."""
        return subprocess.run(
            [*self.prefix, "curl", "-q", "--silent", "--fail", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3",
             "--user", ":".join(KEYS.values()), "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD",
             *(["--head"] if method == "HEAD" else ["--request", method]),
             *(["--data-binary", "@-"] if method == "PUT" else []),
             "http://%s/%s" % (self.address, path)], input=body, stdout=subprocess.PIPE, check=True, timeout=60).stdout

    def keys(self, bucket: str, query: str = "") -> list[str]:
        listing = ElementTree.fromstring(self.request("GET", bucket + query))
        return [key.text or "" for key in listing.findall("*/{*}Key")]

    def is_ready(self) -> bool:
        with contextlib.suppress(subprocess.CalledProcessError):
            return bool(self.request("GET", ""))
        return False


@contextlib.contextmanager
def _running(server: Minio, folder: pathlib.Path, settings: dict[str, str], *command: str) -> Iterator[Minio]:
    # The shell stops the server when its input ends, even if this process is killed.
    words = [*server.prefix, "env", "-i", "HOME=%s" % folder, *map("=".join, settings.items()),
             "/bin/sh", "-c", '"$@" & read -r _; kill -9 $!; wait', "sh", *command]
    with subprocess.Popen(words, stdin=subprocess.PIPE):
        poll_until(server.is_ready, 120, lambda: command[0] + " did not start", interval=0.3)
        yield server


def minio(folder: pathlib.Path, prefix: Sequence[str] = ()) -> contextlib.AbstractContextManager[Minio]:
    server = Minio("127.0.0.1:%d" % ports.reserve(), prefix)
    return _running(server, folder, SETTINGS, peers.minio(), "server", "--quiet", "--address", server.address,
                    str(folder / "data"))


def rclone(folder: pathlib.Path, bucket: str, check_keys: bool = True) -> contextlib.AbstractContextManager[Minio]:
    server = Minio("127.0.0.1:%d" % ports.reserve(), ())
    (folder / "data" / bucket).mkdir(parents=True)
    return _running(server, folder, {}, peers.rclone(), "serve", "s3", "--quiet", "--addr", server.address,
                    *(["--auth-key", ",".join(KEYS.values())] if check_keys else []), str(folder / "data"))


class Exchange(http.server.BaseHTTPRequestHandler):
    """One request. If it gets no reply, its connection is just closed."""

    body = b""

    def forward(self, address: str) -> tuple[int, bytes, dict[str, str]]:
        with contextlib.closing(http.client.HTTPConnection(address, timeout=120)) as connection:
            connection.request(self.command, self.path, self.body, dict(self.headers))
            response = connection.getresponse()
            return response.status, response.read(), {"ETag": response.getheader("ETag", "")}

    def reply(self, status: int, body: bytes = b"", headers: dict[str, str] | None = None) -> None:
        self.send_response(status)
        for name, value in {"Content-Length": str(len(body)), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *unused: Any, **more: Any) -> None:
        pass


@contextlib.contextmanager
def serving(answer: Callable[[Exchange], None], tls: ssl.SSLContext | None = None) -> Iterator[int]:
    """Yields the port of an HTTP server on the loopback interface."""
    class Handler(Exchange):
        def do_GET(self) -> None:
            self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            with contextlib.suppress(ConnectionError):
                answer(self)

        do_PUT = do_POST = do_PATCH = do_DELETE = do_GET

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


def self_signed(folder: pathlib.Path, name: str = "IP:127.0.0.1") -> ssl.SSLContext:
    """For a server. Its clients trust FOLDER/ca.crt."""
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=test", "-addext",
                    "subjectAltName=" + name, "-keyout", "ca.key", "-out", "ca.crt"], cwd=folder, capture_output=True,
                   check=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "ca.crt", folder / "ca.key")
    return context
