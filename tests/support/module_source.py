"""A mock of Redis with its modules, for skein-admin import. A Skein node behind it holds the data."""

import contextlib
import re
import socket
import socketserver
import threading
from typing import Any, Iterator

import resp
from support import harness

REPLICATION_ID = b"a" * 40


class ModuleSource(socketserver.ThreadingTCPServer):
    daemon_threads = True

    def __init__(self, node: harness.Node) -> None:
        super().__init__(("127.0.0.1", 0), _Connection)
        self.node, self.port = node, self.server_address[1]
        self.lock = threading.Lock()  # keeps the node's data consistent with the fields below
        self.offset = 0
        self.replicas: list[socket.socket] = []
        self.dumped: list[bytes] = []
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def server_close(self) -> None:
        self.shutdown()
        super().server_close()

    def write(self, commands: list[list[Any]]) -> None:
        """Runs the commands, and replicates them verbatim."""
        stream = b"".join(resp.encode(*command) for command in commands)
        with self.lock, self.node.client() as client:
            for command in commands:
                client.call(*command)
            self.offset += len(stream)
            for replica in self.replicas:
                replica.sendall(stream)

    def answer(self, words: list[bytes], backend: resp.Client, peer: socket.socket) -> bytes:
        if words[0] == b"REPLCONF":
            return b"" if words[1] == b"ACK" else b"+OK\r\n"
        if words == [b"PSYNC", b"?", b"-1"]:
            self.replicas.append(peer)
            return b"+FULLRESYNC %s %d\r\n$0\r\n" % (REPLICATION_ID, self.offset)
        if words[0] == b"PSUBSCRIBE":
            return b"-ERR unknown command\r\n"
        if words[0] == b"DUMP":
            self.dumped.append(words[1])
        backend.send(*words)
        return re.sub(rb"(?s)\$\d+\r\n(# (?:Server|Replication)\r\n.*)\r\n\Z", self._info, backend.raw_reply())

    def _info(self, bulk: re.Match[bytes]) -> bytes:
        text = re.sub(rb"(skein_version|master_replid|master_repl_offset):.*\n", b"", bulk[1])
        text += b"master_replid:%s\r\nmaster_repl_offset:%d\r\n" % (REPLICATION_ID, self.offset)
        return b"$%d\r\n%s\r\n" % (len(text), text)


class _Connection(socketserver.StreamRequestHandler):
    server: ModuleSource
    disable_nagle_algorithm = True

    def commands(self) -> Iterator[list[bytes]]:
        while count := self.rfile.readline():
            yield [self.rfile.read(int(self.rfile.readline()[1:]) + 2)[:-2] for _ in range(int(count[1:]))]

    def handle(self) -> None:
        with contextlib.suppress(ConnectionError), self.server.node.client() as backend:
            for words in self.commands():
                with self.server.lock:
                    self.wfile.write(self.server.answer(words, backend, self.connection))
