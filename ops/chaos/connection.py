"""A RESP connection whose exceptions tell a failure of the server from a failure of this machine."""

import contextlib
import errno
import ssl
from typing import Any, Iterator, Sequence

import resp
from errors import CannotRun

_EXHAUSTED = {errno.EMFILE, errno.ENFILE, errno.ENOMEM, errno.ENOBUFS, errno.EADDRNOTAVAIL}
_NAME_MISMATCHES = {62, 64}  # X509_V_ERR_HOSTNAME_MISMATCH and X509_V_ERR_IP_ADDRESS_MISMATCH


def _classified(error: Exception) -> Exception:
    if isinstance(error, OSError) and not isinstance(error, ssl.SSLError) and error.errno in _EXHAUSTED:
        return CannotRun("this machine cannot open or use a connection: %s" % error)
    if isinstance(error, resp.Closed):
        return ConnectionError("the server closed the connection")
    return error if isinstance(error, (ConnectionError, TimeoutError)) else ConnectionError(str(error))


@contextlib.contextmanager
def ignoring_peer_errors() -> Iterator[None]:
    """Suppresses socket errors, except that a lack of local resources raises CannotRun."""
    try:
        yield
    except OSError as error:
        if error.errno in _EXHAUSTED:
            raise _classified(error) from None


class Connection(resp.Client):
    """Raises only the exceptions in errors.NO_ANSWER, or CannotRun.

    If `tls` checks host names, the certificate must be for the address or for one of `names`.
    """

    def __init__(self, address: tuple[str, int], timeout: float, tls: ssl.SSLContext | None,
                 names: Sequence[str] = ()) -> None:
        untried = [*reversed(names), address[0]]
        while True:
            try:
                super().__init__(address[1], host=address[0], timeout=timeout)
                if tls:
                    self.socket = tls.wrap_socket(self.socket, server_hostname=untried.pop())
                return
            except ssl.SSLCertVerificationError as error:
                if error.verify_code not in _NAME_MISMATCHES:
                    raise _classified(error) from None
                if not untried:
                    raise ConnectionError("its certificate is not for %s; if it is the right server, allow the name "
                                          "with --tls-name" % address[0]) from None
            except (OSError, ValueError) as error:
                raise _classified(error) from None

    def send_raw(self, data: bytes) -> None:
        try:
            super().send_raw(data)
        except OSError as error:
            raise _classified(error) from None

    def _read(self) -> Any:
        try:
            return super()._read()
        except (OSError, ValueError) as error:
            raise _classified(error) from None
