"""The keys for the object store, tiered storage and the backup. Layer 0. A message never quotes a URL, which may hold a secret."""

from __future__ import annotations

import re
from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.model.settings.keys.key import MS, Key, row
from raftkafka.model.settings.parsers import INT64_MAX, Parser, boolean, integer, path, word
from raftkafka.model.settings.values import ObjectStoreSettings

URL: Final = "object.store.url"
ENABLE: Final = "remote.log.storage.system.enable"


def _matching(pattern: str, form: str) -> Parser:
    def parse(text: str) -> str:
        if (text := text.strip()) and not re.fullmatch(pattern, text, re.ASCII):
            raise ValueError(f"must be {form}")
        return text

    return parse


_URL: Final = _matching(
    r"file:///[^\0]*|(s3|gs|az)://[\w.-]+(/(?!\.\.?(/|$))[\w.=+-]+)*/?",
    "s3://BUCKET, gs://BUCKET or az://CONTAINER with an optional /PREFIX of letters, digits and ._-=+, or "
    "file:///DIRECTORY; credentials and the endpoint have their own settings",
)
_ENDPOINT: Final = _matching(
    r"https?://([\w.-]+|\[[0-9A-Fa-f:.]+\])(:([1-5]?\d{1,4}|6[0-4]\d{3}|65[0-4]\d\d|655[0-2]\d|6553[0-5]))?(/[\w./-]*)?",
    "https://HOST[:PORT] or http://HOST[:PORT], without credentials",
)
_NAME: Final = _matching(r"[\w.-]+", "a name of letters, digits and ._-")
_TAKEOVER: Final = _matching("(adopt|keep):([0-9a-f]+|none)", "adopt:TOKEN or keep:TOKEN")
_RATE: Final = integer(1, INT64_MAX)


def _ours(name: str, parse: Parser, meaning: str) -> Key:
    return row(f"object.store.{name}", f"object_store.{name.replace('.', '_')}", parse, meaning, ours=True)


def _kafkas(name: str, target: str, parse: Parser, meaning: str) -> Key:
    return replace(row(name, target if "." in target else f"object_store.{target}", parse, meaning), is_lenient=True)


KEYS: Final = (
    _ours("url", _URL, "the place for tiered topics and the backup: s3://, gs://, az:// or file://"),
    _ours("endpoint", _ENDPOINT, "the URL of the service, if it is not Amazon's, Google's or Azure's own"),
    _ours("region", _NAME, "the region of an S3 bucket"),
    _ours("account", _NAME, "the storage account of an Azure container"),
    _ours("access.key", _matching("[!-~]+", "ASCII without spaces"), "the id of an S3 key"),
    _ours("secret.key", word, "S3's secret key, Google's JSON key, or Azure's key or SAS; unset: the platform's"),
    _ours("secret.key.file", path, "file with the value of object.store.secret.key"),
    _ours("ca.file", path, "PEM file with further authorities for the endpoint's certificate"),
    _ours("cache.bytes", integer(1 << 20, INT64_MAX), "memory for the records that consumers read from the store"),
    _ours("delete.delay.ms", integer(100, INT64_MAX), "how long an object stays after nothing refers to it any more"),
    _ours("takeover", _TAKEOVER, "`adopt:TOKEN` takes over with that cluster's history, `keep:TOKEN` with this one's"),
    *(
        row(f"backup.{name}", f"object_store.backup_{name.replace('.', '_')}", parse, meaning, ours=True)
        for name, parse, meaning in (
            ("enable", boolean, "saves the cluster to the object store continuously"),
            ("interval.ms", integer(100, 3_600_000), "time between two points of the backup"),
            ("retention.ms", integer(1_000, INT64_MAX), "how long points are kept; the newest one always stays"),
        )
    ),
    _kafkas(ENABLE, "system_enable", boolean, "false turns the store off"),
    _kafkas("remote.log.manager.task.interval.ms", "task_interval_ms", MS, "interval of uploads and remote retention"),
    _kafkas("remote.fetch.max.wait.ms", "fetch_max_wait_ms", MS, "how long a fetch waits for the store"),
    _kafkas("remote.list.offsets.request.timeout.ms", "list_offsets_timeout_ms", MS, "how long a lookup waits for it"),
    *(
        _kafkas(f"log.{name}.{unit}", f"log.{name.replace('.', '_')}_{unit}", integer(low, INT64_MAX), meaning)
        for name, low, meaning in (
            ("local.retention", -2, "how much of a tiered topic stays on disk; -2: as its total retention"),
            ("remote.copy.lag", -1, "how far uploads stay behind the log's end; -1: as the local retention"),
        )
        for unit in ("ms", "bytes")
    ),
    *(
        _kafkas(f"remote.log.manager.{way}.max.bytes.per.second", f"log.remote_{way}_bytes_per_s", _RATE, meaning)
        for way, meaning in (("copy", "limit of a node's uploads"), ("fetch", "limit of a node's downloads"))
    ),
)


def check(store: ObjectStoreSettings) -> None:
    """Raises ConfigurationError for a store that a request has named."""
    for key, parse, text in (
        ("the URL", _URL, store.url),
        ("object.store.endpoint", _ENDPOINT, store.endpoint),
        ("object.store.region", _NAME, store.region),
        ("object.store.account", _NAME, store.account),
    ):
        try:
            parse(text)
        except ValueError as error:
            raise ConfigurationError(f"{key} {error}") from None
    for _, text in faults(store):
        raise ConfigurationError(text)


def faults(store: ObjectStoreSettings) -> Iterator[tuple[str, str]]:
    """(key, message) pairs. With half of a key, the platform's credentials would apply unnoticed."""
    key, secret = "object.store.access.key", "object.store.secret.key"
    if store.backup_enable and not store.is_enabled:
        yield "backup.enable", f"backup.enable: a backup needs {URL}, and {ENABLE} must not be false"
    if store.secret_key and store.secret_key_file:
        yield secret, f"{secret}: {secret}.file sets it too; remove one of them"
    if store.url.startswith("s3:") and bool(store.access_key) != bool(store.secret_key or store.secret_key_file):
        yield key, f"{key}: set it together with {secret} or {secret}.file, or neither for the platform's credentials"
    if store.url.startswith(("gs:", "az:")) and store.access_key:
        yield key, f"{key}: only S3 has one; Azure's account is object.store.account"
