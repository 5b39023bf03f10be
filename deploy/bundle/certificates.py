"""Tries certificates as the nodes will use them."""

from __future__ import annotations

import contextlib
import ssl
from pathlib import Path
from typing import Any


def is_truststore(trusted: Path) -> bool:
    with contextlib.suppress(OSError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(trusted)
        return True
    return False


def handshake(keystore: Path, trusted: Path, host: str | None) -> dict[str, Any]:
    """Connect two nodes with these files in memory, and return the certificate. Raises OSError if either refuses."""
    server, client = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname = host is not None
    for context in (server, client):
        context.verify_mode = ssl.CERT_REQUIRED
        context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        context.load_cert_chain(keystore, password="")
        context.load_verify_locations(trusted)
    there, back = ssl.MemoryBIO(), ssl.MemoryBIO()
    ends = client.wrap_bio(back, there, server_hostname=host), server.wrap_bio(there, back, server_side=True)
    for end in ends * 3:
        with contextlib.suppress(ssl.SSLWantReadError):
            end.do_handshake()
    return dict(ends[0].getpeercert() or {})


def reason_of(error: OSError) -> str:
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"{error.verify_message.rstrip('.')} (check the bundle, and this machine's clock)"
    return "a file is damaged, or the key does not fit" if isinstance(error, ssl.SSLError) else str(error)
