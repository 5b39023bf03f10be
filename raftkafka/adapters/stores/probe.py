"""Tries each kind of request on a store. Layer 4."""

from __future__ import annotations

import secrets
from contextlib import suppress

from raftkafka.ports.object_store import BadObjectError, ObjectStore, StoreError


async def probe(store: ObjectStore) -> None:
    """Raise StoreError unless the store does what tiering relies on. The object is deleted if the store allows it."""
    name = f"probe/{secrets.token_hex(8)}"
    try:
        await store.put(name, b"first")
        try:
            await _use(store, name)
        except BaseException:
            with suppress(StoreError):
                await store.delete([name])
            raise
        await store.delete([name])
    except BadObjectError:
        raise StoreError(f"{store.describe('')} does not keep objects; check its URL and endpoint") from None
    except StoreError as error:
        raise StoreError(str(error).replace(name, "")) from None  # each attempt then has the same message


async def _use(store: ObjectStore, name: str) -> None:
    def require(holds: bool, what: str) -> None:
        if not holds:
            raise StoreError(f"{store.describe('')} is unfit, because it {what}")

    require(await store.get(name, range(1, 3)) == b"ir", "returns the wrong bytes for a range")
    require(any([name in page async for page in store.list("probe")]), "does not list a new object")
    first = await store.get_versioned(name)
    require(not await store.swap(name, b"again", None), "creates an object that exists already")
    require(await store.swap(name, b"second", first and first.version), "refuses a conditional write")
    require(not await store.swap(name, b"third", first and first.version), "accepts a write for an outdated version")
