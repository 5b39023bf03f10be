"""The store gives the answers of the log that was uploaded (O6), or an error that names the object."""

import asyncio

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.model.api.offsets import MAX_TIMESTAMP
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.ports.object_store import StoreError
from raftkafka.record.header import read_header
from tests.support.example_counts import examples
from tests.support.partitions.cleaning import Workers
from tests.support.partitions.logs import Logs
from tests.unit.services.tiering.uploaded import NOW_MS, uploaded

pytestmark = pytest.mark.long

LOGS = Logs()
BATCHES = st.lists(
    st.fixed_dictionaries(
        {
            "times": st.lists(st.integers(0, 40), min_size=1, max_size=3),
            "size": st.sampled_from([0, 10, 10, 400, 2_000]),
            "codec": st.sampled_from([0, 0, 1, 2, 3, 4]),
            "key": st.sampled_from([b"a", b"a", b"b", b"c"]),
            "has_largest": st.sampled_from([True, True, False]),
            "then": st.sampled_from(["", "", "", "roll", "roll", "elect"]),
        }
    ),
    min_size=1,
    max_size=16,
)


@pytest.fixture(autouse=True, scope="module")
def small_objects():
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("raftkafka.storage.tier.blocks.BLOCK_BYTES", 300)
        patch.setattr("raftkafka.storage.tier.blocks.PART_BYTES", 700)
        patch.setattr("raftkafka.services.tiering.segment_upload.PAGE_SEGMENTS", 2)
        yield


def fill(tier, batches):
    epoch = 0
    for each in map(dict, batches):
        then = each.pop("then")
        tier.append(*each.pop("times"), epoch=epoch, **each)
        epoch += 2 * (then == "elect")
        if then == "roll":
            tier.roll()
    tier.roll()


async def upload_and_delete(tier, data):
    """Records are deleted before or after the upload, also in the middle of a batch."""
    start = data.draw(st.just(0) | st.integers(0, tier.log.log_end_offset - 1), label="start")
    if data.draw(st.booleans(), label="deletes first"):
        tier.raise_start(start)
    await tier.upload(data.draw(st.sampled_from([1, 2, 100]), label="segments at once"))
    tier.raise_start(start)
    tier.restart()


@settings(max_examples=examples(100), deadline=None)
@given(BATCHES, st.booleans(), st.data())
def test_any_read_returns_the_batches_of_the_log(batches, was_compacted, data):
    async def check():
        async with uploaded(cleanup_policy="compact" if was_compacted else "delete", segment_bytes=2_500) as tier:
            fill(tier, batches)
            if was_compacted:
                await LOGS.flush(tier.log, tier.disk)
                await tier.log.cleanup.clean(
                    high_watermark=tier.high_watermark, now_ms=NOW_MS, workers=Workers(), key_map_bytes=1 << 20
                )
            await upload_and_delete(tier, data)
            assert (tier.head.end, tier.unsent()) == (tier.log.log_end_offset, [])
            stored = await LOGS.read_all(tier.log)
            assert await tier.read_all() == stored
            assert tier.head.last_epoch == tier.records[-1][2]
            for offset in range(tier.head.start, tier.head.end):
                end = data.draw(st.just(tier.head.end) | st.integers(offset + 1, tier.head.end))
                max_bytes, min_one = data.draw(st.integers(0, 400) | st.just(1 << 30)), data.draw(st.booleans())
                read = await tier.read(offset, max_bytes=max_bytes, end=end, min_one=min_one)
                got, wanted = LOGS.split(read.records), [each for each in stored if offset <= last_of(each) < end]
                assert got == wanted[: len(got)]
                assert len(read.records) <= max_bytes or (min_one and len(got) == 1)
                assert read.next_offset == (last_of(got[-1]) + 1 if got else offset)
                if wanted and not got:
                    assert not min_one
                    assert max_bytes < read.unfit_bytes == len(wanted[0])

    asyncio.run(check())


def last_of(batch):
    header = read_header(batch)
    return header.base_offset + header.last_offset_delta


@settings(max_examples=examples(60), deadline=None)
@given(BATCHES, st.data())
def test_a_search_by_time_equals_a_scan(batches, data):
    async def check():
        async with uploaded() as tier:
            fill(tier, batches)
            await upload_and_delete(tier, data)
            end = data.draw(st.just(tier.head.end) | st.integers(tier.head.start, tier.head.end), label="end")
            # A high watermark and a local start can lie inside a batch only after DeleteRecords.
            end = max([0, *[each for each in ends_of(batches) if each <= end]])
            kept = [each for each in tier.records if tier.head.start <= each[1] < end]
            for time_ms in {0, 41, (1 << 63) - 1, *data.draw(st.lists(st.integers(0, 40), min_size=3, max_size=6))}:
                first = next((each for each in kept if each[0] >= time_ms), None)
                assert await tier.remote.find(tier, time_ms, end=end) == first
            newest = max(kept, key=lambda each: each[0], default=None)
            assert await tier.remote.find(tier, MAX_TIMESTAMP, end=end) == newest
            if newest is not None:
                assert await tier.remote.find(tier, MAX_TIMESTAMP, end=end, floor_ms=newest[0]) == newest
                assert await tier.remote.find(tier, MAX_TIMESTAMP, end=end, floor_ms=newest[0] + 1) is None

    asyncio.run(check())


def ends_of(batches):
    return [sum(len(each["times"]) for each in batches[: at + 1]) for at in range(len(batches))]


@settings(max_examples=examples(60), deadline=None)
@given(st.lists(st.tuples(st.integers(1, 3), st.sampled_from("wwwaacr")), min_size=4, max_size=40))
def test_a_read_has_the_aborted_transactions_of_its_records(steps):
    async def check():
        async with uploaded() as tier:
            writing = set()
            for producer, step in [(1, "w"), *steps, (1, "a"), (2, "a"), (3, "a"), (0, "r")]:
                if step == "w":
                    writing.add(producer)
                    tier.write_in_transaction(producer)
                elif step == "r":
                    tier.roll()
                    await tier.upload()
                elif producer in writing:
                    writing.remove(producer)
                    tier.end_transaction(producer, commits=step == "c")
            tier.restart()
            assert tier.head.end == tier.log.log_end_offset
            for offset in range(tier.head.end):
                read = await tier.read(offset)
                wanted = [a for a in tier.log.aborted if a.last_offset >= offset and a.first_offset < read.next_offset]
                assert read.aborted.between(offset, read.next_offset) == wanted

    asyncio.run(check())


async def with_three_chunks(tier):
    for time_ms in range(6):
        tier.append(time_ms)
        if time_ms % 2:
            tier.roll()
            await tier.upload()
    tier.restart()
    stored, tier.store.requests = await tier.read_all(), tier.store.requests
    return stored, sorted({name for method, name in tier.store.requests if method == "get"})


@pytest.mark.core
@pytest.mark.parametrize("harm", ["flipped", "cut", "emptied", "swapped", "missing"])
async def test_a_harmed_object_gives_an_error_with_its_name(harm):
    async with uploaded() as tier:
        stored, names = await with_three_chunks(tier)
        assert {name.rpartition(".")[2] for name in names} == {"manifest", "page", "index", "0"}
        objects = tier.store.objects
        for name in names:
            good = objects.pop(name)
            others = [objects[each] for each in objects if each[-2:] == name[-2:]] or [objects[names[0]]]
            harmed = {"flipped": good[:-1] + bytes([good[-1] ^ 1]), "cut": good[:-1], "emptied": b""}
            if harm != "missing":
                objects[name] = harmed.get(harm, others[0])
            tier.restart()
            with pytest.raises(ApiError) as failed:
                await tier.read_all()
            assert failed.value.code is ErrorCode.KAFKA_STORAGE_ERROR
            assert name in failed.value.message
            objects[name] = good
        tier.restart()
        assert await tier.read_all() == stored


@pytest.mark.core
async def test_a_failed_put_leaves_no_manifest_and_the_next_upload_has_everything(monkeypatch):
    monkeypatch.setattr("raftkafka.services.object_store.objects.PUT_PAUSES_S", ())
    async with uploaded() as tier:
        tier.append(1)
        tier.roll()
        for suffix in (".0", ".index"):
            tier.store.fails = lambda method, name, suffix=suffix: name.endswith(suffix)
            with pytest.raises(StoreError):
                await tier.upload()
            assert not [name for name in tier.store.objects if name.endswith(".manifest")]
        tier.store.fails = lambda method, name: False
        await tier.upload()
        assert await tier.read_all() == await LOGS.read_all(tier.log)
