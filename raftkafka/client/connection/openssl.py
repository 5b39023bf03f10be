"""Functions of OpenSSL that Python's ssl module does not offer, called in the library that it has loaded.

A Python that links OpenSSL statically may hide these functions. They are then left out with a warning.
"""

from __future__ import annotations

import _ssl  # noqa: TID251 - only its file leads to the OpenSSL that it has loaded
import logging
import ssl
import sys
from collections.abc import Sequence
from functools import cache
from typing import Any, Final

_log = logging.getLogger("raftkafka.tls")

_KNOWN_LAYOUT: Final = sys.implementation.name == "cpython" and sys.version_info < (3, 16)
"""In these versions the first field of an SSLContext is the pointer to OpenSSL's SSL_CTX."""


def name_authorities(context: ssl.SSLContext, certificates: Sequence[bytes]) -> None:
    """Make a server list the subjects of these certificates (DER) when it asks a client for a certificate."""
    library = _library()
    if library is None:
        _log.warning(
            "this Python does not expose its OpenSSL, so a listener cannot name the authorities (CAs) that it trusts, and a "
            "client with several keys may present the wrong one; use the distribution's Python"
        )
        return
    import ctypes

    for each in certificates:
        parsed = ctypes.c_void_p(library.d2i_X509(None, ctypes.byref(ctypes.c_char_p(each)), ctypes.c_long(len(each))))
        library.SSL_CTX_add_client_CA(_pointer_of(context), parsed)
        library.X509_free(parsed)


@cache
def _library() -> Any:
    if not _KNOWN_LAYOUT:
        return None
    try:
        import ctypes

        # A lookup in the extension module also searches the libraries that it is linked with.
        library = ctypes.CDLL(getattr(_ssl, "__file__", None))
        library.OpenSSL_version.restype = ctypes.c_char_p
        library.d2i_X509.restype = ctypes.c_void_p
        _ = library.SSL_CTX_add_client_CA, library.X509_free
        _ = library.SSL_CTX_get_num_tickets
    except ImportError, OSError, AttributeError:
        return None
    return library if library.OpenSSL_version(0).decode() == ssl.OPENSSL_VERSION and _finds_context(library) else None


def _finds_context(library: Any) -> bool:
    """Read a known value through the pointer before anything writes through it. A wrong one would corrupt memory."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.num_tickets = 0x52_4B_31
    pointer = _pointer_of(context)
    return bool(pointer) and library.SSL_CTX_get_num_tickets(pointer) == context.num_tickets


def _pointer_of(context: ssl.SSLContext) -> Any:
    import ctypes

    return ctypes.c_void_p.from_address(id(context) + object.__basicsize__)
