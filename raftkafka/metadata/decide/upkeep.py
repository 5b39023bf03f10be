"""Decisions about the controller's goals, and the steps towards them (docs/design/replication.md).

Pure. Invariant: replicas leave a broker only through reassignments, which end when every new replica is in
sync. No step therefore removes the last complete copy of a partition (I1).
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from collections.abc import Set as AbstractSet
from dataclasses import replace

from raftkafka.metadata import reassignment
from raftkafka.metadata.commands import Command, ForgetBroker, NameMachine, ReassignPartition, SetUpkeep
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.decide.brokers import NAME_CHARS_MAX
from raftkafka.metadata.image import Image
from raftkafka.metadata.moves import Aim, Move
from raftkafka.metadata.upkeep import Upkeep
from raftkafka.model.api import upkeep as api
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_NODE, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced


def ids(nodes: Iterable[NodeId]) -> tuple[NodeId, ...]:
    """In the form of the fields of `Upkeep`."""
    return tuple(sorted(set(nodes)))


def set_goals(image: Image, goals: Upkeep) -> tuple[Command, ...]:
    return () if goals == image.upkeep else (SetUpkeep(replaces=image.upkeep, upkeep=goals),)


def requested_goals(
    image: Image, request: api.AlterUpkeep, *, voters: AbstractSet[NodeId], absent: AbstractSet[NodeId]
) -> Upkeep:
    """The goals after an operator's request.

    Raises:
        ApiError: the request is invalid, or its goal cannot be reached; see `AlterUpkeepResponse`.
    """
    goals, action, named = image.upkeep, request.action, set(request.node_ids)
    if request.throttled_rate < 0:
        raise ApiError(ErrorCode.INVALID_REQUEST, "The throttle must be a positive number of bytes per second.")
    if action is not api.UpkeepAction.CANCEL and bool(named) == (action is api.UpkeepAction.BALANCE):
        raise ApiError(ErrorCode.INVALID_REQUEST, "A drain or a removal needs brokers, and a balance takes none.")
    known = image.members().keys() | (set() if action is api.UpkeepAction.DRAIN else {*voters, *goals.removing})
    if unknown := named - known:
        raise ApiError(ErrorCode.BROKER_ID_NOT_REGISTERED, f"Broker {min(unknown)} is not registered.")
    draining, removing = set(goals.draining), set(goals.removing)
    if action is api.UpkeepAction.CANCEL:
        if named:
            return replace(goals, draining=ids(draining - named), removing=ids(removing - named))
        # Otherwise automatic balancing would start again at once.
        return balanced(goals, Aim.of(image, absent)) if goals.balancing else goals
    goals = replace(goals, throttled_rate=request.throttled_rate or goals.throttled_rate)
    if action is api.UpkeepAction.BALANCE:
        if (down := Aim.of(image, absent).down) and not goals.balancing:
            raise ApiError(
                ErrorCode.BROKER_NOT_AVAILABLE, f"Broker {min(down)} is down. Start it or remove it before a balance."
            )
        return replace(goals, balancing=True)
    if action is api.UpkeepAction.REMOVE:
        draining, removing = draining - named, removing | named
        if voters <= removing:
            raise ApiError(ErrorCode.INVALID_REQUEST, "No voter would remain. Add another voter first.")
    else:
        draining |= named - removing
    _check_room(image, draining | removing)
    return replace(goals, draining=ids(draining), removing=ids(removing), sharing=ids(set(goals.sharing) - named))


def _check_room(image: Image, leaving: AbstractSet[NodeId]) -> None:
    staying = len(image.members().keys() - leaving - image.controllers_only())
    if not staying:
        raise ApiError(ErrorCode.INVALID_REQUEST, "No broker would remain.")
    for topic in sliced(image.topics.values()):
        factor = max(len(reassignment.target(each)) for each in sliced(topic.partitions))
        if factor > staying:
            raise ApiError(
                ErrorCode.INVALID_REPLICATION_FACTOR,
                f"Topic {topic.name} has {factor} replicas, but only {staying} broker(s) would remain. "
                "Add a broker or lower the replication factor first.",
            )


def balanced(goals: Upkeep, aim: Aim) -> Upkeep:
    """The goals after a balance has ended."""
    return replace(goals, balancing=False, sharing=ids(aim.takers | aim.down.intersection(goals.sharing)))


def automatic_goals(goals: Upkeep, aim: Aim, *, is_settled: bool) -> Upkeep:
    """Start a balance if a broker may lack its share: it is new or back, or another one has given up its replicas."""
    sharing = set(goals.sharing) - aim.leaving
    is_due = is_settled and not aim.down and not aim.takers <= sharing
    return replace(goals, sharing=ids(sharing), balancing=goals.balancing or is_due)


def decide_goals(image: Image, goals: Upkeep) -> Decision:
    return Decision(commands=set_goals(image, goals), respond=lambda _: api.AlterUpkeepResponse())


def decide_moves(image: Image, moves: Iterable[Move], *, throttled_rate: int) -> Decision:
    """Begin the moves whose partitions are as the plan found them. The throttle takes effect first."""
    commands = []
    for move in sliced(moves):
        partition = image.partition(move.key)
        # Without a leader, an unclean election could choose the new, empty replica.
        if partition is not None and partition.leader != NO_NODE and reassignment.target(partition) == move.before:
            commands.append(
                ReassignPartition(
                    topic_id=move.key.topic_id,
                    partition=move.key.partition,
                    partition_epoch=partition.partition_epoch,
                    replicas=move.after,
                )
            )
    goals = image.upkeep
    # A drain or repair may leave any broker short of its share, and so may a balance that a broker misses.
    sharing = ids(image.active().intersection(goals.sharing)) if goals.balancing else ()
    throttled = replace(goals, throttled_rate=goals.throttled_rate or throttled_rate, sharing=sharing)
    return Decision(
        commands=(*set_goals(image, throttled), *commands) if commands else (),
        respond=lambda _: api.AlterUpkeepResponse(),
    )


def decide_withdrawals(image: Image, targets: Mapping[TopicIdPartition, tuple[NodeId, ...]]) -> Decision:
    """Cancel the moves that are still on their way to these replicas."""
    commands = []
    for key, target in sliced(targets.items()):
        partition = image.partition(key)
        # Without a leader, an unfinished copy may be all that is left of the partition.
        if partition is None or partition.leader == NO_NODE:
            continue
        if reassignment.in_progress(partition) and reassignment.target(partition) == target:
            epoch = partition.partition_epoch
            commands.append(
                ReassignPartition(topic_id=key.topic_id, partition=key.partition, partition_epoch=epoch, replicas=None)
            )
    return Decision(commands=tuple(commands), respond=lambda _: api.AlterUpkeepResponse())


def decide_unregister(
    image: Image, node_id: NodeId, *, voters: AbstractSet[NodeId]
) -> Decision[api.UnregisterBrokerResponse]:
    """Remove an empty broker from the image.

    Raises:
        ApiError: see `UnregisterBrokerResponse`.
    """
    broker = image.members().get(node_id)
    if broker is None:
        raise ApiError(ErrorCode.BROKER_ID_NOT_REGISTERED, f"Broker ID {node_id} is not currently registered")
    if held := sum(node_id in each.replicas for _, each in sliced(image.partitions())):
        raise ApiError(
            ErrorCode.INVALID_REQUEST,
            f"Broker {node_id} still holds {held} replica(s). `rk cluster remove {node_id}` moves them first.",
        )
    if node_id in image.upkeep.removing and node_id in voters:
        # Forgetting the broker ends its removal, which would leave the vote behind.
        raise ApiError(ErrorCode.INVALID_REQUEST, f"Broker {node_id} is being removed, and still has its vote.")
    if broker.active and node_id in voters:
        raise ApiError(
            ErrorCode.INVALID_REQUEST,
            f"Broker {node_id} is a running voter. `rk cluster remove {node_id}` takes its vote first.",
        )
    command = ForgetBroker(node_id=node_id, epoch=broker.epoch)

    def respond(after: Image) -> api.UnregisterBrokerResponse:
        if node_id in after.members():
            message = f"Broker {node_id} has changed in the meantime, please try again."
            return api.UnregisterBrokerResponse(error_code=ErrorCode.INVALID_UPDATE_VERSION, error_message=message)
        return api.UnregisterBrokerResponse()

    return Decision(commands=(command,), respond=respond)


def decide_set_machine(image: Image, request: api.SetMachine) -> Decision:
    """Raises ApiError."""
    broker = image.brokers.get(request.broker_id)
    if broker is None or broker.epoch != request.broker_epoch:
        raise ApiError(ErrorCode.STALE_BROKER_EPOCH, "this registration is not the current one")
    if len(request.machine) > NAME_CHARS_MAX:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"broker.machine is longer than {NAME_CHARS_MAX} characters")
    command = NameMachine(node_id=broker.node_id, epoch=broker.epoch, machine=request.machine)
    is_new = broker.named_machine != request.machine
    return Decision(commands=(command,) if is_new else (), respond=lambda _: api.SetMachineResponse())
