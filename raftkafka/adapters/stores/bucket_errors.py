"""Turns the exceptions of the library obstore into errors that name the probable cause and the setting to check.

Invariant: nothing of obstore's message is passed on except the HTTP status and the service's error code. The message
quotes signed URLs and the service's responses, which quote keys.
"""

from __future__ import annotations

import re
from typing import Final

from obstore.exceptions import AlreadyExistsError, PreconditionError

from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.settings.bucket_host import without_placeholder
from raftkafka.settings.values import ObjectStoreSettings

_SECRET_KEY: Final = "object.store.secret.key"  # noqa: S105 - the name of a setting
_ENDPOINT: Final = "check object.store.endpoint"
_NO_BUCKET: Final = "NoSuchBucket|ContainerNotFound"
_CLOSED: Final = "ConnectionReset|BrokenPipe|IncompleteMessage"
_NO_CHECKSUM: Final = "the bucket demands a checksum with each write, as Object Lock does, and has not accepted one"
_DENIED: Final = "access is denied; check object.store.secret.key or the platform's identity, and its permissions"
_HELD: Final = (
    "the object store refuses to delete it; check the object's hold or retention, and the permission to delete"
)
_THROTTLED: Final = "the object store limits the rate of requests"
_UNSUPPORTED: Final = "the object store does not implement the request"
_TIMED_OUT: Final = f"no answer in time; {_ENDPOINT}"
_REFUSED: Final = f"the object store refuses the request; {_ENDPOINT}"
_LARGE_BYTES: Final = 1 << 20
"""If a transfer of this size times out, the line may be the cause."""
_CAUSES: Final = {
    f"{_NO_BUCKET}|InvalidBucketName": "the bucket does not exist; check object.store.url",
    "RequestTimeTooSkewed": "this host's clock differs from the object store's",
    "AuthorizationHeaderMalformed|(Bare|Permanent)Redirect": "the bucket is elsewhere; check object.store.region",
    "InvalidAccessKeyId": "the object store does not know the key; check object.store.access.key",
    "SignatureDoesNotMatch|AuthenticationFailed": "the signature is refused; check object.store.secret.key",
    "TokenRequest|/latest/api/token|/oauth2/token": "no credentials could be obtained; set object.store.secret.key",
    "(?i)MissingContentMD5|<Message>[^<]*(content-md5|x-amz-checksum)[^<]* required": _NO_CHECKSUM,
    "(?i)SecondLevelDomainForbidden|PathStyleDomainForbidden|<Message>[^<]*virtual.host": (
        "the object store wants the bucket in the host name; check object.store.virtual.hosted"
    ),
    r"<Code>KMS\.|<Message>[^<]*(KMS|kms:|[Ee]ncryption)": (
        "the object store refuses the encryption; check object.store.encryption and object.store.kms.key.id"
    ),
    "<Code>[A-Za-z]*(QuotaExceeded|StorageFull)|status code: 507": "the bucket is full, or has reached its quota",
    "DeleteObjects request failed|<Code>(BlobImmutable|ObjectUnderActiveHold|RetentionPolicyNotMet)": _HELD,
    "status code: 40[13]": _DENIED,
    "status code: 429": _THROTTLED,
    "status code: 501|<Code>NotImplemented": _UNSUPPORTED,
    "status code: 5": "the object store is failing or overloaded",
    "status code: ": _REFUSED,
    "InvalidCertificate": "the endpoint's certificate is not trusted for its name; check object.store.ca.file",
    "InvalidMessage": f"the endpoint does not speak TLS; {_ENDPOINT}",
    "dns error": f"the host name is unknown; {_ENDPOINT}",
    "TimedOut": _TIMED_OUT,
    _CLOSED: f"the object store has closed the connection; {_ENDPOINT}",
    "ConnectError|kind: Connect": f"no connection can be made; {_ENDPOINT}",
}
"""The first pattern that is found in obstore's message explains the failure."""
_UNKNOWN_CAUSE: Final = f"the answer is broken or not that of an object store; {_ENDPOINT}"
_STATUS: Final = re.compile(r"status code: (\d{3})(?:.*?<Code>([A-Za-z]{1,40})<)?", re.DOTALL)
"""The HTTP status, and the service's error code if the response has one."""


class UnmetConditionError(StoreError):
    """The condition of a write does not hold, or a range begins after the object's end."""


class ConnectionClosedError(StoreError):
    """The connection was closed before the response."""


class ChecksumRequiredError(StoreError):
    """The store takes no write without a checksum header."""


class RefusedError(StoreError):
    """The store works, but does not allow this request. It may allow the same for another object."""


class ThrottledError(StoreError):
    """The store asks for fewer requests."""


class TimedOutError(StoreError):
    """The request has not ended in time."""


class UnsupportedError(StoreError):
    """The store does not implement the request, or one of its headers."""


_KINDS: Final[dict[str, type[StoreError]]] = {
    _NO_CHECKSUM: ChecksumRequiredError,
    _DENIED: RefusedError,
    _HELD: RefusedError,
    _THROTTLED: ThrottledError,
    _TIMED_OUT: TimedOutError,
    _UNSUPPORTED: UnsupportedError,
}
"""The causes that a caller can act on."""


def store_error(
    error: Exception, *, url: str, settings: ObjectStoreSettings, sent_bytes: int = 0, asked_bytes: int = 0
) -> StoreError:
    """The error for a failed request for the object at `url`.

    `sent_bytes` is the size of the object if the request writes one, and `asked_bytes` what a read expects.
    """
    message = "TimedOut" if isinstance(error, TimeoutError) else str(error)
    # obstore raises the same exception for a missing object and a missing bucket.
    if isinstance(error, FileNotFoundError) and not re.search(_NO_BUCKET, message):
        return BadObjectError(f"the object {url} is missing")

    where = f"{url} at {without_placeholder(settings.endpoint)}" if settings.endpoint else url
    cause = _cause(message)
    hint = _hint_for_write(cause, settings) if sent_bytes else ""
    if cause == _TIMED_OUT and sent_bytes + asked_bytes >= _LARGE_BYTES:
        hint = ", and that the line between it and this node carries at least 1 Mbit/s"
    text = f"{where}: {cause}{hint}{_status(message)}"
    if cause in _KINDS:
        return _KINDS[cause](text)
    if isinstance(error, AlreadyExistsError | PreconditionError) or "status code: 416" in message:
        return UnmetConditionError(text)
    if re.search(_CLOSED, message):
        return ConnectionClosedError(text)
    return StoreError(text)


def blames_secret_key(error: StoreError) -> bool:
    """Whether a wrong secret key is among the causes that the error names."""
    return _SECRET_KEY in str(error)


def _cause(message: str) -> str:
    for pattern, cause in _CAUSES.items():
        if re.search(pattern, message):
            return cause
    return _UNKNOWN_CAUSE


def _hint_for_write(cause: str, settings: ObjectStoreSettings) -> str:
    """A further cause that only a write can have, and that the response does not show. It may be empty."""
    if cause == _DENIED and settings.url.startswith("s3:"):
        return "; if the bucket's policy demands encryption, set object.store.encryption"
    if cause == _REFUSED and settings.encryption:
        return ", and that the object store offers object.store.encryption"  # Ceph gives no reason.
    return ""


def _status(message: str) -> str:
    """A suffix such as " (HTTP 403 AccessDenied)". It is empty if the store has not responded."""
    found = _STATUS.search(message)
    if found is None:
        return ""
    status, code = found.groups()
    if code is None:
        return f" (HTTP {status})"
    return f" (HTTP {status} {code})"
