"""Decisions about topics: CreateTopics and DeleteTopics.

Pure. Each topic of a request is decided independently and in order, as Kafka does: a rejected topic does not
affect the others. Messages are Kafka's where tools may read them.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final

from raftkafka.metadata.commands import CreateTopic
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.decide.available_brokers import brokers_for
from raftkafka.metadata.decide.deletions import deletion_of
from raftkafka.metadata.decide.mirror_replicas import with_all_brokers
from raftkafka.metadata.decide.queues import why_not_queue
from raftkafka.metadata.decide.replica_lists import check_replicas
from raftkafka.metadata.decide.schedules import why_not_schedule, with_defaults
from raftkafka.metadata.decide.sized_defaults import follows_factor
from raftkafka.metadata.decide.tiered_configs import why_not_tiered
from raftkafka.metadata.image import Image, Topic
from raftkafka.metadata.placement import EQUAL_SHARES, RandomSource, Shares, place
from raftkafka.metadata.topic_configs import check_level, spelled, why_invalid, why_not_together
from raftkafka.model.api import topics as api
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID, NodeId, TopicId
from raftkafka.model.slices import sliced
from raftkafka.model.topics import collision_key, why_illegal
from raftkafka.settings.values import Settings

PARTITIONS_PER_REQUEST_MAX: Final = 10_000
"""Across all topics in one CreateTopics, as in Kafka."""

REPLICAS_PER_TOPIC_MAX: Final = 100_000
"""Keeps a CreateTopic command, 5 bytes per replica at most, below the cap of a Raft entry."""

PARTITIONS_MAX: Final = 100_000
"""The cluster-wide limit. Above it, a failover would take too long."""

Charge = Callable[[int], None]
"""Counts the partitions of one valid topic against the caller's quota. It raises ApiError to refuse the topic."""


def free_of_charge(partitions: int) -> None:
    """The `Charge` of a caller without a quota."""


def decide_create_topics(
    image: Image,
    request: api.CreateTopics,
    *,
    default_partitions: int,
    default_replication_factor: int,
    new_topic_id: Callable[[], TopicId],
    random: RandomSource,
    shares: Shares = EQUAL_SHARES,
    settings: Settings | None = None,
    charge: Charge = free_of_charge,
) -> Decision[api.CreateTopicsResponse]:
    """Create topics, or with `validate_only` only check the request.

    The defaults are `num.partitions` and `default.replication.factor`; `new_topic_id` draws a random UUID.
    Without the controller's `settings`, the caller checks the configs of tiering. As in Kafka, a check is charged too.
    """
    new = _Creation(
        image=image,
        default_partitions=default_partitions,
        default_replication_factor=default_replication_factor,
        new_topic_id=new_topic_id,
        random=random,
        shares=shares,
        settings=settings,
        charge=charge,
        taken={},
        room=PARTITIONS_MAX - image.topic_index().partition_count,
    )
    names = Counter(topic.name for topic in sliced(request.topics))
    commands: list[CreateTopic] = []
    answers: list[api.CreatedTopic] = []
    for topic in sliced(request.topics):
        try:
            if names[topic.name] > 1:
                raise ApiError(ErrorCode.INVALID_REQUEST, "Duplicate topic name.")
            command = new.command(topic)
        except ApiError as refusal:
            answers.append(api.CreatedTopic(name=topic.name, error_code=refusal.code, error_message=refusal.message))
            continue
        commands.append(command)
        answers.append(
            api.CreatedTopic(
                name=topic.name,
                topic_id=command.topic_id,
                num_partitions=len(command.partitions),
                replication_factor=len(command.partitions[0]),
            )
        )
    if request.validate_only:
        return Decision(respond=lambda _: api.CreateTopicsResponse(topics=tuple(answers)))
    return Decision(
        commands=tuple(commands),
        respond=lambda after: api.CreateTopicsResponse(
            topics=tuple([_created(after, answer) for answer in sliced(answers)])
        ),
    )


def decide_delete_topics(
    image: Image, request: api.DeleteTopics, *, delete_topic_enable: bool, charge: Charge = free_of_charge
) -> Decision:
    """Delete topics by name or by id. A topic that is named twice is refused the second time."""
    answers: list[api.DeletedTopic] = []
    gone: dict[TopicId, Topic] = {}
    for wanted in sliced(request.topics):
        try:
            topic = _to_delete(image, wanted, delete_topic_enable=delete_topic_enable)
            if topic.topic_id in gone:
                raise ApiError(ErrorCode.INVALID_REQUEST, "Duplicate topic in the request.")
            charge(len(topic.partitions))
        except ApiError as refusal:
            answers.append(
                api.DeletedTopic(
                    name=wanted.name,
                    topic_id=wanted.topic_id or NO_TOPIC_ID,
                    error_code=refusal.code,
                    error_message=refusal.message,
                )
            )
            continue
        gone[topic.topic_id] = topic
        answers.append(api.DeletedTopic(name=topic.name, topic_id=topic.topic_id))
    commands = deletion_of(image, gone.values())
    return Decision(commands=commands, respond=lambda _: api.DeleteTopicsResponse(topics=tuple(answers)))


@dataclass(slots=True, kw_only=True)
class _Creation:
    """Decides the topics of one request in order, tracking used names and the remaining partition budget."""

    image: Image
    default_partitions: int
    default_replication_factor: int
    new_topic_id: Callable[[], TopicId]
    random: RandomSource
    shares: Shares
    settings: Settings | None
    charge: Charge
    taken: dict[str, str]
    room: int
    """Partitions that the cluster has room for."""
    request_room: int = PARTITIONS_PER_REQUEST_MAX

    def command(self, topic: api.NewTopic) -> CreateTopic:
        """The command that creates `topic`; raises ApiError if it is invalid."""
        if (refusal := why_not_new(self.image, topic.name, self.taken)) is not None:
            raise refusal
        topic = with_defaults(self.image, topic)
        partitions = _assigned(self.image, topic) if topic.assignments else self._placed(topic)
        self._check_room(len(partitions), len(partitions[0]))
        configs = _valid_configs(topic)
        check_level(configs, self.image.feature_level)
        if why := why_not_schedule(self.image, topic.name, configs) or why_not_queue(configs):
            raise ApiError(ErrorCode.INVALID_CONFIG, why)
        if self.settings and (why := why_not_tiered(self.image, self.settings, topic.name, configs)):
            raise ApiError(ErrorCode.INVALID_CONFIG, why)
        self.charge(len(partitions))
        topic_id = self.new_topic_id()
        while topic_id in self.image.topics or topic_id == NO_TOPIC_ID:
            topic_id = self.new_topic_id()
        self.room -= len(partitions)
        self.request_room -= len(partitions)
        self.taken[collision_key(topic.name)] = topic.name
        return CreateTopic(name=topic.name, topic_id=topic_id, partitions=partitions, configs=configs)

    def _check_room(self, partitions: int, replication_factor: int) -> None:
        if partitions > self.request_room:
            raise ApiError(
                ErrorCode.INVALID_PARTITIONS,
                f"One request may create at most {PARTITIONS_PER_REQUEST_MAX} partitions, "
                f"{self.request_room} of them are left.",
            )
        if partitions > self.room:
            raise ApiError(
                ErrorCode.POLICY_VIOLATION,
                f"The cluster takes at most {PARTITIONS_MAX} partitions, there is room for {max(0, self.room)} more.",
            )
        if partitions * replication_factor > REPLICAS_PER_TOPIC_MAX:
            raise ApiError(
                ErrorCode.POLICY_VIOLATION, f"A topic may be created with at most {REPLICAS_PER_TOPIC_MAX} replicas."
            )

    def _placed(self, topic: api.NewTopic) -> tuple[tuple[NodeId, ...], ...]:
        partitions = self.default_partitions if topic.num_partitions == -1 else topic.num_partitions
        factor = self.default_replication_factor if topic.replication_factor == -1 else topic.replication_factor
        if partitions <= 0:
            raise ApiError(ErrorCode.INVALID_PARTITIONS, "Number of partitions must be larger than 0.")
        if factor <= 0:
            raise ApiError(ErrorCode.INVALID_REPLICATION_FACTOR, "Replication factor must be larger than 0.")
        # A factor that no user has chosen must not make a restart refuse topics.
        is_sized = topic.replication_factor == -1 and self.settings is not None and follows_factor(self.settings)
        brokers = brokers_for(with_all_brokers(self.image) if is_sized else self.image, factor)
        self._check_room(partitions, factor)
        return place(brokers, partitions=partitions, replication_factor=factor, random=self.random, shares=self.shares)


def why_not_new(image: Image, name: str, taken: Mapping[str, str] | None = None) -> ApiError | None:
    """Why no new topic may have this name. `taken` has the names that the same request creates, by collision key."""
    illegal = why_illegal(name)
    if illegal is not None:
        return ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, illegal)
    if name in image.topic_ids:
        return ApiError(ErrorCode.TOPIC_ALREADY_EXISTS, f"Topic '{name}' already exists.")
    key = collision_key(name)
    other = (taken and taken.get(key)) or image.topic_index().names.get(key, (None,))[-1]
    if other is None:
        return None
    same_case = name.replace(".", "_") == other.replace(".", "_")
    why = "'.' and '_' are the same in metric names" if same_case else "file names ignore case on macOS"
    return ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, f"Topic '{name}' collides with existing topic: {other} ({why})")


def _assigned(image: Image, topic: api.NewTopic) -> tuple[tuple[NodeId, ...], ...]:
    """The replicas that the request assigns explicitly."""
    if (topic.num_partitions, topic.replication_factor) != (-1, -1):
        raise ApiError(
            ErrorCode.INVALID_REQUEST,
            "Both numPartitions or replicationFactor and replicasAssignments were set. "
            "Both cannot be used at the same time.",
        )
    partitions = dict(topic.assignments)
    if len(partitions) != len(topic.assignments) or set(partitions) != set(range(len(partitions))):
        raise ApiError(
            ErrorCode.INVALID_REPLICA_ASSIGNMENT, "partitions should be a consecutive 0-based integer sequence"
        )
    if len({len(replicas) for replicas in partitions.values()}) > 1:
        raise ApiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, "all partitions need the same number of replicas")
    for index, replicas in sliced(sorted(partitions.items())):
        if not replicas or len(set(replicas)) != len(replicas):
            raise ApiError(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                f"partition {index}: replicas must be non-empty and distinct: {replicas}",
            )
        unknown = [replica for replica in replicas if replica not in image.brokers]
        if unknown:
            raise ApiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, f"partition {index}: unknown brokers {unknown}")
        check_replicas(image, replicas)
        if not any(image.is_active(replica) for replica in replicas):
            raise ApiError(
                ErrorCode.INVALID_REPLICA_ASSIGNMENT,
                f"All brokers specified in the manual partition assignment for partition {index} are fenced or in "
                "controlled shutdown.",
            )
    return tuple([replicas for _, replicas in sliced(sorted(partitions.items()))])


def _valid_configs(topic: api.NewTopic) -> dict[str, str]:
    configs: dict[str, str] = {}
    for key, value in topic.configs:
        if value is None:
            raise ApiError(ErrorCode.INVALID_CONFIG, f"Null value not supported for topic configs: {key}")
        wrong = f"{key} is given twice" if key in configs else why_invalid(key, value)
        if wrong is not None:
            raise ApiError(ErrorCode.INVALID_CONFIG, wrong)
        configs[key] = value
    conflict = why_not_together(configs)
    if conflict is not None:
        raise ApiError(ErrorCode.INVALID_CONFIG, conflict)
    return spelled(configs)


def _created(image: Image, answer: api.CreatedTopic) -> api.CreatedTopic:
    """Return `answer`, or an error if another topic of that name was committed first."""
    if answer.error_code is not ErrorCode.NONE or answer.topic_id in image.topics:
        return answer
    if answer.name in image.topic_ids:
        code, message = ErrorCode.TOPIC_ALREADY_EXISTS, f"Topic '{answer.name}' already exists."
    else:
        code, message = (
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "The brokers have changed in the meantime, please try again.",
        )
    return api.CreatedTopic(name=answer.name, error_code=code, error_message=message)


def _to_delete(image: Image, wanted: api.TopicToDelete, *, delete_topic_enable: bool) -> Topic:
    if not delete_topic_enable:
        raise ApiError(ErrorCode.TOPIC_DELETION_DISABLED, "Topic deletion is disabled (delete.topic.enable=false).")
    if (wanted.name is None) == (wanted.topic_id is None):
        raise ApiError(ErrorCode.INVALID_REQUEST, "A topic to delete needs either a name or an id.")
    if wanted.topic_id is not None:
        topic = image.topics.get(wanted.topic_id)
        if topic is None:
            raise ApiError(ErrorCode.UNKNOWN_TOPIC_ID, "This server does not host this topic ID.")
        return topic
    topic = image.topic_by_name(wanted.name or "")
    if topic is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"This server does not host the topic '{wanted.name}'.")
    return topic
