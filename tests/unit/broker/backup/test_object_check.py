"""The check in the background finds the objects that the newest point needs and the store has lost."""

from unittest.mock import AsyncMock, Mock

import pytest

from raftkafka.broker.backup.controller.object_check import ObjectCheck
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import Ledger
from raftkafka.storage.backup.trail import ROW, Trail

FIRST, SECOND, LEDGER = names.name_of("p", (1, 1)), names.name_of("p", (1, 2)), names.name_of("p", (1, 9), names.LEDGER)


def point_with(*tokens):
    """The last extent is empty, and so has no object."""
    sizes = {**dict.fromkeys(tokens, 10), 7: 0}
    rows = b"".join(ROW.pack(False, 1, token, 0, 0, size, 0, token, token + 1, 0) for token, size in sizes.items())
    return Mock(ledger=Ledger(parts=[(1, 9)]), trails={"t-0": Trail(rows=rows)})


@pytest.mark.parametrize(
    ("listed", "still_needed", "missing"),
    [
        ([FIRST, SECOND, LEDGER], (1, 2), None),
        ([SECOND, LEDGER], (1, 2), {FIRST}),
        ([FIRST, SECOND], (1, 2), {LEDGER}),
        ([SECOND, LEDGER], (2, 3), None),
    ],
)
async def test_only_objects_that_were_needed_throughout_the_listing_are_missing(listed, still_needed, missing):
    chain, replace = Mock(newest=point_with(1, 2)), Mock()

    async def pages(directory):
        assert directory == "p/backup"
        chain.newest = point_with(*still_needed)
        for name in listed:
            yield [name]

    objects = Mock(prefix=lambda: "p", store=Mock(list=pages, get_versioned=AsyncMock()))
    await ObjectCheck(objects, chain, replace, delay_ms=0).check()
    assert [each.args for each in replace.call_args_list] == ([("p", missing)] if missing else [])


async def test_a_store_that_is_not_mounted_has_lost_nothing():
    async def pages(directory):
        yield []

    objects = Mock(prefix=lambda: "p", store=Mock(list=pages, get_versioned=AsyncMock(return_value=None)))
    replace = Mock()
    await ObjectCheck(objects, Mock(newest=point_with(1, 2)), replace, delay_ms=0).check()
    replace.assert_not_called()
