"""Why the records of a share group wait or are lost: the part of `rk why group` that only such a group has."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from raftkafka.cli.commands.group.share_losses import lost, oldest
from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.client.admin.group_descriptions import GroupDescription
from raftkafka.client.admin.group_lag import GroupReport, report
from raftkafka.client.admin.open_transactions import OpenTransaction, open_transactions, why_held
from raftkafka.client.admin.redrive_turns import MEMBER_PREFIX
from raftkafka.client.admin.share_accounts import Accounts, accounts_of
from raftkafka.client.admin.unfinished import Unfinished, state_of, unfinished_of
from raftkafka.client.admin.waiting_letters import TOPIC_CONFIG
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.configs import ResourceType
from raftkafka.model.api.offsets import EARLIEST
from raftkafka.model.api.share_state import DescribedSharePartition, UnfinishedRecords
from raftkafka.model.errors import ApiError
from raftkafka.model.escaping import shell_command
from raftkafka.model.listing import some
from raftkafka.model.queues import GROUPS_CONFIG, KEYS_CONFIG, RATE_CONFIG, groups_in
from raftkafka.model.redrives import progress_group
from raftkafka.model.topics import RETRY_PREFIX
from raftkafka.operations.terminal.output import say, sentence

_RANGES_SHOWN: Final = 5
_TOPICS_SHOWN: Final = 5


class Cause(NamedTuple):
    """`name` is for programs, and docs/reference/cli-json.md lists them. `partition` is None if the cause concerns the whole group."""

    name: str
    partition: TopicPartition | None
    text: str


class Findings(NamedTuple):
    causes: list[Cause]
    unfinished: Unfinished
    accounts: Accounts


async def findings_of(admin: Admin, group: GroupDescription, *, patience_s: float) -> Findings:
    """What needs a further right, or a broker that does not respond, is left out with a notice. Raises ApiError."""
    has_workers = any(not each.member_id.startswith(MEMBER_PREFIX) for each in group.members)
    if not has_workers and group.group_id.endswith(progress_group("")):
        text = "It only keeps the progress of rk group redrive. Leave it alone, or letters are sent twice or skipped."
        return Findings([Cause("redrive", None, text)], {}, {})
    (found,) = await report(admin, [group])
    causes = list(_of_group(found))
    configs: dict[str, str | None] = {}
    unfinished: Unfinished = {}
    accounts: Accounts = {}
    try:
        (described,) = (await admin.describe_configs([ConfigResource(ResourceType.GROUP, group.group_id)])).values()
        configs = {each.name: each.value for each in described}
    except ApiError as error:
        say(f"causes in the group's configs are not shown: {sentence(error)}")
    try:
        async with asyncio.timeout(patience_s):
            unfinished, _ = await unfinished_of(admin, found)
            names = {each.member_id: f"{each.member_id} (client {each.client_id})" for each in group.members}
            for place, each in unfinished.items():
                causes += _of_partition(place, each, names, configs)
            accounts = await accounts_of(admin, found, unfinished)
            causes += await _of_waiting(admin, found, unfinished, accounts)
            causes += _of_losses(group.group_id, accounts, configs)
            if configs.get("share.auto.offset.reset") == "latest":
                causes += await _skipped(admin, found)
            if configs.get("share.isolation.level") == "read_committed":
                causes += of_transactions(await open_transactions(admin, unfinished))
    except TimeoutError:
        say("further causes are not shown: the brokers that know them do not answer")
    except ApiError as error:
        say(f"further causes are not shown: {sentence(error)}")
    return Findings(causes, unfinished, accounts)


def _of_group(found: GroupReport) -> Iterator[Cause]:
    members, lag = found.group.members, sum([each.lag or 0 for each in found.partitions])
    if not members:
        yield Cause("no_members", None, f"It has no members, so nothing is delivered. Unfinished records: {lag}.")
    else:
        subscribed = {name for each in members for name in each.topics}
        known = {each.partition.topic for each in found.partitions}
        for name in sorted(subscribed - known):
            if name.startswith(RETRY_PREFIX):
                continue  # the first retry creates it
            yield Cause("no_topic", None, f"Members subscribe to the topic {name}, which does not exist.")
        for name in sorted({each.partition.topic for each in found.partitions if each.lag} - subscribed):
            yield Cause("no_members", None, f"No member subscribes to {name}, which has unfinished records.")
    yield from [no_leader(each.partition) for each in found.partitions if each.log_end_offset is None]


def no_leader(place: TopicPartition) -> Cause:
    return Cause("no_leader", place, f"It has no leader that answers: see {shell_command('rk why partition', place)}.")


def _of_partition(
    place: TopicPartition, found: DescribedSharePartition, names: Mapping[str, str], configs: Mapping[str, str | None]
) -> Iterator[Cause]:
    alike: dict[tuple[str, str], list[UnfinishedRecords]] = {}
    for each in found.unfinished:
        alike.setdefault((state_of(each), each.member_id), []).append(each)
    for (state, member_id), ranges in sorted(alike.items()):
        offsets, due_ms = _offsets(ranges), min([each.due_in_ms for each in ranges])
        deliveries = f"Deliveries so far: {_between([each.delivery_count for each in ranges])}."
        if state == "acquired":
            lock = f"The first lock ends in {_seconds(due_ms)}"
            if lock_ms := configs.get("share.record.lock.duration.ms"):
                lock += f", and was taken or renewed {_seconds(int(lock_ms) - due_ms)} ago"
            holder = names.get(member_id, f"{member_id} (no longer a member)")
            yield Cause("held", place, f"{holder} holds {offsets}. {lock}. {deliveries}")
        elif state == "backoff":
            text = f"A back-off delays {offsets}. The first is delivered again in {_seconds(due_ms)}. {deliveries}"
            yield Cause("backoff", place, text)
        elif state == "archiving":
            why = "are being written" if found.obstacle is None else f"cannot be written: {found.obstacle}"
            yield Cause("dead_letters", place, f"The dead letters of {offsets} {why}.")
    if found.is_full:
        count = sum([each.last_offset - each.first_offset + 1 for each in found.unfinished])
        text = f"No new record is delivered, because {count} are unfinished (share.partition.max.record.locks)."
        yield Cause("lock_limit", place, text)


async def _of_waiting(admin: Admin, found: GroupReport, unfinished: Unfinished, accounts: Accounts) -> list[Cause]:
    """Records that the next fetch would get, unless their topic's keys or rate hold them back."""
    ready = {place: each for place, each in accounts.items() if place in unfinished and _offers(unfinished[place])}
    if (text := oldest(ready)) is None:
        return []
    topics = sorted({each.topic for each in ready})
    keys, rates = [await admin.describe_topic_config(each, topics) for each in (KEYS_CONFIG, RATE_CONFIG)]
    rules = ""
    if keyed := [each for each in topics if keys.get(each) == "true"]:
        rules += f" In {some(keyed, _TOPICS_SHOWN)}, a serial record waits for the earlier ones with its key."
    if rated := [f"{each} ({rates[each]})" for each in topics if rates.get(each)]:
        rules += f" {RATE_CONFIG} limits the deliveries of {some(rated, _TOPICS_SHOWN)}."
    if {name for each in found.group.members for name in each.topics} >= set(topics):
        rules += " Any other records" if rules else " Records"
        rules += " are ready for any free member. If they keep waiting, the members are busy or stuck."
    return [Cause("waiting", None, text + rules)]


def _offers(found: DescribedSharePartition) -> bool:
    has_new = not found.is_full and found.next_offset < found.end_offset
    return has_new or any(state_of(each) == "available" for each in found.unfinished)


def _of_losses(group_id: str, accounts: Accounts, configs: Mapping[str, str | None]) -> Iterator[Cause]:
    if (text := lost(accounts, "given_up")) is not None:
        text += " They were rejected, or reached the delivery limit. The leaders' logs name their offsets."
        if not configs.get(TOPIC_CONFIG):
            text += f" To keep such records, set the group's {TOPIC_CONFIG}."
        yield Cause("given_up", None, text)
    if (text := lost(accounts, "expired")) is not None:
        text += (
            " Unless you have deleted them on purpose, their producers must send them again. Keep the workers of "
            f"{group_id} running, or raise the topic's retention.ms and retention.bytes."
        )
        yield Cause("expired", None, text)


async def _skipped(admin: Admin, found: GroupReport) -> list[Cause]:
    """The group does not remember its first start offset, so skipped records cannot be told from finished ones.

    In a topic that names the group, it starts at the earliest record whatever its config says.
    """
    named = await admin.describe_topic_config(GROUPS_CONFIG, {each.partition.topic for each in found.partitions})
    kept = {topic for topic, groups in named.items() if found.group.group_id in groups_in(groups or "")}
    led = [each for each in found.partitions if each.log_end_offset and each.partition.topic not in kept]
    firsts = await admin.list_offsets({each.partition: EARLIEST for each in led})
    below = {
        each.partition: (each.log_end_offset if each.current_offset is None else each.current_offset) or 0
        for each in led
    }
    older = {place: offset - firsts[place].offset for place, offset in below.items() if offset > firsts[place].offset}
    if not older:
        return []
    topics = sorted({each.topic for each in older})
    reset = shell_command("rk group reset-offsets", found.group.group_id, topic=topics, to_earliest=True, execute=True)
    text = (
        "With share.auto.offset.reset=latest, the group skips what was written before its first fetch. "
        f"Offsets that are either skipped or finished: {sum(older.values())}. To deliver them all, stop the members "
        f"and run: {reset}"
    )
    return [Cause("latest", None, text)]


def of_transactions(found: Sequence[OpenTransaction]) -> list[Cause]:
    firsts = {each.topic_partition: each for each in reversed(found)}
    return [Cause("transaction", place, " ".join(why_held(firsts[place]))) for place in sorted(firsts)]


def _offsets(ranges: Sequence[UnfinishedRecords]) -> str:
    count = sum([each.last_offset - each.first_offset + 1 for each in ranges])
    shown = ", ".join(_between([each.first_offset, each.last_offset]) for each in ranges[:_RANGES_SHOWN])
    if len(ranges) > _RANGES_SHOWN:
        return f"{count} offsets ({shown}, ...)"
    return f"offset {shown}" if count == 1 else f"offsets {shown}"


def _between(numbers: Sequence[int]) -> str:
    return str(numbers[0]) if min(numbers) == max(numbers) else f"{min(numbers)} to {max(numbers)}"


def _seconds(time_ms: int) -> str:
    return f"{max(0, time_ms) / 1000:.1f} s"
