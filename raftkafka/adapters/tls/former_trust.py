"""Compares what a truststore trusts with what it trusted in release 0.2.0."""

from __future__ import annotations

from collections.abc import Sequence

from cryptography import x509

from raftkafka.client.connection.stores import anchors_of, content_of, source_of
from raftkafka.model.errors import CorruptionError
from raftkafka.security.store_entries import certificate_of
from raftkafka.security.stores import read_former_anchors
from raftkafka.settings.tls import TlsSettings


def trust_changes(tls: TlsSettings) -> tuple[str, str]:
    """A sentence on the trust that is gained, and one on the trust that is lost. Each is empty if there is none.

    Raises ConfigurationError if the store cannot be read.
    """
    store, anchors = tls.truststore, anchors_of(tls)
    if store.location is not None and store.location.is_dir():
        return "", ""  # earlier releases refused a directory
    source = source_of(store, "ssl.truststore")
    try:
        now = [certificate_of(each) for each in anchors]
        former = read_former_anchors(content_of(store, source), source=source, password=store.password)
        rooted = _rooted([certificate_of(each) for each in former])
    except CorruptionError:
        return "", ""  # earlier releases refused such a certificate, and OpenSSL decides now
    issuers = {each.subject for each in rooted}
    gained = names_of([each for each in now if each not in rooted and (_is_root(each) or each.issuer not in issuers)])
    lost = names_of([each for each in rooted if _is_root(each) and each not in now])
    return (
        gained
        and f"{source} now trusts {gained}, as Kafka does and earlier releases did not; remove what is not intended",
        lost and f"{source} no longer trusts {lost}, as in Kafka; to keep that trust, import it as a trusted entry",
    )


def _is_root(certificate: x509.Certificate) -> bool:
    return certificate.subject == certificate.issuer


def _rooted(certificates: Sequence[x509.Certificate]) -> list[x509.Certificate]:
    """The roots, and the certificates that lead to one. Release 0.2.0 trusted only these."""
    found = [each for each in certificates if _is_root(each)]
    for link in found:
        found += [each for each in certificates if each.issuer == link.subject and each not in found]
    return found


def names_of(certificates: Sequence[x509.Certificate]) -> str:
    return " and ".join([f"'{each.subject.rfc4514_string()}'" for each in certificates])
