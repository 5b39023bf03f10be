"""Says why a client refuses a broker's certificate, and what mends that."""

from __future__ import annotations

from ssl import SSLCertVerificationError
from typing import Final

from raftkafka.client.types import CertificateRefusedError

# OpenSSL's X509_V_ERR_* codes.
_UNTRUSTED: Final = frozenset({2, 7, 18, 19, 20, 21, 27})
_OUT_OF_DATE: Final = frozenset({9, 10})
_OTHER_HOST: Final = frozenset({62, 64})


def refused_certificate(host: str, port: int, error: SSLCertVerificationError) -> CertificateRefusedError:
    return CertificateRefusedError(f"{host}:{port}: the broker's certificate is refused: {why_refused(error)}")


def why_refused(error: SSLCertVerificationError) -> str:
    """The text that follows "the certificate is refused: "."""
    code, reason = error.verify_code, error.verify_message.rstrip(".")
    if code in _UNTRUSTED:
        return (
            f"it is not trusted ({reason}). Name the certificate of its CA in ssl.truststore.location of the "
            "settings file, or in ssl_cafile in Python"
        )
    if code in _OUT_OF_DATE:
        return f"{reason}. Check this machine's clock, and renew the certificate or that of its CA"
    if code in _OTHER_HOST:
        return f"{reason}. Connect by a name that the certificate has, or issue one for this name"
    return reason
