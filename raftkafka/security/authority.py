"""A cluster's own certificate authority and the certificates that it issues. It generates keys and validity
periods, but writes no files.

Keys are on the curve P-256, which costs a broker a fraction of what RSA does, and which every client library knows.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import Final

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.hashes import SHA256
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, load_pem_private_key
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.frozen import frozen

AUTHORITY_NAME: Final = "raftkafka authority"
AUTHORITY_DAYS: Final = 3_650
_EARLIER: Final = timedelta(minutes=10)
"""Certificates are backdated by this much, for hosts whose clock is slightly behind."""


@frozen
class Issued:
    """In PEM. The key has no password."""

    key: bytes
    certificate: bytes


def new_authority(name: str, now: datetime) -> Issued:
    """Create a self-signed certificate authority."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = _named(name)
    builder = _begun(subject, subject, key.public_key(), now, AUTHORITY_DAYS)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
    builder = builder.add_extension(_usage(signs_certificates=True), critical=True)
    return _written(key, builder.sign(key, SHA256()))


def signing_pair(key: bytes, certificates: bytes) -> Issued:
    """The key with its own certificate. During a change of the authority, `certificates` also has the other one.

    Raises:
        ConfigurationError: either cannot be read, or the key belongs to none of the certificates.
    """
    signer, found = _read(Issued(key=key, certificate=certificates))
    own = [each for each in found if each.public_key() == signer.public_key()]
    if not own:
        raise ConfigurationError("the key belongs to another authority (CA), so no node would trust what it signs")
    return _written(signer, max(own, key=lambda each: each.not_valid_after_utc))


def is_issued_by_us(content: bytes) -> bool:
    """Whether this PEM text has a certificate from an authority with our name."""
    try:
        return any(each.issuer == _named(AUTHORITY_NAME) for each in x509.load_pem_x509_certificates(content))
    except ValueError:
        return False


def issue(authority: Issued, name: str, now: datetime, *, hosts: Iterable[str] = (), days: int) -> Issued:
    """Issue a server and client certificate for a node at `hosts` (names and addresses), or a client certificate if
    there are none.

    Raises:
        ConfigurationError: the authority cannot be read, or a host is invalid.
    """
    signer, (issuer, *_) = _read(authority)
    key = ec.generate_private_key(ec.SECP256R1())
    builder = _begun(_named(name), issuer.subject, key.public_key(), now, days)
    uses = [ExtendedKeyUsageOID.CLIENT_AUTH]
    names = [_host(each) for each in dict.fromkeys(hosts)]
    if names:
        uses.append(ExtendedKeyUsageOID.SERVER_AUTH)
        builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
    builder = builder.add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
    builder = builder.add_extension(_usage(signs_certificates=False), critical=True)
    builder = builder.add_extension(x509.ExtendedKeyUsage(uses), critical=False)
    signer_id = x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key())
    return _written(key, builder.add_extension(signer_id, critical=False).sign(signer, SHA256()))


def _read(authority: Issued) -> tuple[ec.EllipticCurvePrivateKey, list[x509.Certificate]]:
    try:
        signer = load_pem_private_key(authority.key, None)
        certificates = x509.load_pem_x509_certificates(authority.certificate)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise ConfigurationError(f"the CA cannot be read: {error}") from error
    if not isinstance(signer, ec.EllipticCurvePrivateKey):
        raise ConfigurationError("the CA's key is no elliptic-curve key: issue certificates with its own tools")
    return signer, certificates


def _named(name: str) -> x509.Name:
    try:
        return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name)])
    except ValueError as error:
        raise ConfigurationError(f"{name!r} cannot be the name in a certificate: {error}") from error


def _host(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ipaddress.ip_address(host.strip("[]")))
    except ValueError:
        pass
    try:
        return x509.DNSName(host)
    except ValueError as error:
        raise ConfigurationError(f"{host!r} is neither an address nor a host name in ASCII") from error


def _begun(
    subject: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePublicKey, now: datetime, days: int
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - _EARLIER)
        .not_valid_after(now + timedelta(days=days))
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key), critical=False)
    )


def _usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        encipher_only=False,
        decipher_only=False,
    )


def _written(key: ec.EllipticCurvePrivateKey, certificate: x509.Certificate) -> Issued:
    return Issued(
        key=key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()),
        certificate=certificate.public_bytes(Encoding.PEM),
    )
