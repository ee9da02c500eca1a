"""A client for a node's https-port."""

import http.client
from typing import Mapping

from production.cluster import HTTPS_PORT, Machine


class Client:
    """Keeps its connection open between requests, and reconnects after an error. One thread."""

    def __init__(self, node: Machine, timeout: float) -> None:
        self._connection = http.client.HTTPSConnection(node.address[0], HTTPS_PORT, timeout=timeout,
                                                       context=node.access.tls)

    def get(self, path: str, headers: Mapping[str, str] | None = None) -> tuple[int, str]:
        """Returns the status and the body, or raises ConnectionError."""
        try:
            self._connection.request("GET", path, headers=headers or {})
            response = self._connection.getresponse()
            return response.status, response.read().decode(errors="replace")
        except (OSError, http.client.HTTPException) as error:
            self.close()
            raise ConnectionError("GET %s: %s" % (path, error)) from None

    def close(self) -> None:
        self._connection.close()
