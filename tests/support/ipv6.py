"""Nodes on ::1."""

import socket

import resp
from support import harness


def has_ipv6():
    try:
        with socket.socket(socket.AF_INET6) as probe:
            probe.bind(("::1", 0))
        return True
    except OSError:
        return False


class Node(harness.Node):
    def client(self, timeout=10):
        return resp.Client(self.port, host="::1", timeout=timeout)
