"""Steps that create, grow, trim, describe and delete topics."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.errors import ErrorCode
from tests.conformance.histories.client import Answer, Client, about, by_topic, error
from tests.conformance.histories.dice import TOPICS, Dice
from tests.conformance.histories.step import ABSENT, PairStep, Step, step
from tests.conformance.histories.verdicts import operations
from tests.support.protocol.kafka_connections import settled

TIMEOUT_MS: Final = 30_000
_CONFIGS: Final = (
    "cleanup.policy=compact",
    "message.timestamp.type=LogAppendTime",
    "compression.type=gzip",
    "compression.type=uncompressed",
)


async def _described(client: Client, topic: str) -> Any:
    names = [{"name": client.name(topic)}]
    return (await client.ask("Metadata", 12, topics=names, allow_auto_topic_creation=False)).topics[0]


async def _lookup_errors(client: Client, topic: str, partitions: int) -> set[int]:
    rows = [{"partition_index": index, "current_leader_epoch": -1, "timestamp": -1} for index in range(partitions)]
    found = await client.ask("ListOffsets", 5, replica_id=-1, topics=[{"name": client.name(topic), "partitions": rows}])
    return {each.error_code for each in found.topics[0].partitions}


async def until_served(client: Client, topic: str, partitions: int) -> None:
    """Kafka responds when the controller has decided. The broker opens the logs later."""
    await settled("new logs", lambda: _lookup_errors(client, topic, partitions), lambda codes: codes == {0})
    found = await settled(
        "metadata", lambda: _described(client, topic), lambda each: len(each.partitions) == partitions
    )
    client.partition_counts[found.topic_id] = partitions
    if found.topic_id not in client.topic_ids.setdefault(topic, []):
        client.topic_ids[topic].append(found.topic_id)
        client.learn(found.topic_id, topic)


async def _until_gone(client: Client, topic: str) -> None:
    """The broker closes the logs, and then the groups forget their offsets."""

    async def has_offsets(group: str) -> bool:
        rows = [{"name": client.name(topic), "partition_indexes": [0, 1, 2]}]
        found = await client.ask("OffsetFetch", 7, group_id=client.name(group), topics=rows, require_stable=True)
        return any(
            each.committed_offset != -1 or each.metadata or each.error_code
            for row in found.topics
            for each in row.partitions
        )

    async def has_directories() -> bool:
        found = await client.ask("DescribeLogDirs", 4, topics=[{"topic": client.name(topic), "partitions": [0, 1, 2]}])
        return any(row.partitions for each in found.results for row in each.topics)

    client.partition_counts.pop(client.topic_id(topic), None)
    await settled(
        "the deletion of logs",
        lambda: _lookup_errors(client, topic, 3),
        {ErrorCode.UNKNOWN_TOPIC_OR_PARTITION}.issuperset,
    )
    if client.broker.has_rights:  # only these histories list the directories
        await settled("the removal of directories", has_directories, lambda found: not found)
    for group in client.groups:
        await settled("the deletion of offsets", lambda group=group: has_offsets(group), lambda found: not found)


@step
class CreateTopics(PairStep):
    area = "topics"
    topic: str = "t"
    partitions: int = 2
    config: str | None = None

    @classmethod
    def draw(cls, dice: Dice) -> dict[str, Any]:
        drawn = {"topic": dice.topic(), "partitions": dice.odd(0.1, 2, 1), "config": dice.odd(0.2, None, *_CONFIGS)}
        return drawn | cls.draw_pair(dice)

    async def play(self, client: Client) -> Answer:
        configs = [dict(zip(("name", "value"), self.config.split("="), strict=True))] if self.config else []
        new = {"name": client.name(self.topic), "num_partitions": self.partitions, "replication_factor": 1}
        row = {**new, "assignments": [], "configs": configs}
        rows = self.paired(row, row | {"name": client.name(ABSENT), "replication_factor": 2})
        response = await self.ask(client, topics=rows, timeout_ms=TIMEOUT_MS, validate_only=False)
        found, answer = self.parted(client, response.topics, "name")
        answer["error"] = error(found.error_code)
        if not found.error_code:
            await until_served(client, self.topic, self.partitions)
            if client.broker.has_rights and self.version >= 5:
                shown = {"partitions": found.num_partitions, "has_configs": bool(found.configs)}
                answer |= shown | {"configs_error": error(found.topic_config_error_code)}
        return answer


@step
class CreatePartitions(PairStep):
    area = "topics"
    weight = 0.5
    topic: str = "t"
    partitions: int = 3

    @classmethod
    def draw(cls, dice: Dice) -> dict[str, Any]:
        return {"topic": dice.topic(), "partitions": dice.choice((2, 3))} | cls.draw_pair(dice)

    async def play(self, client: Client) -> Answer:
        row = {"name": client.name(self.topic), "count": self.partitions, "assignments": None}
        rows = self.paired(row, row | {"name": client.name(ABSENT)})
        response = await self.ask(client, topics=rows, timeout_ms=TIMEOUT_MS, validate_only=False)
        found, answer = self.parted(client, response.results, "name")
        if not found.error_code:
            await until_served(client, self.topic, self.partitions)
        return answer | {"error": error(found.error_code)}


@step
class DeleteTopics(PairStep):
    area = "topics"
    weight = 0.3
    topic: str = "t"
    id_age: int | None = None
    """None names the topic. A number gives its id instead, in the versions that can."""

    @classmethod
    def draw(cls, dice: Dice) -> dict[str, Any]:
        return {"topic": dice.topic(), "id_age": dice.choice((None, dice.age()))} | cls.draw_pair(dice)

    async def play(self, client: Client) -> Answer:
        name = client.name(self.topic)
        row = {"name": name}
        if self.id_age is not None:
            row = {"name": None, "topic_id": client.topic_id(self.topic, self.id_age)}
        rows, names = self.paired(row, {"name": client.name(ABSENT)}), self.paired(name, client.name(ABSENT))
        response = await self.ask(client, topics=rows, topic_names=names, timeout_ms=TIMEOUT_MS)
        found, answer = self.parted(client, response.responses, "name")
        if not found.error_code:
            await _until_gone(client, self.topic)
        shown = {"name": found.name and client.symbol(found.name)} if client.broker.has_rights else {}
        return answer | {"error": error(found.error_code)} | shown


@step
class DeleteRecords(Step):
    area = "topics"
    place: str = "t/0"
    offset: int = -1

    @classmethod
    def draw(cls, dice: Dice) -> dict[str, Any]:
        return {"place": dice.place(), "offset": dice.randrange(-1, 6)}

    async def play(self, client: Client) -> Answer:
        [(topic, [index])] = by_topic([self.place]).items()
        rows = [{"name": client.name(topic), "partitions": [{"partition_index": index, "offset": self.offset}]}]
        found = (await self.ask(client, topics=rows, timeout_ms=TIMEOUT_MS)).topics[0].partitions[0]
        return {"error": error(found.error_code), "start": found.low_watermark}


@step
class Metadata(Step):
    area = "topics"
    topic: str | None = "t"
    """None asks for all topics."""
    id_age: int | None = None
    name_beside_id: str | None = None
    """The Java client sends an empty name with an id, other clients send none."""
    with_operations: bool = False
    creates: bool = False
    """The request allows the topic to be created. Only brokers with rights do that."""

    @classmethod
    def draw(cls, dice: Dice) -> dict[str, Any]:
        age, name = dice.choice((None, dice.age())), dice.choice((None, ""))
        drawn = {"topic": dice.topic(), "id_age": age, "name_beside_id": name}
        if dice.with_rights:
            drawn |= {"with_operations": dice.chance(0.7), "creates": dice.chance(0.5)}
            drawn |= {"topic": None} if dice.chance(0.25) else {}
        return drawn

    async def _response(self, client: Client, rows: list[dict[str, Any]] | None) -> Any:
        return await self.ask(
            client,
            topics=rows,
            allow_auto_topic_creation=self.creates,
            include_cluster_authorized_operations=self.with_operations,
            include_topic_authorized_operations=self.with_operations,
        )

    async def _all_topics(self, client: Client) -> Answer:
        response = await self._response(client, None if self.version else [])
        existing = [topic for topic in TOPICS if not (await _described(client, topic)).error_code]
        names = client.own([each.name for each in response.topics])
        return {"names": names, "hides": names != existing} | {
            f"{client.symbol(each.name)} operations": operations(each.authorized_operations)
            for each in response.topics
            if client.own([each.name])
        }

    async def play(self, client: Client) -> Answer:
        if self.topic is None:
            return await self._all_topics(client)
        row = {"name": client.name(self.topic)}
        if self.id_age is not None and self.version >= 12:
            row = {"name": self.name_beside_id, "topic_id": client.topic_id(self.topic, self.id_age)}
        may_create = client.broker.has_rights and "topic_id" not in row and (self.creates or self.version < 4)
        is_new = may_create and (await _described(client, self.topic)).error_code
        response, answer = await self._response(client, [row]), {}
        if is_new and response.topics[0].error_code != ErrorCode.TOPIC_AUTHORIZATION_FAILED:
            await until_served(client, self.topic, 1)
            return {"error": "created"}
        for found in response.topics:
            if self.with_operations:
                answer["operations"] = operations(found.authorized_operations)
                answer["cluster_operations"] = operations(response.authorized_operations)
            answer |= {"error": error(found.error_code), "name": found.name and client.symbol(found.name)}
            answer["id"] = client.label(found.topic_id)
            for each in found.partitions:
                state = {"error": error(each.error_code), "leader": each.leader_id, "isr": each.isr_nodes}
                answer |= about(f"{self.topic}/{each.partition_index}", state)
        return answer
