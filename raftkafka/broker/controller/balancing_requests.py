"""The controller's answers to AlterUpkeep and DescribeUpkeep: the plan for a goal, and the progress."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from dataclasses import replace

from raftkafka.broker.controller.disk_watch import DiskWatch, require_reports
from raftkafka.broker.controller.move_queue import COPIES_PER_BROKER_MAX
from raftkafka.broker.controller.replica_mover import Mover
from raftkafka.broker.controller.service import Submit
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.turns import in_slices
from raftkafka.metadata import moves, reassignment
from raftkafka.metadata.decide import Decision, upkeep
from raftkafka.metadata.disks import obstacles
from raftkafka.metadata.disks.forecast import PLAN_AHEAD_S, Forecast
from raftkafka.metadata.disks.readings import Reading
from raftkafka.metadata.image import Image
from raftkafka.metadata.moves import Aim, Move, Sizes
from raftkafka.metadata.upkeep import Upkeep
from raftkafka.model.api import upkeep as api
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.settings.values import ControllerSettings


class UpkeepRequests:
    def __init__(self, *, settings: ControllerSettings, store: MetadataStore, disks: DiskWatch, mover: Mover) -> None:
        self._settings = settings
        self._store = store
        self._disks = disks
        self.mover = mover

    async def alter(self, request: api.AlterUpkeep, submit: Submit) -> api.AlterUpkeepResponse:
        """Plan first, so that the response shows the whole way. `submit` checks the caller's rights again.

        Raises:
            ApiError: see `AlterUpkeepResponse` and `ControllerQueue.submit`.
        """
        image, mover = self._store.image, self.mover

        def goals_at(image: Image) -> Upkeep:
            return upkeep.requested_goals(image, request, voters=mover.voters(), absent=mover.absent)

        def decide(image: Image) -> Decision:
            return upkeep.decide_goals(image, goals_at(image))

        wanted = replace(image, upkeep=await in_slices(goals_at, image))
        answer = api.AlterUpkeepResponse()
        if request.action is not api.UpkeepAction.CANCEL:
            aim = Aim.of(wanted, mover.absent)
            reading = await self._disks.measure(is_patient=True)
            if aim.balance and not aim.leaving:
                require_reports(reading, aim.takers)
            rate = wanted.upkeep.throttled_rate or self._settings.balance_throttled_rate
            answer = await in_slices(_planned, wanted, aim, reading, mover.voters(), rate)
        if request.validate_only:
            return answer
        mover.has_balanced &= request.action is not api.UpkeepAction.BALANCE
        await submit(decide)
        mover.guard.lift_bars()
        return answer

    async def describe(self) -> api.DescribeUpkeepResponse:
        return await in_slices(self._progress, self._store.image)

    def _progress(self, image: Image) -> api.DescribeUpkeepResponse:
        mover, goals = self.mover, image.upkeep
        aim, queued, sizes = Aim.of(image, mover.absent), mover.queue.moves, mover.guard.sizes or mover.queue.sizes
        found = moves.survey(image, aim, sizes)

        def listed(nodes: Iterable[NodeId]) -> tuple[api.LeavingBroker, ...]:
            return tuple([api.LeavingBroker(node_id=each, replicas=found.held[each]) for each in sorted(nodes)])

        down = f"broker {min(aim.down)}, which is down" if goals.balancing and aim.down else None
        failed = mover.failure and f"another attempt: {mover.failure}"
        stuck = mover.guard.notice.obstacle if found.moving else None
        blocked = mover.queue.notice.obstacle if aim.balance or found.replaceable else None
        reasons = [str(each) for each in (failed or down or found.obstacle, stuck, blocked) if each]
        return api.DescribeUpkeepResponse(
            error_message=None if goals.balancing else mover.queue.unevenness,
            automatic=self._settings.auto_balance_enable,
            balancing=goals.balancing,
            balanced=mover.has_balanced and not goals.balancing,
            draining=listed(goals.draining),
            removing=listed(goals.removing),
            absent=listed(aim.leaving - goals.leaving),
            moving=found.moving,
            queued=max(len(queued), found.replaceable),
            bytes_left=found.copying_bytes + _bytes_of(queued, sizes),
            throttled_rate=goals.throttled_rate,
            waiting_for="; and for ".join(reasons) or None,
            machines=tuple(
                [api.BrokerMachine(node_id=at, machine=each.machine) for at, each in image.members().items()]
            ),
        )


def _planned(
    image: Image, aim: Aim, reading: Reading, voters: AbstractSet[NodeId], rate: int
) -> api.AlterUpkeepResponse:
    forecast, sizes = Forecast(image, reading, ahead_s=PLAN_AHEAD_S), reading.sizes
    planned = moves.plan(image, aim, sizes, forecast.space())
    before = _loads(image, sizes, {})
    after = _loads(image, sizes, {each.key: each.after for each in sliced(planned)})
    return api.AlterUpkeepResponse(
        brokers=tuple(
            [
                api.PlannedBroker(
                    node_id=node_id,
                    rack=broker.rack,
                    machine=broker.machine,
                    is_voter=node_id in voters,
                    before=before[node_id],
                    after=after[node_id],
                )
                for node_id, broker in image.members().items()
            ]
        ),
        moves=tuple(
            [
                api.PlannedMove(
                    topic=image.topics[each.key.topic_id].name,
                    partition=each.key.partition,
                    before=each.before,
                    after=each.after,
                    size_bytes=sizes.get(each.key, 0),
                )
                for each in sliced(planned[: api.MOVES_LISTED_MAX])
            ]
        ),
        move_count=len(planned),
        copy_count=sum(len(each.added) for each in sliced(planned)),
        copy_bytes=_bytes_of(planned, sizes),
        throttled_rate=rate,
        error_message=_warning(forecast, aim, planned, rate),
    )


def _warning(forecast: Forecast, aim: Aim, planned: Sequence[Move], rate: int) -> str | None:
    image, reading = forecast.image, forecast.reading
    at_once = [(each.key, each.node_id) for each in sliced(forecast.copies)]
    receiving = Counter(node_id for _, node_id in sliced(at_once))
    for move in sliced(planned):
        receiving.update(move.added)
        at_once += [(move.key, each) for each in move.added if receiving[each] <= COPIES_PER_BROKER_MAX]
    found = obstacles.left_behind(image, aim, reading, planned), obstacles.low_throttle(image, reading, at_once, rate)
    sentences = [f"The controller will wait for {each}." for each in found if each]
    if aim.balance and (uneven := obstacles.unevenness(forecast, aim, planned)):
        sentences.append(uneven)
    return " ".join(sentences) or None


def _bytes_of(planned: Sequence[Move], sizes: Sizes) -> int:
    return sum(len(each.added) * sizes.get(each.key, 0) for each in sliced(planned))


def _loads(
    image: Image, sizes: Sizes, changed: Mapping[TopicIdPartition, tuple[NodeId, ...]]
) -> dict[NodeId, api.BrokerLoad]:
    counts: Counter[NodeId] = Counter()
    leads: Counter[NodeId] = Counter()
    held: Counter[NodeId] = Counter()
    for key, partition in sliced(image.partitions()):
        replicas = changed.get(key) or reassignment.target(partition)
        leads[replicas[0]] += 1
        for node_id in replicas:
            counts[node_id] += 1
            held[node_id] += sizes.get(key, 0)
    return {
        each: api.BrokerLoad(replicas=counts[each], leaders=leads[each], size_bytes=held[each])
        for each in image.brokers
    }
