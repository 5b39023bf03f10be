"""Links and captures of tiered topics, with a store on either side that may be slow or down."""

from __future__ import annotations

import asyncio
from contextlib import AsyncExitStack, closing

import pytest

from raftkafka.client import Admin, ConfigResource, Producer, ResourceType, TopicPartition
from raftkafka.client.connection.security import OPEN
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.api.offsets import EARLIEST, EARLIEST_LOCAL, LATEST
from raftkafka.operations.capture.masking import Mask
from raftkafka.operations.capture.saving import Selection, save
from raftkafka.operations.capture.source import Source
from raftkafka.testing import Cluster
from tests.support.stores.store_faults import configure, downloads  # noqa: F401 - `downloads` is a fixture
from tests.support.stores.tiers import TIERED, objects_in, offset_of, until_remote, with_store
from tests.support.waiting import PATIENCE_S, eventually

pytestmark = pytest.mark.long
# ruff: noqa: F811

T0 = TopicPartition("t", 0)
FAULTS = pytest.mark.parametrize("fault", ["hang", "fail"])


class Side:
    """A cluster with the topic `t`, whose values are their offsets."""

    def __init__(self, cluster: Cluster, admin: Admin, store) -> None:
        self.cluster, self.admin, self.store = cluster, admin, store

    async def write(self, numbers: range, topic: str = "t") -> None:
        async with Producer(self.cluster.bootstrap) as producer:
            for number in numbers:
                await producer.send(topic, b"%500d" % number)

    async def numbers(self, topic: str = "t") -> list[int]:
        return [int(each.value) for each in await self.cluster.records(topic)]

    async def reaches(self, which: int, offset: int, topic: str = "t") -> None:
        async def is_there() -> bool:
            is_known = await self.admin.known_topics([topic])
            return bool(is_known) and await offset_of(self.admin, TopicPartition(topic, 0), which) == offset

        await eventually(is_there, f"the offset {which} of {topic} is {offset}")

    async def config(self, name: str) -> str:
        (found,) = (await self.admin.describe_configs([ConfigResource(ResourceType.TOPIC, "t")])).values()
        return next(each.value for each in found if each.name == name)

    async def has_config(self, name: str, value: str) -> None:
        async def is_set() -> bool:
            return await self.config(name) == value

        await eventually(is_set, f"{name} is {value}")

    async def follow(self, source: Side) -> None:
        await self.admin.create_link("l", LinkSettings(bootstrap_servers=source.cluster.bootstrap))


@pytest.fixture
async def start(tmp_path):
    async with AsyncExitStack() as stack:

        async def side(store: str | None, nodes: int = 1, **properties: str) -> Side:
            directory = None if store is None else tmp_path / store
            if directory is not None:
                directory.mkdir()
                properties = with_store(directory) | properties
            else:
                properties["remote.log.storage.system.enable"] = "false"
            cluster = await stack.enter_async_context(Cluster(nodes=nodes, properties=properties))
            return Side(cluster, await stack.enter_async_context(Admin(cluster.bootstrap)), directory)

        yield side


@pytest.fixture
async def source(start):
    side = await start("source")
    await side.cluster.create_topic("t", configs=TIERED)
    await side.write(range(40))
    await until_remote(side.admin, T0, 40)
    return side


async def mirror_of(source: Side, start, **options) -> Side:
    """Its copy is whole, and only in its store."""
    here = await start("here", **options)
    await here.follow(source)
    await here.reaches(EARLIEST_LOCAL, 40)
    return here


async def test_a_mirror_tiers_its_copy_and_follows_the_earliest_offset_through_a_failover(source, start):
    here = await mirror_of(source, start, nodes=3, **{"default.replication.factor": "3"})
    assert (await here.numbers(), bool(objects_in(here.store))) == (list(range(40)), True)
    await source.admin.delete_records({T0: 13})
    await here.reaches(EARLIEST, 13)
    await here.cluster.kill(await here.cluster.leader("t"))
    await source.write(range(40, 45))
    await here.reaches(LATEST, 45)
    await here.reaches(EARLIEST_LOCAL, 45)
    await here.admin.promote_link("l", quiet_ms=0)
    await here.write(range(45, 47))
    assert await here.numbers() == list(range(13, 47))


@pytest.mark.parametrize("deleted", [50, 60])
async def test_a_copy_goes_on_after_offsets_that_the_source_has_deleted(source, start, deleted):
    here = await mirror_of(source, start)
    await here.admin.pause_link("l")
    await source.write(range(40, 60))
    await source.admin.delete_records({T0: deleted})
    await here.admin.resume_link("l")
    await here.reaches(EARLIEST, deleted)
    await source.write(range(60, 62))
    await here.reaches(EARLIEST_LOCAL, 62)
    assert await here.numbers() == list(range(deleted, 62))


async def test_a_last_batch_in_the_store_shows_that_the_source_has_other_records(source, start):
    here = await mirror_of(source, start)
    await here.admin.promote_link("l", quiet_ms=0)
    await here.write(range(100, 101))
    await source.write(range(40, 42))
    await here.reaches(EARLIEST_LOCAL, 41)
    await here.admin.delete_link("l")
    found = await here.admin.check_link(LinkSettings(bootstrap_servers=source.cluster.bootstrap))
    assert any("with other data" in each.message for each in found.findings)


async def test_a_link_back_continues_a_log_that_is_only_in_the_store(source, start):
    here = await start(None)
    await here.follow(source)
    await here.reaches(LATEST, 40)
    await here.admin.promote_link("l", quiet_ms=0)
    await here.write(range(40, 45))
    await source.follow(here)
    await source.reaches(EARLIEST_LOCAL, 45)
    assert await source.numbers() == list(range(45))


@FAULTS
async def test_a_cluster_without_a_store_copies_all_once_the_sources_store_answers(source, start, downloads, fault):
    await source.cluster.create_topic("plain")
    await source.write(range(3), "plain")
    here = await start(None)
    found = await here.admin.check_link(LinkSettings(bootstrap_servers=source.cluster.bootstrap))
    (note,) = [each for each in found.findings if "tiered" in each.message]
    assert ("object.store.url" in note.message, note.error_code) == (True, 0)
    downloads.stop(fault)
    await here.follow(source)
    await here.reaches(LATEST, 3, "plain")

    async def is_refused_again() -> bool:
        return downloads.refused >= (3 if fault == "fail" else 1)

    await eventually(is_refused_again, "the link asks for remote records")
    assert await offset_of(here.admin, T0, LATEST) < 40
    downloads.resume()
    await here.reaches(LATEST, 40)
    assert (await here.numbers(), await here.config("remote.storage.enable")) == (list(range(40)), "false")
    await here.admin.promote_link("l", quiet_ms=0)


@FAULTS
async def test_a_bad_store_here_holds_up_no_other_copy_and_no_promotion_by_force(source, start, downloads, fault):
    await source.cluster.create_topic("plain")
    here = await mirror_of(source, start)
    downloads.stop(fault, here.store)
    await here.cluster.kill(1)
    await here.cluster.restart(1)
    await source.write(range(3), "plain")
    await here.reaches(LATEST, 3, "plain")
    await here.admin.promote_link("l", force=True)
    await here.write(range(40, 42))
    downloads.resume()
    assert await here.numbers() == list(range(42))


async def test_a_source_that_switches_tiering_off_drops_nothing_that_it_still_has(source, start):
    here = await mirror_of(source, start)
    await configure(source.admin, "t", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
    await source.write(range(40, 50))
    await here.reaches(EARLIEST, 40)
    await here.reaches(EARLIEST_LOCAL, 50)
    await configure(source.admin, "t", {"cleanup.policy": "compact", "retention.ms": "1000", "segment.ms": "77000"})
    await here.has_config("segment.ms", "77000")
    assert [await here.config(each) for each in ("remote.storage.enable", "cleanup.policy", "retention.ms")] == [
        *("true", "delete", "-1")
    ]
    assert await here.numbers() == list(range(40, 50))
    (link,) = await here.admin.describe_links("l")
    assert "stays tiered" in str(link)


async def test_defaults_here_that_conflict_with_the_sources_retention_give_way(start):
    source = await start("source")
    await source.cluster.create_topic("t", configs={"remote.storage.enable": "true", "retention.ms": "3600000"})
    here = await start("here", **{"log.local.retention.ms": "7200000"})
    found = await here.admin.check_link(LinkSettings(bootstrap_servers=source.cluster.bootstrap))
    assert not [each for each in found.findings if each.kind == "config"]
    await here.follow(source)
    await here.reaches(LATEST, 0)
    assert [await here.config(each) for each in ("remote.storage.enable", "local.retention.ms")] == ["true", "-2"]


async def test_a_mirror_follows_the_retention_of_an_idle_source(source, start):
    here = await mirror_of(source, start)
    await configure(source.admin, "t", {"retention.bytes": "8000"})

    async def has_followed() -> bool:
        return 0 < await offset_of(here.admin, T0, EARLIEST) == await offset_of(source.admin, T0, EARLIEST) < 40

    await eventually(has_followed, "the start follows")


@FAULTS
async def test_a_capture_waits_for_the_store_and_loads_without_one(source, downloads, tmp_path, fault):
    async def is_refused() -> bool:
        return bool(downloads.refused)

    downloads.stop(fault)
    with closing(Source(source.cluster.bootstrap, OPEN, timeout_s=PATIENCE_S)) as reader:
        saving = asyncio.create_task(
            save(
                reader,
                Selection(topics={"t": None}),
                str(tmp_path / "c"),
                mask=Mask((), b""),
                warn=pytest.fail,
                progress=lambda _: None,
            )
        )
        await eventually(is_refused, "the capture asks for remote records")
        downloads.resume()
        await saving
    async with Cluster(load=tmp_path / "c") as cluster:
        assert [int(each.value) for each in await cluster.records("t")] == list(range(40))
