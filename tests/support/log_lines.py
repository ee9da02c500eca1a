"""Makes a node write to its log."""

import pytest

import resp


def provoke(node):
    """Makes the node write one line: a client that does not speak its protocol."""
    with node.client() as client:
        client.socket.sendall(b"*x\r\n")
        with pytest.raises(resp.Error, match="Protocol error"):
            client.reply()
