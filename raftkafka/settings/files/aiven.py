"""Translates the settings of Aiven's plug-in for tiered storage into an object store.

Invariant: these keys never stop a start. If they cannot be followed exactly, the node has no store, and a warning says why.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

from raftkafka.model import text_files
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.values import ObjectStoreSettings

BACKEND: Final = "rsm.config.storage.backend.class"
_PREFIX: Final = "rsm.config.key.prefix"
_ENCRYPTION: Final = "rsm.config.encryption.enabled"

_BACKENDS: Final = {
    "S3Storage": ("s3://", {
        "s3.bucket.name": "url", "s3.region": "region", "s3.endpoint.url": "endpoint",
        "aws.access.key.id": "access.key", "aws.secret.access.key": "secret.key", "aws.credentials.file": "",
    }),
    "GcsStorage": ("gs://", {
        "gcs.bucket.name": "url", "gcs.endpoint.url": "endpoint",
        "gcs.credentials.json": "secret.key", "gcs.credentials.path": "secret.key.file",
    }),
    "AzureBlobStorage": ("az://", {
        "azure.container.name": "url", "azure.endpoint.url": "endpoint", "azure.account.name": "account",
        "azure.account.key": "secret.key", "azure.sas.token": "secret.key", "azure.connection.string": "",
    }),
    "FileSystemStorage": ("file://", {"root": "url"}),
}  # fmt: skip
"""The scheme of each class, and what follows `rsm.config.storage.` and `object.store.`. "": there is no such key."""


def translated(
    store: ObjectStoreSettings, text_of: Callable[[str], str], read: Callable[[str], bytes]
) -> tuple[ObjectStoreSettings, dict[str, str]]:
    """The store, and our key for each key that was used. `text_of` returns "" for an unset key. Raises ValueError."""
    backend = _BACKENDS.get(text_of(BACKEND).rpartition(".")[2])
    if backend is None:
        raise ValueError(f"{BACKEND} is none of {', '.join(_BACKENDS)}")
    if text_of(_ENCRYPTION).lower() not in {"", "false"}:
        raise ValueError(f"{_ENCRYPTION} is set, but a node does not encrypt objects")
    scheme, names = backend
    used = dict.fromkeys((BACKEND, _PREFIX), "object.store.url")
    fields: dict[str, Any] = {}
    for theirs, ours in names.items():
        if not (text := text_of(name := f"rsm.config.storage.{theirs}")):
            continue
        if not ours:
            raise ValueError(f"{name} cannot be translated")
        try:
            if ours == "url":
                text = f"{scheme}{text}/{text_of(_PREFIX).lstrip('/')}"
            elif ours == "secret.key.file":
                ours, text = "secret.key", text_files.text_of(read(text))  # noqa: PLW2901
            key = BY_NAME[f"object.store.{ours}"]
            used[name], fields[key.field] = key.name, key.parse(text)
        except (OSError, ValueError) as error:
            why = (
                f"cannot be read: {error.strerror}" if isinstance(error, OSError) else f"as object.store.{ours} {error}"
            )
            raise ValueError(f"{name} {why}") from None
    if "url" not in fields:
        raise ValueError(f"rsm.config.storage.{next(iter(names))} is not set")
    return replace(store, **fields), used
