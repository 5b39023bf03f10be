"""Orders of events in a delivery that few seeds of the scenario `schedules` reach. Its checks judge them."""

from __future__ import annotations

import asyncio
from random import Random

from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.client import ConfigResource, Producer, TopicPartition
from raftkafka.coordinators.schedules import delivery, receiving, replay
from raftkafka.coordinators.schedules.clocks import Clocks
from raftkafka.coordinators.schedules.sending import Sender
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.errors import ApiError, ErrorCode
from tests.simulation.schedules.clients import until_written
from tests.simulation.schedules.history import Cancellation
from tests.simulation.schedules.site import SCHEDULE, TARGET
from tests.simulation.schedules.stories import Story, scenario_of
from tests.simulation.weeks.calendar import HOUR_MS


def violations_of(tell, *, nodes=1):
    return scenario_of(type("Told", (Story,), {"tell": tell}), nodes=nodes).simulate(1).violations


def test_a_leader_that_reads_its_log_again_does_not_take_an_old_batch_for_the_current_one(monkeypatch):
    monkeypatch.setattr(replay, "READ_BYTES", 1)
    send, now = Sender.send, Clocks.now

    async def tell(story):
        world, node = story.world, story.world.nodes[1]
        await story.create_topics()
        first = await until_written(story.writer, 0)
        assert await world.until(lambda: first.appends, timeout_s=5)
        (replica,) = node.node.parts.schedules._by_partition.values()
        has_restarted = asyncio.Event()

        async def fail_once(sender, *given, since=-1, **named):
            if since < 0:
                return await send(sender, *given, **named)
            monkeypatch.setattr(Sender, "send", send)
            monkeypatch.setattr(Clocks, "now", answer_during_a_replay)
            raise ApiError(ErrorCode.BROKER_NOT_AVAILABLE)

        async def answer_during_a_replay(clocks):
            monkeypatch.setattr(Clocks, "now", now)
            current = replica.replay.schedule.taken
            world.task_failures.plant(node, TaskKind.SCHEDULE_REPLAY)
            replica.replay.news(urgent=False)
            while replica.replay.schedule.taken in (current, None):
                await asyncio.sleep(0.0001)
            has_restarted.set()
            return await now(clocks)

        monkeypatch.setattr(Sender, "send", fail_once)
        await until_written(story.writer, 0)
        assert await world.until(has_restarted.is_set, timeout_s=5)

    assert violations_of(tell) == []


def test_the_search_ends_in_a_target_that_grows_during_every_read(monkeypatch):
    read_cold, reads = receiving.read_cold, []

    async def read_slowly(*given, **named):
        reads.append(await read_cold(*given, **named))
        await asyncio.sleep(0.1)
        return reads[-1]

    async def tell(story):
        world = story.world
        await story.create_topics()
        world.nodes[1].disk.sync_s = (0.03, 0.03)  # The target grows between its check and the batch.
        async with Producer(world.bootstrap, random=Random(1), clock=world.client_clock, busy_poll_us=0) as producer:
            sent = await until_written(story.writer, 300)
            for _ in range(200):
                producer.send(TARGET, b"of a client")
                await asyncio.sleep(0.01)
            assert reads
            assert sent.appends

    monkeypatch.setattr(receiving, "read_cold", read_slowly)
    assert violations_of(tell) == []


def test_a_new_leader_cancels_a_record_above_its_first_high_watermark():
    async def tell(story):
        world, site = story.world, story.site
        await story.create_topics(schedule_on=(1, 2, 3), target_on=(2,))
        await asyncio.sleep(1)
        sent = await until_written(story.writer, HOUR_MS)
        world.kill(1)
        world.network.extra_delay_s |= {("node2", "node3"): 0.1, ("node3", "node2"): 0.1}
        while not (leaders := [each for each in site.replicas(SCHEDULE) if each.is_leader]) or (
            site.topic(SCHEDULE).partitions[0].leader != leaders[0].node_id
        ):
            await asyncio.sleep(0.005)
        assert leaders[0].high_watermark <= sent.offset
        await story.writer.cancel(sent)
        assert sent.cancellation is Cancellation.CONFIRMED
        site.calendar.advance(2 * HOUR_MS)

    assert violations_of(tell, nodes=3) == []


def test_deleted_records_leave_the_memory_of_the_leader():
    async def tell(story):
        world, writer = story.world, story.writer
        await story.create_topics()
        first, soon = writer.record(0), writer.record(30_000, size=1_000)
        assert await writer.write([first, soon])
        await until_written(writer, HOUR_MS)
        await asyncio.sleep(1)
        (leader,) = world.nodes[1].node.parts.schedules.deliveries()
        assert leader._contents.places
        await story.site.administer(lambda admin: admin.delete_records({TopicPartition(SCHEDULE, 0): soon.offset + 1}))
        soon.cancellation = Cancellation.CONFIRMED
        assert await world.until(lambda: not leader._contents.places, timeout_s=5)
        story.site.calendar.advance(2 * HOUR_MS)

    assert violations_of(tell) == []


def test_a_taken_batch_that_the_target_no_longer_accepts_waits_and_is_reported(monkeypatch):
    send = Sender.send

    async def tell(story):
        world, site = story.world, story.site
        is_limited = asyncio.Event()

        async def limit(size):
            rows = [AlterableConfig(name="max.message.bytes", value=str(size))]
            await site.administer(lambda admin: admin.alter_configs({ConfigResource(ResourceType.TOPIC, TARGET): rows}))

        async def send_late(sender, *given, **named):
            if "since" in named:
                await is_limited.wait()
            return await send(sender, *given, **named)

        await story.create_topics()
        monkeypatch.setattr(Sender, "send", send_late)
        sent = await until_written(story.writer, 0, size=2_000)
        await asyncio.sleep(1)
        await limit(1_000)
        await asyncio.sleep(1)
        is_limited.set()
        await asyncio.sleep(1)
        (described,) = (await site.administer(lambda it: it.describe_schedule([TopicPartition(SCHEDULE, 0)]))).values()
        assert (described.waiting, sent.appends) == (1, [])
        assert "mails-0 refuses the delivery" in described.obstacle
        await limit(9_000)
        assert await world.until(lambda: sent.appends, timeout_s=5)

    assert violations_of(tell) == []


def test_due_records_do_not_wait_for_a_replay_that_is_behind_the_writers(monkeypatch):
    monkeypatch.setattr(replay, "READ_BYTES", 1)
    monkeypatch.setattr(delivery, "BATCH_RECORDS_MAX", 1)
    read_committed, is_slow = replay.read_committed, asyncio.Event()

    async def read_slowly(*given, **named):
        await asyncio.sleep(0.1 if is_slow.is_set() else 0)
        return await read_committed(*given, **named)

    async def tell(story):
        world, writer = story.world, story.writer
        await story.create_topics()
        *due, cancelled = [await until_written(writer, HOUR_MS) for _ in range(6)]
        await asyncio.sleep(1)
        is_slow.set()
        for _ in range(100):
            await until_written(writer, 3 * HOUR_MS)
        await writer.cancel(cancelled)
        assert cancelled.cancellation is Cancellation.CONFIRMED
        story.site.calendar.advance(2 * HOUR_MS)
        assert await world.until(lambda: all(each.appends for each in due), timeout_s=5)
        (leader,) = world.nodes[1].node.parts.schedules.deliveries()
        assert leader.replay.schedule.position < 100
        is_slow.clear()
        story.site.calendar.advance(2 * HOUR_MS)
        assert await world.until(
            lambda: all(each.appends for each in story.site.history.sent.values() if each is not cancelled),
            timeout_s=30,
        )

    monkeypatch.setattr(replay, "read_committed", read_slowly)
    assert violations_of(tell) == []
