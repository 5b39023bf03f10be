"""The steps of README.md with any release of confluent-kafka."""

from __future__ import annotations

import contextlib

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition, libversion
from confluent_kafka import admin as administration
from confluent_kafka.admin import AdminClient, ConfigResource, NewPartitions, NewTopic
from steps import CODECS, NAME, RETENTION, SERVERS, START_MS, end, records, shown, step, until, words

COMMON = {"bootstrap.servers": SERVERS}
TOPIC, GROUP, TRANSACTIONS = f"{NAME}-admin", f"{NAME}-group", f"{NAME}-transactions"
ADMIN = AdminClient(COMMON)


def result(futures):
    [future] = futures.values()
    return future.result()


def partitions(topic):
    found = ADMIN.list_topics().topics.get(topic)
    return found and len(found.partitions)


def create_topic():
    result(ADMIN.create_topics([NewTopic(TOPIC, 2, 1, config={RETENTION: "3600000"})]))
    return until(2, lambda: partitions(TOPIC))


def retention():
    try:
        return result(ADMIN.describe_configs([ConfigResource("topic", TOPIC)]))[RETENTION].value
    except KafkaException as error:
        if error.args[0].code() != KafkaError.UNKNOWN_TOPIC_OR_PART:
            raise


def alter_config():
    if hasattr(ADMIN, "incremental_alter_configs"):
        entry = administration.ConfigEntry(
            RETENTION, "7200000", incremental_operation=administration.AlterConfigOpType.SET
        )
        result(ADMIN.incremental_alter_configs([ConfigResource("topic", TOPIC, incremental_configs=[entry])]))
    else:
        result(ADMIN.alter_configs([ConfigResource("topic", TOPIC, set_config={RETENTION: "7200000"})]))
    return until("7200000", retention)


def add_partitions():
    result(ADMIN.create_partitions([NewPartitions(TOPIC, 3)]))
    return until(3, lambda: partitions(TOPIC))


def delete_topic():
    result(ADMIN.delete_topics([TOPIC]))
    return until(False, lambda: TOPIC in ADMIN.list_topics().topics)


def new_producer(topic, settings):
    producer = Producer({**COMMON, **settings})
    # Without this request, librdkafka may wait a second before it asks for a topic's leaders.
    producer.list_topics(topic)
    return producer


def send(producer, topic, partition, some):
    sent = []
    for value, key, headers, timestamp in some:
        producer.produce(
            topic,
            value,
            key,
            partition,
            headers=headers,
            timestamp=timestamp,
            on_delivery=lambda error, message: sent.append(error or message.offset()),
        )
    producer.flush()
    for each in sent:
        if isinstance(each, KafkaError):
            raise KafkaException(each)
    return words(sent)


def bare(*values):
    return [(value, None, [], 0) for value in values]


def produce(partition, settings):
    return send(new_producer(NAME, {"linger.ms": 1_000, **settings}), NAME, partition, records())


def new_consumer(group=NAME, **settings):
    usual = {"group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 20}
    return contextlib.closing(Consumer({**COMMON, **usual, **settings}))


def poll(consumer, count):
    found = []
    while len(found) < count:
        if (message := consumer.poll(0.2)) is not None:
            if message.error():
                raise KafkaException(message.error())
            found.append(message)
    return found


def read(topic, partition, count, **settings):
    with new_consumer(**settings) as consumer:
        consumer.list_topics(topic)
        consumer.assign([TopicPartition(topic, partition, 0)])
        return poll(consumer, count)


def values(messages):
    return words(sorted(each.value() for each in messages))


def consume(partition):
    found = read(NAME, partition, 10)
    return words(shown(one.offset(), one.key(), one.value(), one.headers(), one.timestamp()[1]) for one in found)


def offsets_by_time():
    with new_consumer() as consumer:
        asked = [[TopicPartition(NAME, at, START_MS + later) for at in (0, 1)] for later in (4_500, 10_000)]
        return words(each.offset for some in asked for each in consumer.offsets_for_times(some))


def watermarks():
    with new_consumer() as consumer:
        return words(consumer.get_watermark_offsets(TopicPartition(NAME, 1)))


def as_member(count, group=GROUP, **settings):
    with new_consumer(group, **settings) as consumer:
        consumer.subscribe([GROUP])
        found = values(poll(consumer, count))
        consumer.commit(asynchronous=False)
        return found


def committed(name, count, group=None, **settings):
    with new_consumer(group or name, **settings) as consumer:
        return words(each.offset for each in consumer.committed([TopicPartition(name, at) for at in range(count)]))


def resume():
    send(new_producer(GROUP, {}), GROUP, 0, bare(b"more"))
    return as_member(1)


def listed():
    if hasattr(ADMIN, "list_consumer_groups"):
        return any(each.group_id == GROUP for each in ADMIN.list_consumer_groups().result().valid)
    return any(each.id == GROUP for each in ADMIN.list_groups(timeout=30))


def state():
    if hasattr(ADMIN, "describe_consumer_groups"):
        return result(ADMIN.describe_consumer_groups([GROUP])).state.name.title()
    return ADMIN.list_groups(GROUP, timeout=30)[0].state


def delete_group():
    result(ADMIN.delete_consumer_groups([GROUP]))
    return listed()


def consumer_protocol():
    group, settings = f"{NAME}-new", {"group.protocol": "consumer"}
    step("consumer-protocol", lambda: as_member(13, group, **settings))
    step("consumer-protocol-offsets", lambda: committed(GROUP, 3, group, **settings))
    with new_consumer(group, **settings) as first, new_consumer(group, **settings) as second:

        def shares():
            for each in (first, second):
                each.poll(0.02)
            return words(sorted(len(each.assignment()) for each in (first, second)))

        def rebalance():
            first.subscribe([GROUP])
            until("0 3", shares)
            second.subscribe([GROUP])
            return until("1 2", shares)

        def described():
            found = result(ADMIN.describe_consumer_groups([group]))
            return words([found.state.name, *sorted(len(each.assignment.topic_partitions) for each in found.members)])

        step("consumer-protocol-rebalance", rebalance)
        step("consumer-protocol-describe", until, "STABLE 1 2", described)


def transactional():
    producer = new_producer(TRANSACTIONS, {"transactional.id": TRANSACTIONS})
    producer.init_transactions()
    return producer


def begin(producer, offset, *some):
    producer.begin_transaction()
    send(producer, TRANSACTIONS, 0, bare(*some))
    with new_consumer(TRANSACTIONS) as consumer:
        group = consumer.consumer_group_metadata()
    producer.send_offsets_to_transaction([TopicPartition(TRANSACTIONS, 0, offset)], group)


def transactions():
    producer = transactional()
    for offset, some in enumerate(("ab", "c", "d", "e"), 5):
        begin(producer, offset, *some)
        (producer.commit_transaction if offset % 2 else producer.abort_transaction)()
    return "ended"


def fencing():
    old = transactional()
    begin(old, 9, "f")
    transactional()
    try:
        old.commit_transaction()
    except KafkaException as error:
        if error.args[0].code() == KafkaError._FENCED:
            return "fenced"
        raise
    return "committed"


def auto_create():
    send(Producer(COMMON), f"{NAME}-auto", -1, bare(*"0123456789"))
    return values(read(f"{NAME}-auto", 0, 10))


step("metadata", until, 6, lambda: partitions(NAME))
step("create-topic", create_topic)
step("describe-config", until, "3600000", retention)
step("alter-config", alter_config)
step("add-partitions", add_partitions)
step("delete-topic", delete_topic)
for number, codec in enumerate(CODECS):
    step(f"produce-{codec}", produce, number, {"compression.type": codec})
    step(f"consume-{codec}", consume, number)
step("produce-idempotent", produce, 5, {"enable.idempotence": True, "batch.num.messages": 2})
step("offsets-by-time", offsets_by_time)
step(
    "delete-records",
    lambda: result(ADMIN.delete_records([TopicPartition(NAME, 0, 3)])).low_watermark,
    present=hasattr(ADMIN, "delete_records"),
)
step("watermarks", watermarks)
step("group-consume", as_member, 12)
step("group-offsets", committed, GROUP, 3)
step("group-resume", resume)
step("list-groups", listed)
step("describe-group", until, "Empty", state)
step("delete-group", delete_group, present=hasattr(ADMIN, "delete_consumer_groups"))
if libversion()[1] >= 0x020C0000:  # 2.12
    consumer_protocol()
step("transactions", transactions)
step("read-committed", lambda: values(read(TRANSACTIONS, 0, 3, **{"isolation.level": "read_committed"})))
step("read-uncommitted", lambda: values(read(TRANSACTIONS, 0, 5, **{"isolation.level": "read_uncommitted"})))
step("transaction-offsets", committed, TRANSACTIONS, 1)
step("fencing", fencing)
step("auto-create", auto_create)
end()
