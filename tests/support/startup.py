"""Checks how a node refuses to start, and what it tells a service manager."""

import socket

from support import harness


def refusal(words, folder):
    """Exit code and messages of a start that should be refused; it must not serve, so it must end by itself."""
    done = harness.run([harness.BINARY, *words], check=False, cwd=folder, timeout=20)
    return done.returncode, harness.messages(done.stdout)


def check_both(words, folder, *parts):
    """Starting and checking both end with 2 and say the same; the message holds each of `parts`."""
    code, said = refusal(words, folder)
    assert code == 2, said
    for part in parts:
        assert any(part in line for line in said), (part, said)
    line = next(line for line in said if all(part in line for part in parts)) if parts else said[-1]
    code, checked = refusal([*words, "--check-config"], folder)
    assert code == 2, checked
    assert line in checked, (line, checked)
    return line


def base(folder, port=None):
    return ["--port", str(port or harness.free_port()), "--bind", "127.0.0.1", "--dir", str(folder)]


class Manager:
    """The end of $NOTIFY_SOCKET that systemd has; '@' begins an abstract name."""

    def __init__(self, name):
        self.name = name
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind("\0" + name[1:] if name[0] == "@" else name)
        self.socket.settimeout(30)
        self.seen = []

    def until(self, line):
        while line not in self.seen:
            self.seen += self.socket.recv(4096).decode().splitlines()
