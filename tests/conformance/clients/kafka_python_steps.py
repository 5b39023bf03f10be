"""The steps of README.md with any release of kafka-python. Release 3 has renamed most methods of the admin client."""

from __future__ import annotations

import contextlib
import functools

import kafka
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, OffsetAndMetadata, TopicPartition, errors
from kafka.admin import ConfigResource, NewPartitions, NewTopic
from steps import CODECS, NAME, RETENTION, SERVERS, START_MS, end, records, shown, step, until, words

COMMON = {"bootstrap_servers": SERVERS.split(",")}
TOPIC, GROUP, TRANSACTIONS = f"{NAME}-admin", f"{NAME}-group", f"{NAME}-transactions"
RENAMED = kafka.__version__.startswith("3.")
HAS_TRANSACTIONS = hasattr(KafkaProducer, "init_transactions")


@functools.lru_cache
def admin():
    return KafkaAdminClient(**COMMON)


def partitions(topic):
    # Release 2.0 would create a missing topic if it asked for it by name.
    found = [each for each in admin().describe_topics() if topic in (each.get("name"), each.get("topic"))]
    return found and len(found[0]["partitions"])


def create_topic():
    admin().create_topics([NewTopic(TOPIC, 2, 1, topic_configs={RETENTION: "3600000"})])
    return until(2, lambda: partitions(TOPIC))


def retention():
    found = admin().describe_configs([ConfigResource("topic", TOPIC)])
    if RENAMED:
        return found["topic"][TOPIC].get(RETENTION, {}).get("value")
    return {entry[0]: entry[1] for entry in found[0].resources[0][4]}.get(RETENTION)


def alter_config():
    admin().alter_configs([ConfigResource("topic", TOPIC, {RETENTION: "7200000"})])
    return until("7200000", retention)


def add_partitions():
    admin().create_partitions({TOPIC: NewPartitions(3)})
    return until(3, lambda: partitions(TOPIC))


def delete_topic():
    admin().delete_topics([TOPIC])
    return until(False, lambda: TOPIC in admin().list_topics())


def new_producer(**settings):
    return contextlib.closing(KafkaProducer(**COMMON, **settings))


def produce(partition, settings):
    with new_producer(acks="all", linger_ms=1_000, **settings) as producer:
        sent = [
            producer.send(NAME, value, key, headers, partition, timestamp)
            for value, key, headers, timestamp in records()
        ]
        producer.flush()
        return words(each.get().offset for each in sent)


def new_consumer(**settings):
    usual = {"enable_auto_commit": False, "auto_offset_reset": "earliest", "fetch_max_wait_ms": 20}
    return contextlib.closing(KafkaConsumer(**COMMON, **usual, **settings))


def poll(consumer, count):
    found = []
    while len(found) < count:
        # If a poll ends while the member is joining, the client sometimes fails to apply its assignment.
        found += [each for some in consumer.poll(10_000).values() for each in some]
    return found


def read(topic, partition, count, **settings):
    with new_consumer(**settings) as consumer:
        consumer.assign([TopicPartition(topic, partition)])
        return poll(consumer, count)


def values(found):
    return words(sorted(each.value for each in found))


def consume(partition):
    return words(shown(one.offset, one.key, one.value, one.headers, one.timestamp) for one in read(NAME, partition, 10))


def offsets_by_time():
    asked = [TopicPartition(NAME, at) for at in (0, 1)]
    with new_consumer() as consumer:
        answers = [consumer.offsets_for_times(dict.fromkeys(asked, START_MS + later)) for later in (4_500, 10_000)]
    return words(found[each].offset if found[each] else -1 for found in answers for each in asked)


def delete_records():
    [deleted] = admin().delete_records({TopicPartition(NAME, 0): 3}).values()
    return deleted["low_watermark"]


def watermarks():
    asked = [TopicPartition(NAME, 1)]
    with new_consumer() as consumer:
        return words([*consumer.beginning_offsets(asked).values(), *consumer.end_offsets(asked).values()])


def as_member(count):
    with new_consumer(group_id=GROUP) as consumer:
        consumer.partitions_for_topic(GROUP)
        consumer.subscribe([GROUP])
        found = values(poll(consumer, count))
        consumer.commit()
        return found


def committed(name, count):
    with new_consumer(group_id=name) as consumer:
        return words(consumer.committed(TopicPartition(name, at)) for at in range(count))


def resume():
    with new_producer(acks="all") as producer:
        producer.send(GROUP, b"more", partition=0).get()
    return as_member(1)


def listed():
    if RENAMED:
        return any(each["group_id"] == GROUP for each in admin().list_groups())
    return any(each[0] == GROUP for each in admin().list_consumer_groups())


def state():
    if RENAMED:
        return admin().describe_groups([GROUP])[GROUP]["group_state"]
    return admin().describe_consumer_groups([GROUP])[0].state


def delete_group():
    (admin().delete_groups if RENAMED else admin().delete_consumer_groups)([GROUP])
    return listed()


def transactional():
    producer = KafkaProducer(**COMMON, transactional_id=TRANSACTIONS)
    producer.init_transactions()
    return producer


def begin(producer, offset, *some):
    producer.begin_transaction()
    for value in some:
        producer.send(TRANSACTIONS, value.encode()).get()
    offsets = {TopicPartition(TRANSACTIONS, 0): OffsetAndMetadata(offset, "", -1)}
    producer.send_offsets_to_transaction(offsets, TRANSACTIONS)


def transactions():
    producer = transactional()
    for offset, some in enumerate(("ab", "c", "d", "e"), 5):
        begin(producer, offset, *some)
        (producer.commit_transaction if offset % 2 else producer.abort_transaction)()
    return "ended"


def read_transactions(count, isolation_level):
    return values(read(TRANSACTIONS, 0, count, isolation_level=isolation_level))


def fencing():
    old = transactional()
    begin(old, 9, "f")
    transactional()
    try:
        old.commit_transaction()
    except (errors.ProducerFencedError, errors.InvalidProducerEpochError):
        return "fenced"
    return "committed"


def auto_create():
    with new_producer() as producer:
        for number in range(10):
            producer.send(f"{NAME}-auto", b"%d" % number).get()
    return values(read(f"{NAME}-auto", 0, 10))


step("metadata", partitions, NAME)
step("create-topic", create_topic)
step("describe-config", until, "3600000", retention)
step("alter-config", alter_config)
step("add-partitions", add_partitions)
step("delete-topic", delete_topic)
for number, codec in enumerate(CODECS):
    step(f"produce-{codec}", produce, number, {"compression_type": codec if number else None})
    step(f"consume-{codec}", consume, number)
step("produce-idempotent", produce, 5, {"enable_idempotence": True, "batch_size": 200}, present=HAS_TRANSACTIONS)
step("offsets-by-time", offsets_by_time)
step("delete-records", delete_records, present=hasattr(KafkaAdminClient, "delete_records"))
step("watermarks", watermarks)
step("group-consume", as_member, 12)
step("group-offsets", committed, GROUP, 3)
step("group-resume", resume)
step("list-groups", listed)
step("describe-group", until, "Empty", state)
step("delete-group", delete_group)
step("transactions", transactions, present=HAS_TRANSACTIONS)
step("read-committed", read_transactions, 3, "read_committed", present=HAS_TRANSACTIONS)
step("read-uncommitted", read_transactions, 5, "read_uncommitted", present=HAS_TRANSACTIONS)
step("transaction-offsets", committed, TRANSACTIONS, 1, present=HAS_TRANSACTIONS)
step("fencing", fencing, present=HAS_TRANSACTIONS)
step("auto-create", auto_create)
end()
