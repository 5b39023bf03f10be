"""Tries each kind of request on a store. Layer 4."""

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
"""The age at which the object of another probe is taken for a killed node's."""


async def probe(store: ObjectStore) -> None:
    """Raise StoreError unless the store does what tiering relies on."""
    name = f"probe/{int(time.time())}-{secrets.token_hex(8)}"
    try:
        try:
            await _use(store, name)
        except BaseException:
            with suppress(StoreError, TimeoutError):
                async with asyncio.timeout(CLEANUP_S):
                    await store.delete([name])
            raise
    except BadObjectError:
        raise StoreError(f"{store.describe('')} does not keep objects; check its URL and endpoint") from None
    except StoreError as error:
        raise StoreError(str(error).replace(f"/{name}", "")) from None  # each attempt then has the same message


async def _use(store: ObjectStore, name: str) -> None:
    def require(holds: bool, what: str) -> None:
        if not holds:
            raise StoreError(f"{store.describe('')} is unfit, because it {what}")

    await store.put(name, b"first")
    require(await store.get(name, range(1, 3)) == b"ir", "returns the wrong bytes for a range")
    listed = [each async for page in store.list("probe") for each in page]
    require(name in listed, "does not list a new object")
    version = first.version if (first := await store.get_versioned(name)) else None
    require(not await store.swap(name, b"again", None), "creates an object that exists already")
    require(await store.swap(name, b"second", version), "refuses a conditional write")
    require(not await store.swap(name, b"third", version), "accepts a write for an outdated version")
    oldest = f"probe/{int(time.time()) - ABANDONED_S}"
    await store.delete(
        [name, *[each for each in listed if each < oldest and re.fullmatch(r"probe/\d{10}-\w{16}", each)]]
    )
