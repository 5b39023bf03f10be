"""Steps that commit, read and delete the offsets of groups."""

from __future__ import annotations

from typing import Any, Final

from tests.conformance.histories.client import Answer, Client, about, by_topic, error
from tests.conformance.histories.dice import Dice
from tests.conformance.histories.step import ABSENT, PairStep, Step, step
from tests.conformance.histories.steps.membership import MemberStep, store_a_record
from tests.conformance.histories.steps.transactions import ProducerStep, transaction_at_rest, write_error

_METADATA: Final = {"empty": "", "null": None, "short": "note", "accented": "é" * 3_000, "too long": "x" * 4_097}


def _errors(client: Client, rows: list[Any]) -> Answer:
    return {
        f"{client.topic_of(row.name, getattr(row, 'topic_id', None))}/{each.partition_index} error": error(
            each.error_code
        )
        for row in rows
        for each in row.partitions
    }


@step
class CommitStep(MemberStep):
    places: list[str]
    offset: int = 1
    metadata: str = "empty"
    leader_epoch: int = -1

    @classmethod
    def draw_commit(cls, dice: Dice) -> dict[str, Any]:
        outsider = {"member": None, "instance": None} if dice.chance(0.4) else {}
        return (
            cls.draw_member(dice, dice.any_member(0.5))
            | outsider
            | {
                "places": dice.places(),
                "offset": dice.odd(0.05, dice.randrange(100), -1, -2, -7),
                "metadata": dice.odd(0.2, "empty", *_METADATA),
                "leader_epoch": dice.choice((-1, 0, 3)),
            }
        )

    async def until_group_shows(self, client: Client) -> None:
        """A refused commit can create a group without a record. Kafka shows it after the next record of any group."""
        if self.metadata == "too long":
            await store_a_record(client)

    def rows(self, client: Client) -> dict[str, dict[str, Any]]:
        committed = {
            "committed_offset": self.offset,
            "committed_leader_epoch": self.leader_epoch,
            "committed_metadata": _METADATA[self.metadata],
        }
        return {
            topic: {
                "name": client.name(topic),
                "partitions": [{"partition_index": each, **committed} for each in indexes],
            }
            for topic, indexes in by_topic(self.places).items()
        }


@step
class OffsetCommit(CommitStep):
    weight = 2
    id_age: int = 0

    @classmethod
    def draw(cls, dice: Dice) -> dict[str, Any]:
        return cls.draw_commit(dice) | {"id_age": dice.age()}

    async def play(self, client: Client) -> Answer:
        values = self.membership(client)
        values["generation_id_or_member_epoch"] = values.pop("generation_id")
        rows = [row | {"topic_id": client.topic_id(topic, self.id_age)} for topic, row in self.rows(client).items()]
        answer = _errors(client, (await self.ask(client, topics=rows, retention_time_ms=-1, **values)).topics)
        await self.until_group_shows(client)
        return answer


@step
class TxnOffsetCommit(ProducerStep, CommitStep):
    area = "transactions"

    @classmethod
    def draw(cls, dice: Dice) -> dict[str, Any]:
        return cls.draw_commit(dice) | cls.draw_producer(dice)

    async def play(self, client: Client) -> Answer:
        rows = list(self.rows(client).values())
        found = await self.ask(client, topics=rows, **self.identity(client), **self.membership(client))
        await self.until_group_shows(client)
        return {
            f"{client.symbol(row.name)}/{each.partition_index} error": write_error(
                client, each.error_code, knows_abortable=self.version >= 4
            )
            for row in found.topics
            for each in row.partitions
        } | await transaction_at_rest(client, self.producer)


@step
class OffsetFetch(PairStep):
    area = "groups"
    group: str = "g"
    places: list[str] | None = None
    """None asks for all offsets of the group."""
    stable: bool = False
    member: str | None = None
    """From version 9 on, the request has this member's id and epoch."""
    is_behind: bool = False
    generation_shift: int = 0

    @classmethod
    def draw(cls, dice: Dice) -> dict[str, Any]:
        drawn = {"group": dice.group(), "places": dice.choice((None, dice.places())), "stable": dice.chance(0.5)}
        if dice.has_consumers and dice.chance(0.3):
            drawn |= {"member": dice.any_member(0.8), "generation_shift": dice.odd(0.2, 0, 1, -9)}
        return drawn | cls.draw_pair(dice)

    async def play(self, client: Client) -> Answer:
        named = by_topic(self.places or ["t/0"])
        rows = [{"name": client.name(topic), "partition_indexes": each} for topic, each in named.items()]
        with_ids = [row | {"topic_id": client.topic_id(topic)} for topic, row in zip(named, rows, strict=True)]
        if self.places is None and self.version >= 2:
            rows = with_ids = None
        name = client.name(self.group)
        group = {"group_id": name, "member_id": None, "member_epoch": -1, "topics": with_ids}
        if self.member is not None:
            member = client.groups[self.group].members[self.member]
            epoch = member.previous if self.is_behind else member.generation
            group |= {"member_id": member.ids[-1], "member_epoch": epoch + self.generation_shift}
        groups = self.paired(group, group | {"group_id": client.name(ABSENT)})
        found = await self.ask(client, group_id=name, topics=rows, groups=groups, require_stable=self.stable)
        found, answer = self.parted(client, found.groups, "group_id") if self.version >= 8 else (found, {})
        answer["error"] = error(found.error_code)
        for row in found.topics:
            for each in row.partitions:
                seen = {
                    "error": error(each.error_code),
                    "offset": each.committed_offset,
                    "leader_epoch": each.committed_leader_epoch,
                    "metadata": next((key for key, text in _METADATA.items() if text == each.metadata), each.metadata),
                }
                answer |= about(
                    f"{client.topic_of(row.name, getattr(row, 'topic_id', None))}/{each.partition_index}", seen
                )
        return answer


@step
class OffsetDelete(Step):
    area = "groups"
    weight = 0.4
    group: str = "g"
    places: list[str]

    @classmethod
    def draw(cls, dice: Dice) -> dict[str, Any]:
        return {"group": dice.group(), "places": dice.places()}

    async def play(self, client: Client) -> Answer:
        rows = [
            {"name": client.name(topic), "partitions": [{"partition_index": each} for each in indexes]}
            for topic, indexes in by_topic(self.places).items()
        ]
        found = await self.ask(client, group_id=client.name(self.group), topics=rows)
        return {"error": error(found.error_code)} | _errors(client, found.topics)
