"""Checks that an object store does what tiering and the backup rely on, by trying each kind of request.

A probe uses one small object of its own, `probe/TIME-RANDOM`, and deletes it again.
"""

from __future__ import annotations

import asyncio
import re
import secrets
import time
from contextlib import suppress
from typing import Final

from raftkafka.ports.object_store import BadObjectError, ObjectStore, StoreError

CLEANUP_S: Final = 1.0
"""How long a failed or cancelled probe waits for the deletion of its object."""
ABANDONED_S: Final = 3_600
"""The age at which the object of another probe is taken for a killed node's, and is deleted."""

_DIRECTORY: Final = "probe"
_NAME: Final = re.compile(rf"{_DIRECTORY}/\d{{10}}-\w{{16}}")


class CannotFenceError(StoreError):
    """The store ignores or lacks conditional writes, so two clusters could both take themselves for the owner (O10)."""


def cannot_fence(store: ObjectStore, fault: str) -> CannotFenceError:
    """The error for a store whose conditional writes have this fault."""
    remedy = "use an object store with conditional puts"
    return CannotFenceError(
        f"{store.describe('')} is unfit: it cannot fence a second cluster, because it {fault}; {remedy}"
    )


def is_of_probe(name: str) -> bool:
    """Whether a probe has written this object."""
    return _NAME.fullmatch(name) is not None


async def probe(store: ObjectStore) -> None:
    """Raise StoreError unless the store is reachable and fit."""
    name = f"{_DIRECTORY}/{int(time.time())}-{secrets.token_hex(8)}"
    try:
        await _try_and_clean_up(store, name)
    except BadObjectError:
        raise StoreError(f"{store.describe('')} does not keep objects; check its URL and endpoint") from None
    except CannotFenceError:
        raise
    except StoreError as error:
        # Without the random name, each attempt has the same message, which the log then does not repeat.
        raise StoreError(str(error).replace(f"/{name}", "")) from None


async def _try_and_clean_up(store: ObjectStore, name: str) -> None:
    try:
        await _try_requests(store, name)
    except BaseException:
        with suppress(StoreError, TimeoutError):
            async with asyncio.timeout(CLEANUP_S):
                await store.delete([name])
        raise


async def _try_requests(store: ObjectStore, name: str) -> None:
    """Write, read, list, swap and delete the object `name`."""
    await store.put(name, b"first")
    if await store.get(name, range(1, 3)) != b"ir":
        raise _unfit(store, "returns the wrong bytes for a range")
    listed = [each async for page in store.list(_DIRECTORY) for each in page]
    if name not in listed:
        raise _unfit(store, "does not list a new object")
    await _try_swaps(store, name)
    await store.delete([name, *_abandoned(listed)])


async def _try_swaps(store: ObjectStore, name: str) -> None:
    """Only conditional writes keep two clusters from owning the same objects (O10)."""
    found = await store.get_versioned(name)
    first_version = None if found is None else found.version
    if await store.swap(name, b"again", None):
        raise cannot_fence(store, "creates an object that exists already")
    if not await store.swap(name, b"second", first_version):
        raise cannot_fence(store, "refuses a conditional write")
    if await store.swap(name, b"third", first_version):
        raise cannot_fence(store, "accepts a write for an outdated version")


def _abandoned(listed: list[str]) -> list[str]:
    """The objects that old probes have left. Their names sort by time, and other names are not a probe's."""
    oldest_kept = f"{_DIRECTORY}/{int(time.time()) - ABANDONED_S}"
    return [name for name in listed if name < oldest_kept and is_of_probe(name)]


def _unfit(store: ObjectStore, fault: str) -> StoreError:
    return StoreError(f"{store.describe('')} is unfit, because it {fault}")
