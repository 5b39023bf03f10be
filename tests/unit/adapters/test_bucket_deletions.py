"""Refused deletions, with a store that deletes nothing of a call that has a held object."""

import pytest

from raftkafka.adapters.stores import bucket_deletions
from raftkafka.adapters.stores.bucket_deletions import REFUSALS_IN_A_ROW, Deletion
from raftkafka.adapters.stores.bucket_errors import RefusedError
from raftkafka.ports.object_store import BadObjectError, StoreError

NAMES = [f"{number:03}" for number in range(750)]


class Store:
    def __init__(self, held, missing=()):
        self.held, self.missing = set(held), set(missing)
        self.objects = set(NAMES) - self.missing
        self.calls = 0

    async def call(self, names):
        self.calls += 1
        if self.missing.intersection(names):
            raise BadObjectError("missing")
        if self.held.intersection(names):
            raise RefusedError(f"{names[0]} is held")
        self.objects.difference_update(names)

    async def why_refused(self):
        with pytest.raises(StoreError) as caught:
            await Deletion(self.call, names_per_call=250).run(NAMES)
        return str(caught.value)


async def test_a_store_that_refuses_everything_gets_few_calls():
    store = Store(held=NAMES)
    assert "many others are refused too" in await store.why_refused()
    assert store.calls <= 2 * REFUSALS_IN_A_ROW


@pytest.mark.parametrize("held", [NAMES[:1], NAMES[300:303], NAMES[5::40]])
@pytest.mark.parametrize("missing", [[], NAMES[101:120]])
async def test_held_and_missing_objects_stop_no_other(held, missing):
    store = Store(held, missing)
    assert (await store.why_refused()).startswith(f"{held[0]} is held")
    assert store.objects == store.held


async def test_an_object_among_many_held_ones_goes_in_a_later_attempt(monkeypatch):
    starts = iter([0, 400])
    monkeypatch.setattr(bucket_deletions.secrets, "randbelow", lambda _: next(starts))
    store = Store(held=set(NAMES) - {"400"})
    await store.why_refused()
    await store.why_refused()
    assert store.objects == store.held
