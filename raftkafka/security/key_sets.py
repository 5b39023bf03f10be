"""The public keys of a token issuer: a JSON Web Key Set (RFC 7517). Pure.

Keys are chosen as in Kafka. Invariant: a signature is checked only with a public key of the type and curve that its
algorithm needs. Unsigned tokens and tokens signed with a shared secret could be forged, so no key fits them.
"""

from __future__ import annotations

import base64
import hashlib
import json
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from cryptography import x509
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric import ec, ed448, ed25519, rsa

from raftkafka.model.frozen import frozen
from raftkafka.model.text_files import decode

RSA_BITS_MIN: Final = 2_048
"""RFC 7518, section 3.3."""
CANDIDATES_MAX: Final = 16
"""A token is checked with at most this many keys."""

_RSA: Final = ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512")
_CURVES: Final = {
    "P-256": (ec.SECP256R1(), "ES256"),
    "P-384": (ec.SECP384R1(), "ES384"),
    "P-521": (ec.SECP521R1(), "ES512"),
}
_EDWARDS: Final[Mapping[str, Callable[[bytes], PublicKey]]] = {
    "Ed25519": ed25519.Ed25519PublicKey.from_public_bytes,
    "Ed448": ed448.Ed448PublicKey.from_public_bytes,
}
_FAMILIES: Final = {"RSA": _RSA, "EC": ("ES256", "ES384", "ES512"), "OKP": ("EdDSA",)}
"""The algorithms of each type of key."""
_THUMBPRINTS: Final = {"x5t": "sha1", "x5t#S256": "sha256"}

PublicKey = rsa.RSAPublicKey | ec.EllipticCurvePublicKey | ed25519.Ed25519PublicKey | ed448.Ed448PublicKey


@frozen
class IssuerKey:
    """A key for signatures. `algorithms` are all that fit it, and `algorithm` is the one that the issuer names."""

    public: PublicKey
    kind: str
    key_id: str | None
    algorithms: tuple[str, ...]
    algorithm: str | None
    thumbprints: Mapping[str, str]


def read_key_set(content: bytes) -> tuple[IssuerKey, ...]:
    """The keys for signatures. Others are left out: issuers also publish keys for other purposes.

    Raises ValueError if `content` is no key set.
    """
    try:
        document = json.loads(decode(content).text)
    except RecursionError:
        raise ValueError("the JSON is nested too deeply") from None
    if not isinstance(document, dict) or not isinstance(document.get("keys"), list):
        raise ValueError('it is no JSON object with a list named "keys"')
    keys = []
    for members in document["keys"]:
        try:
            if isinstance(members, dict) and _is_for_signatures(members):
                keys.append(_issuer_key(members))
        except ValueError, TypeError, AttributeError, LookupError, OverflowError, UnsupportedAlgorithm:
            continue
    return tuple(keys)


def candidates(keys: Sequence[IssuerKey], header: Mapping[str, Any]) -> list[IssuerKey]:
    """The keys that may have signed a token with this header. A key's `alg` only decides between several keys.

    Unlike Kafka, the node tries each of these keys, up to `CANDIDATES_MAX`.
    """
    algorithm = header.get("alg")
    found = [
        key
        for key in keys
        if algorithm in _FAMILIES[key.kind]
        and header.get("kid") in (None, key.key_id)
        and all(header.get(name) in (None, value) for name, value in key.thumbprints.items())
    ]
    if len(found) > 1:
        found = [key for key in found if key.algorithm in (None, algorithm)]
    return [key for key in found if algorithm in key.algorithms][:CANDIDATES_MAX]


def base64url_decode(text: str) -> bytes:
    """JOSE leaves out the padding (RFC 7515, section 2). Some issuers use the standard alphabet. Raises ValueError."""
    return base64.urlsafe_b64decode(text.replace("+", "-").replace("/", "_").encode())


def _is_for_signatures(members: Mapping[str, Any]) -> bool:
    operations = members.get("key_ops")
    return members.get("use") in (None, "sig") and (operations is None or "verify" in list(operations))


def _issuer_key(members: Mapping[str, Any]) -> IssuerKey:
    public, algorithms = _public_key(members)
    thumbprints = {name: members[name] for name in _THUMBPRINTS if members.get(name) is not None}
    if members.get("x5c"):
        certificate = base64.b64decode(members["x5c"][0])
        if _certifies_another_key(certificate, public):
            raise ValueError("the certificate is that of another key")
        for name, digest in _THUMBPRINTS.items():
            thumbprint = base64.urlsafe_b64encode(hashlib.new(digest, certificate).digest())
            thumbprints.setdefault(name, thumbprint.decode().rstrip("="))
    return IssuerKey(
        public=public,
        kind=members["kty"],
        key_id=members.get("kid"),
        algorithms=algorithms,
        algorithm=members.get("alg"),
        thumbprints=thumbprints,
    )


def _public_key(members: Mapping[str, Any]) -> tuple[PublicKey, tuple[str, ...]]:
    """Built from the numbers, because issuers pad or shorten them in ways that PyJWT's reader refuses."""

    def number(name: str) -> int:
        return int.from_bytes(base64url_decode(members[name]))

    kind = members["kty"]
    if kind == "RSA":
        public = rsa.RSAPublicNumbers(number("e"), number("n")).public_key()
        return public, _RSA if public.key_size >= RSA_BITS_MIN else ()
    if kind == "EC":
        curve, algorithm = _CURVES[members["crv"]]
        return ec.EllipticCurvePublicNumbers(number("x"), number("y"), curve).public_key(), (algorithm,)
    if kind == "OKP":
        return _EDWARDS[members["crv"]](base64url_decode(members["x"])), ("EdDSA",)
    raise ValueError("no supported public key")


def _certifies_another_key(certificate: bytes, public: PublicKey) -> bool:
    try:
        return x509.load_der_x509_certificate(certificate).public_key() != public
    except ValueError, x509.InvalidVersion:
        return False  # Java reads certificates that this library refuses, and the key does not depend on them
