"""An operator renews the certificates."""

import contextlib
import ssl

from errors import Unexpected
from faults.processes import stop_cleanly
from production.cluster import CLIENT_PORTS, HTTPS_PORT, Machine
from production.plugins import OPERATOR, step
from production.stage import Stage


def _certificate(node: Machine, port: int) -> bytes | None:
    with contextlib.closing(node.connect(port, 10)) as client:
        assert isinstance(client.socket, ssl.SSLSocket)
        return client.socket.getpeercert(binary_form=True)


@step(OPERATOR)
def rotate_certificates(stage: Stage) -> str:
    """Gives every node a new key and certificate, and then restarts one node, which must be let in again."""
    for node in stage.cluster.members:
        old = _certificate(node, HTTPS_PORT)
        stage.note("renew the certificate of %s" % node)
        if not node.renew_certificate():
            raise Unexpected("%s is not running" % node)
        for port in (*CLIENT_PORTS, HTTPS_PORT):
            if _certificate(node, port) == old:
                stage.report("old certificate", "%s still presents it on port %d" % (node, port))
    node = stage.member()
    stopped = stop_cleanly(stage, node)
    stage.start(node)
    return "all certificates renewed, " + stopped
