"""Creates the client of the library obstore for S3, Google Cloud Storage or Azure, from the settings `object.store.*`.

An option that is not set is left out, and obstore then reads it from the platform's environment variables.
"""

from __future__ import annotations

from datetime import timedelta
from typing import Any, Final

from obstore.store import AzureStore, GCSStore, S3Store

from raftkafka.settings.bucket_host import without_placeholder
from raftkafka.settings.values import ObjectStoreSettings

REQUEST_TIMEOUT: Final = "10min"
"""Only a last resort: the caller cancels each request earlier, after a time that depends on its size."""
RETRIES: Final = 2
RETRY_WITHIN: Final = timedelta(seconds=12)
"""obstore retries a failed request `RETRIES` times, but begins no retry later than this."""

Client = S3Store | GCSStore | AzureStore


def open_client(settings: ObjectStoreSettings, *, secret: str, authorities: str, checksums: bool = False) -> Client:
    """The client for the URL's scheme. It sends no request yet, and raises obstore's errors for a malformed option.

    `secret` is the secret key, and `authorities` is PEM text. Either may be empty. With `checksums`, each write to S3
    has a checksum header, which Object Lock requires and some stores refuse.
    """
    endpoint = without_placeholder(settings.endpoint)
    is_virtual_hosted = settings.virtual_hosted or endpoint != settings.endpoint
    endpoint = endpoint.rstrip("/")
    _, _, path = settings.url.partition("://")
    bucket, _, prefix = path.partition("/")
    http = without_empty(allow_http=endpoint.startswith("http:"), root_certificate=authorities, timeout=REQUEST_TIMEOUT)
    shared = without_empty(
        prefix=prefix.rstrip("/"),
        client_options=http,
        retry_config={"max_retries": RETRIES, "retry_timeout": RETRY_WITHIN},
    )
    if settings.url.startswith("gs:"):
        return GCSStore(bucket, **shared, **without_empty(base_url=endpoint, service_account_key=secret))
    if settings.url.startswith("az:"):
        account = without_empty(endpoint=endpoint, account_name=settings.account)
        return AzureStore(bucket, **shared, **account, **_azure_login(secret))
    if is_virtual_hosted:
        endpoint = endpoint.replace("://", f"://{bucket}.", 1)  # obstore adds the bucket only to Amazon's own host.
    location = without_empty(
        endpoint=endpoint,
        aws_endpoint_url_s3=endpoint,
        region=settings.region,
        virtual_hosted_style_request=is_virtual_hosted,
    )
    writes = without_empty(
        checksum_algorithm="SHA256" if checksums else "",
        server_side_encryption=settings.encryption,
        sse_kms_key_id=settings.kms_key_id,
    )
    return S3Store(bucket, **shared, **location, **writes, **_s3_login(settings.access_key, secret))


def _azure_login(secret: str) -> dict[str, Any]:
    """The options for a shared access signature, an account key, or the platform's identity."""
    if not secret:
        return {}
    if "sig=" in secret:
        return {"sas_key": secret, "credential_type": "sas_token"}
    return {"account_key": secret, "credential_type": "access_key"}


def _s3_login(access_key: str, secret: str) -> dict[str, Any]:
    """The options for a key, or for the platform's identity."""
    if not secret:
        return {}
    # Unlike plain options, a provider keeps a session token of the platform from joining the key.
    credentials = {"access_key_id": access_key, "secret_access_key": secret, "token": None, "expires_at": None}
    return {"credential_provider": credentials.copy}


def without_empty(**values: object) -> Any:
    """A dictionary of the arguments that are not empty, None or False."""
    return {name: value for name, value in values.items() if value}
