"""Formats the history of a group as text. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any, Final

from raftkafka.cli.commands.group.report import account_documents, places, progress_of, record_documents
from raftkafka.cli.commands.group.share_causes import Findings
from raftkafka.client.admin.group_descriptions import CLASSIC, SHARE, GroupDescription, MemberDescription
from raftkafka.client.admin.group_holdups import Cause, Holdup, holdups
from raftkafka.client.admin.partition_history import at, document, sentences
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.consumer_groups import STATIC_LEAVE_EPOCH
from raftkafka.model.api.groups import GroupEvent
from raftkafka.model.api.history import DescribePartitionHistoryResponse
from raftkafka.operations.terminal.output import printable

_CAUSES: Final[dict[Cause, str]] = {
    "revoking": "it was told to, and has not confirmed",
    "unreported": "it has not yet confirmed its previous assignment",
    "away": "it has left, and its instance has not returned",
    "untold": "it has not sent a heartbeat since the change",
}


def group_sentences(
    group: GroupDescription, place: str, coordinator: DescribePartitionHistoryResponse, shared: Findings | None = None
) -> Iterator[str]:
    """Describe the current state, then its history, oldest first. `place` is the group's offsets partition."""
    counter = "generation" if group.group_type == CLASSIC else "epoch"
    now = f"{printable(group.group_id)} is {group.state} in {counter} {group.generation_id}"
    began = _began(group)
    yield f"{now}." if began is None else f"{now} since {at(began.time_ms)}: {printable(began.reason)}."
    if group.group_type == SHARE:
        yield "It is a share group."
    elif group.assignment_epoch is not None:
        targets = f"the assignor {group.assignor} made the targets in epoch {group.assignment_epoch}"
        yield f"It uses the consumer protocol: {targets}." if group.members else "It uses the consumer protocol."
    for _, partition, text in shared.causes if shared else ():
        yield printable(text if partition is None else f"{partition}: {text}")
    yield from map(_holdup, holdups(group))
    yield f"Members: {len(group.members)}."
    for each in sorted(group.members, key=lambda member: member.member_id):
        software = f" ({printable(each.software)})" if each.software else ""
        yield f"{printable(each.member_id)}{software} at {each.host} has {_share(each.partitions)}{_progress(each, group)}."
    yield f"Its coordinator is broker {group.coordinator}: {next(sentences(place, coordinator))}"
    for event in group.history:
        turn = f"{event.group_state}, {counter} {event.generation_id}, members {event.members}"
        yield f"{at(event.time_ms)}  {printable(event.reason)}: {turn}"


def group_document(
    group: GroupDescription, place: str, coordinator: DescribePartitionHistoryResponse, shared: Findings | None = None
) -> dict[str, Any]:
    return {
        "group": group.group_id,
        "state": group.state,
        "type": group.group_type,
        "generation": group.generation_id,
        "assignment_epoch": group.assignment_epoch,
        "holdups": [
            {
                "member_id": each.holder.member_id,
                "partitions": places(each.partitions),
                "cause": each.cause,
                "waiting_member_id": None if each.waiting is None else each.waiting.member_id,
                "removal_time": each.holder.removal_time_ms,
            }
            for each in holdups(group)
        ],
        "members": [
            {"member_id": each.member_id, "host": each.host, "software": each.software, **progress_of(each)}
            for each in group.members
        ],
        "events": [
            {
                "time": each.time_ms,
                "state": each.group_state,
                "generation": each.generation_id,
                "members": each.members,
                "reason": each.reason,
            }
            for each in group.history
        ],
        "coordinator": {"broker": group.coordinator, "partition": place, **document(coordinator)},
        **({} if shared is None else _findings_document(group, shared)),
    }


def _findings_document(group: GroupDescription, shared: Findings) -> dict[str, Any]:
    causes = [
        {"cause": name, "topic": place and place.topic, "partition": place and place.partition, "text": text}
        for name, place, text in shared.causes
    ]
    shares = {"records": record_documents(shared.unfinished), "accounts": account_documents(shared.accounts)}
    return {"causes": causes, **(shares if group.group_type == SHARE else {})}


def _began(group: GroupDescription) -> GroupEvent | None:
    """The event that caused the current state. Later events did not change it."""
    found: GroupEvent | None = None
    for event in reversed(group.history):
        if (event.group_state, event.generation_id) != (group.state, group.generation_id):
            break
        found = event
    return found


def _holdup(holdup: Holdup) -> str:
    holder = holdup.holder
    text = f"{_name(holder)} has not released {_share(holdup.partitions)}: {_CAUSES[holdup.cause]}."
    if holdup.waiting is not None:
        text += f" {_name(holdup.waiting)} waits."
    if holder.removal_time_ms is None:
        return text
    return f"{text} Without a release, {printable(holder.member_id)} is removed at {at(holder.removal_time_ms)}."


def _name(member: MemberDescription) -> str:
    """Clients of the consumer protocol choose random member ids, which say nothing to an operator."""
    instance = f", instance {member.group_instance_id}" if member.group_instance_id else ""
    return printable(f"{member.member_id} (client {member.client_id}{instance})")


def _progress(member: MemberDescription, group: GroupDescription) -> str:
    if member.epoch is None:
        return ""
    notes = [f"epoch {member.epoch}"]
    if member.epoch == STATIC_LEAVE_EPOCH:
        notes = ["it has left, and its partitions are not read until its instance returns or its session ends"]
    elif member.epoch != group.assignment_epoch:
        notes = [f"it is still in epoch {member.epoch}"]
    if member.target != member.partitions:
        notes.append(f"its target is {_share(member.target)}")
    if member.protocol == CLASSIC:
        notes.append("it uses the classic protocol")
    return "".join(f"; {each}" for each in notes)


def _share(partitions: Iterable[TopicPartition]) -> str:
    return ", ".join(f"{each.topic}-{each.partition}" for each in sorted(partitions)) or "no partitions"
