"""Keys and certificates from the stores that Kafka's users have: PEM, DER, PKCS #12, JKS and JCEKS. Pure.

The content decides, not the name of the file or `ssl.keystore.type`: keytool writes PKCS #12 into files called .jks
since Java 9. Functions raise ConfigurationError with a message that begins with `source`.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Final

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.types import PrivateKeyTypes
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from raftkafka.model.errors import ConfigurationError, CorruptionError
from raftkafka.model.frozen import frozen
from raftkafka.security import der, jks, pem, pkcs12
from raftkafka.security.store_entries import Entries, KeyEntry, WrongPasswordError, certificate_of, key_of, utf_16

_TLS_PURPOSES: Final = {bytes.fromhex(each) for each in ("2b06010505070301", "2b06010505070302", "551d2500")}
"""The extended key usages serverAuth, clientAuth and anyExtendedKeyUsage."""


@frozen
class Store:
    """`key` is in PEM without a password, None where the store has none; its own certificate is the first of `certificates`."""

    key: bytes | None
    certificates: tuple[x509.Certificate, ...]

    @property
    def chain(self) -> bytes:
        """The certificates in PEM."""
        return b"".join([each.public_bytes(Encoding.PEM) for each in self.certificates])


def read_store(content: bytes, *, source: str, password: str | None = None, key_password: str | None = None) -> Store:
    """The first key with its chain, or all certificates if there is no key. Either may be missing."""
    with _named(source):
        entries = _entries(content, password)
        if not entries.keys:
            return Store(key=None, certificates=tuple([certificate_of(each) for each in entries.certificates]))
        return _with_chains(entries, password, key_password)[0]


def read_keys(
    content: bytes,
    *,
    source: str,
    password: str | None = None,
    key_password: str | None = None,
    key_file: tuple[str, bytes] | None = None,
) -> list[Store]:
    """Every key that has a certificate, in Java's order of preference. There is at least one.

    `key_file` is the name and the content of a file whose keys replace those of the store.
    """
    with _named(source):
        # Clients other than Java's have one password for everything.
        entries = _entries(content, password if password is not None or content[:4] in jks.MAGICS else key_password)
        if not entries.certificates:
            raise CorruptionError("has no certificate")
    if key_file is not None:
        source = key_file[0]
        with _named(source):
            keys = _entries(key_file[1], password or key_password).keys
        entries = Entries(keys=keys, certificates=entries.certificates)
    with _named(source):
        if not entries.keys:
            raise CorruptionError("has no private key")
        found = [each for each in _with_chains(entries, password, key_password) if each.certificates]
        if not found:
            raise CorruptionError("the key does not fit the certificate")
        return found


def read_anchors(content: bytes, *, source: str, password: str | None = None) -> list[bytes]:
    """The certificates to trust, in DER. There is at least one.

    As in Java, these are the trusted entries and the own certificate of each key. A store without trusted entries gives
    all its certificates, so that a key's chain can serve as the truststore.
    """
    with _named(source):
        entries = _entries(content, password)
        own = [each.chain[0] for each in entries.keys if each.chain]
        found = [*entries.trusted, *own] if entries.trusted else entries.certificates
        if not found:
            raise CorruptionError("has no certificate")
        return list(dict.fromkeys(found))


def read_former_anchors(content: bytes, *, source: str, password: str | None = None) -> list[bytes]:
    """The certificates that release 0.2.0 took from this truststore, in DER."""
    with _named(source):
        entries = _entries(content, password)
        return list(entries.keys[0].chain if entries.keys and content.startswith(jks.MAGICS) else entries.certificates)


@contextmanager
def _named(source: str) -> Iterator[None]:
    try:
        yield
    except CorruptionError as error:
        raise ConfigurationError(f"{source}: {error}") from error


def _entries(content: bytes, password: str | None) -> Entries:
    if content.startswith(jks.MAGICS):
        return jks.read(content, password)
    # Text may begin with "0", which is the tag of a sequence, but not with a long length after it.
    if content[:1] == bytes([der.SEQUENCE]) and content[1:2] >= b"\x80":
        return pkcs12.read(content, password) if pkcs12.is_store(content) else _from_der(content)
    blocks = list(pem.blocks(content))
    if not blocks:
        blank = not content.strip(b"\0\t\n\r \xef\xbb\xbf\xfe\xff")
        raise CorruptionError("is empty" if blank else "has no certificate or key in PEM, PKCS #12 or JKS format")
    keys = [each for each in blocks if each.label.endswith("KEY")]
    others = [each for each in blocks if not each.label.endswith("KEY")]
    return Entries(
        keys=tuple([KeyEntry(unlock=partial(key_of, each.text, encrypted=_is_encrypted(each))) for each in keys]),
        certificates=tuple([found for each in others for found in _certificates_in(each)]),
    )


def _is_encrypted(key: pem.Block) -> bool:
    return bool(key.encryption) or key.label.startswith("ENCRYPTED")


def _from_der(content: bytes) -> Entries:
    """One certificate, key or PKCS #7 bundle, as Windows exports them."""
    whole = der.read(content)
    if content[len(whole.encoded) :].strip():
        raise CorruptionError("has more than one certificate in DER; convert them to PEM")
    tags = [each.tag for each in whole.children(2)]
    if tags[0] == der.IDENTIFIER:
        return Entries(certificates=tuple(_bundled(whole)))
    if tags[0] == der.INTEGER or tags[1] == der.OCTET_STRING:
        return Entries(keys=(KeyEntry(unlock=partial(key_of, whole.encoded, encrypted=tags[0] != der.INTEGER)),))
    return Entries(certificates=(whole.encoded,))


def _certificates_in(block: pem.Block) -> list[bytes]:
    try:
        whole = der.read(block.content)
        if block.label == "PKCS7":
            return _bundled(whole)
        whole.children(3)
        rest = block.content[len(whole.encoded) :]
        if rest and block.label != "TRUSTED CERTIFICATE":
            raise CorruptionError("trailing bytes")
        return [] if rest and _is_rejected(der.read(rest)) else [whole.encoded]
    except CorruptionError as error:
        raise CorruptionError(f"is damaged: the {block.label} in line {block.line} is malformed") from error


def _is_rejected(trust: der.Element) -> bool:
    """Whether the trust settings that OpenSSL appends to a certificate forbid its use for TLS."""
    rejected = [each for field in trust.children() if field.tag == der.EXPLICIT_0 for each in field.children()]
    return any(each.content in _TLS_PURPOSES for each in rejected)


def _bundled(bundle: der.Element) -> list[bytes]:
    """The certificates of a PKCS #7 SignedData."""
    fields = bundle.children(2)[1].first.children()
    return [each.encoded for field in fields if field.tag == der.EXPLICIT_0 for each in field.children()]


def _with_chains(entries: Entries, password: str | None, key_password: str | None) -> list[Store]:
    """Keys without a certificate come last, with an empty chain."""
    found = []
    for entry in _in_javas_order(entries.keys):
        key = _unlock(entry, password, key_password)
        candidates = [certificate_of(each) for each in dict.fromkeys(entry.chain or entries.certificates)]
        # Issuers are found by name, which OpenSSL compares more loosely. So nothing that may belong here is left out.
        all_belong = bool(entry.chain) or (len(entries.keys) == 1 and not entries.trusted)
        text = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
        found.append(Store(key=text, certificates=_chain_of(key, candidates, all_belong=all_belong)))
    return sorted(found, key=lambda each: not each.certificates)


def _unlock(entry: KeyEntry, password: str | None, key_password: str | None) -> PrivateKeyTypes:
    try:
        return entry.unlock(key_password or password)
    except WrongPasswordError:
        # keytool ignores -keypass for PKCS #12, so settings often name a key password that the key never had.
        if entry.chain or not key_password:
            raise
        return entry.unlock(password)


def _chain_of(
    key: PrivateKeyTypes, candidates: Sequence[x509.Certificate], *, all_belong: bool
) -> tuple[x509.Certificate, ...]:
    """The key's certificate, then its issuers from the bottom up, in whatever order the store has them."""
    own = [each for each in candidates if _belongs_to(key, each)]
    chain = own[:1]
    for link in chain:
        chain += [each for each in candidates if each.subject == link.issuer and each not in (*chain, *own)]
    if own and all_belong:
        chain += [each for each in candidates if each not in (*chain, *own)]
    return tuple(chain)


def _belongs_to(key: PrivateKeyTypes, certificate: x509.Certificate) -> bool:
    try:
        return certificate.public_key() == key.public_key()
    except ValueError, UnsupportedAlgorithm:
        return False


def _in_javas_order(keys: Iterable[KeyEntry]) -> list[KeyEntry]:
    """Java's default key manager takes the first suitable key from a HashMap of aliases. The same order gives peers
    the same certificate, and so the same user name, as with Kafka.
    """

    def bucket(entry: KeyEntry) -> int:
        alias, code = utf_16(entry.alias.lower()), 0
        for at in range(0, len(alias), 2):
            code = (31 * code + int.from_bytes(alias[at : at + 2])) & 0xFFFF_FFFF
        return (code ^ code >> 16) % 16

    return sorted(keys, key=bucket)
