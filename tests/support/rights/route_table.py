"""The rights that each route of the JSON API needs, from docs/reference/http-routes.md, and the scene on which they are tried.

A route needs the rights of the equivalent Kafka request, and DESCRIBE on each topic that it names.
"""

from __future__ import annotations

import json
from typing import Any, NamedTuple

from raftkafka.metadata.commands import AddAcl, CreateTopic, DeleteTopic, ReassignPartition, RegisterBroker
from raftkafka.model import dead_letters
from raftkafka.model.api import committed_offsets, configs, groups, produce, producers, registry, share_groups
from raftkafka.model.api.broker_lifecycle import ListenerEndpoint
from raftkafka.model.schedules import DUE_HEADER, DUE_MAX_MS, TARGET_CONFIG
from raftkafka.model.topics import SCHEMAS_TOPIC, TRANSACTIONS_TOPIC
from raftkafka.record.build import encode_records
from raftkafka.record.header import TRANSACTIONAL
from tests.support.rights.api_table import LONG_MS, NO_SUCH_NODE, batch, commit_row, id_of, start_row
from tests.support.rights.rights import acl


class Call(NamedTuple):
    """`needs` has what happens without each right: a status, or a pattern that the response then lacks.

    `status` is that of a call with all rights, unless it is a success. `prepare` takes the node.
    """

    target: str
    needs: dict[str, int | str]
    body: Any = None
    status: int | None = None
    prepare: Any = None
    given: tuple[str, ...] = ()
    """Rights that the caller always has."""
    locks: bool = False
    """A refusal may come after the route has joined and left a group, which serves as its lock."""


def set_scene(node):
    node.create("orders", "copies", "old", "small", "moving", "ledger", "stuck", "stalled", "dlq.work", "full")
    node.create("__retry.workers.orders")
    _configure(node, configs.ResourceType.TOPIC, "__retry.workers.orders", "retention.share.groups", "workers")
    listeners = (ListenerEndpoint(name="PLAINTEXT", host="node2", port=9092),)
    node.commit(RegisterBroker(node_id=2, incarnation_id=bytes(16), listeners=listeners))
    node.commit(AddAcl(acl=acl("User:bob", "READ", "TOPIC", "lost")))
    _write(node, "orders", batch())
    _write(node, "full", batch())
    for group in ("billing", "stale"):
        node.prepare(committed_offsets.OffsetCommit(group_id=group, topics=(commit_row("orders"),)))
    _leave_hanging(node, "stuck", "stalled")
    for name in ("copier", "aborted"):
        _begin_transaction(node, name, "ledger")
    _add_dead_letter(node)
    _add_schedule(node)
    _add_jobs(node)
    _add_schema(node)
    node.settle(0.2)


def _write(node, topic, records, **more):
    row = produce.ProducePartition(topic_id=id_of(topic), partition=0, records=memoryview(bytearray(records)))
    node.prepare(produce.Produce(acks=-1, timeout_ms=1_000, partitions=(row,), **more))


def _configure(node, resource_type, name, key, value):
    changes = (configs.AlterableConfig(name=key, value=value),)
    row = configs.AlterConfigsResource(resource_type=resource_type, resource_name=name, configs=changes)
    node.prepare(configs.IncrementalAlterConfigs(resources=(row,)))


def _add_dead_letter(node):
    node.prepare(share_groups.AlterShareGroupOffsets(group_id="workers", topics=(start_row("orders"),)))
    _configure(node, configs.ResourceType.GROUP, "workers", "errors.deadletterqueue.topic.name", "dlq.work")
    headers = {
        dead_letters.GROUP: "workers",
        dead_letters.TOPIC: "orders",
        dead_letters.TOPIC_ID: id_of("orders").hex(),
        dead_letters.PARTITION: "0",
        dead_letters.OFFSET: "0",
    }
    _write(node, "dlq.work", encode_records([(None, b"v", 1, [(key, it.encode()) for key, it in headers.items()])]))


def _add_schedule(node):
    own = {TARGET_CONFIG: "copies"}
    node.commit(CreateTopic(name="later", topic_id=id_of("later"), partitions=((1,),), configs=own))
    node.settle(0.2)
    _write(node, "later", encode_records([(None, b"remind", 1, [(DUE_HEADER, b"%d" % DUE_MAX_MS)])] * 2))


def _add_jobs(node):
    """The job `done` has ended, so a search for it reads every log. The job `waits` follows it."""
    node.create(*JOB_TOPICS)
    for name in ("done", "waits"):
        job = {"id": name, "task": "shop.mail", "args": ["secret"], "kwargs": {}}
        _write(node, "tasks.mail", encode_records([(None, json.dumps(job).encode(), 1, [])]))
    _write(node, "tasks-results.mail", encode_records([(b"job done", b'{"value": "receipt"}', 1, [])]))
    row = share_groups.NewStartOffset(partition=0, start_offset=1)
    starts = share_groups.NewStartOffsetsTopic(topic_name="tasks.mail", partitions=(row,))
    node.prepare(share_groups.AlterShareGroupOffsets(group_id="tasks", topics=(starts,)))


def _add_schema(node):
    """As a record, because a registration would start the parser's process."""
    key = {"keytype": "SCHEMA", "subject": "orders-value", "version": 1, "magic": 1}
    value = {"subject": "orders-value", "version": 1, "id": 1, "schema": '"int"'}
    changes = ((json.dumps(key).encode(), json.dumps(value).encode()),)
    node.ask(registry.SyncSchemas(changes=changes))
    node.settle(0.2)
    node.prepare(registry.SyncSchemas(topic_id=node.parts.store.topic_id(SCHEMAS_TOPIC), changes=changes))


def _move(node):
    """The move never ends, because broker 2 does not run."""
    [state] = node.parts.store.image.topic_by_name("moving").partitions
    if not state.adding:
        move = {"topic_id": id_of("moving"), "partition": 0, "partition_epoch": state.partition_epoch}
        node.commit(ReassignPartition(**move, replicas=(1, 2)))
        node.settle()


def _throttle(node):
    _configure(node, configs.ResourceType.BROKER, "1", "leader.replication.throttled.rate", "1000000")


def _throttle_topic(node):
    _throttle(node)
    _configure(node, configs.ResourceType.TOPIC, "moving", "leader.replication.throttled.replicas", "*")


def _begin_transaction(node, name, topic):
    given = node.prepare(producers.InitProducerId(transactional_id=name, transaction_timeout_ms=LONG_MS))
    records = batch(TRANSACTIONAL, producer_id=given.producer_id, producer_epoch=given.producer_epoch, base_sequence=0)
    _write(node, topic, records, transactional_id=name, adds_partitions=True)


def _leave_hanging(node, *topics):
    for each in topics:
        _begin_transaction(node, f"into-{each}", each)
    node.commit(DeleteTopic(topic_id=node.parts.store.topic_id(TRANSACTIONS_TOPIC)))
    node.settle(0.2)
    node.ask(groups.FindCoordinator(key_type=1, coordinator_keys=("any",)))
    node.settle(0.2)


def _add_user(node):
    assert node.http("POST /api/v1/users", "root", {"name": "carl", "password": "a password"})[0] == 204


DESCRIBES, ALTERS = {"DESCRIBE CLUSTER": 403}, {"ALTER CLUSTER": 403}
SEES, LISTS = {"DESCRIBE TOPIC orders": 404}, {"DESCRIBE TOPIC orders": '"orders"'}
READS = SEES | {"READ TOPIC orders": 403}
SIZES = {"DESCRIBE CLUSTER": r'"size_bytes":\d'}
SUBJECT = "TOPIC _schemas:orders-value"
UNRESOLVED = {
    "subject": "orders-value",
    "schema": '"Item"',
    "references": [{"name": "Item", "subject": "orders-value", "version": 9}],
}
RIGHT = {"principal": "User:bob", "operation": "READ", "resource_type": "TOPIC"}
RESET = {"topic": "orders", "to": {"offset": 0}}
MOVE = {"assignments": [{"topic": "moving", "partition": 0, "replicas": [1, 2]}]}
MOVING = {"DESCRIBE TOPIC moving": 404}
DRAIN = {"action": "drain", "brokers": [NO_SUCH_NODE]}
JOB_TOPICS = ("tasks.mail", "tasks-marks.mail", "tasks-results.mail")
JOBS = {
    "DESCRIBE TOPIC tasks.mail": 404,
    "READ TOPIC tasks.mail": 403,
    "READ TOPIC tasks-marks.mail": 403,
    "DESCRIBE TOPIC __schedule.tasks.mail": 403,
    "DESCRIBE GROUP tasks": 403,
}
ENDED_JOBS = JOBS | {
    "DESCRIBE TOPIC __retry.tasks.tasks.mail": 403,
    "DESCRIBE TOPIC __schedule.__retry.tasks.tasks.mail": 403,
    "DESCRIBE_CONFIGS GROUP tasks": 403,
}
LETTERS = {
    "DESCRIBE GROUP workers": 403,
    "DESCRIBE_CONFIGS GROUP workers": 403,
    "DESCRIBE TOPIC dlq.work": 404,
    "READ TOPIC dlq.work": 403,
}
MESSAGE = "/topics/{topic}/partitions/{partition}/messages/{offset}"

CALLS = {
    # Sessions
    "GET /session": [Call("/session", {})],
    "POST /login": [Call("/login", {}, {"user": "root", "password": "a password"})],
    "POST /logout": [Call("/logout", {}, {})],
    "GET /openapi.json": [Call("/openapi.json", {})],
    # The cluster
    "GET /cluster": [Call("/cluster", DESCRIBES)],
    "GET /brokers/{broker}": [Call("/brokers/1", DESCRIBES | {"DESCRIBE_CONFIGS CLUSTER": r'"configs":\['})],
    "GET /events": [Call("/events", {"DESCRIBE CLUSTER": "event: stats"})],
    "GET /partition-map": [Call("/partition-map", LISTS)],
    "GET /timeline": [Call("/timeline", LISTS)],
    "GET /timeline/state": [Call(f"/timeline/state?at_ms={1 << 42}", LISTS)],
    "POST /elections/plan": [
        Call("/elections/plan", {"DESCRIBE TOPIC orders": r'"unknown_topics":\[\]'}, {"topics": ["orders"]})
    ],
    "POST /elections/preferred": [
        Call("/elections/preferred", ALTERS, {}),
        Call("/elections/preferred", ALTERS, {"search": "orders"}),
        Call("/elections/preferred", ALTERS | SEES, {"partitions": [{"topic": "orders", "partition": 0}]}),
    ],
    "GET /upkeep": [Call("/upkeep", DESCRIBES)],
    "POST /upkeep/plan": [Call("/upkeep/plan", ALTERS, DRAIN, 404)],
    "POST /upkeep": [Call("/upkeep", ALTERS, DRAIN, 404)],
    "DELETE /upkeep": [Call("/upkeep", ALTERS, {})],
    "GET /backup": [Call("/backup", DESCRIBES)],
    "GET /backup/points": [Call("/backup/points", ALTERS, None, 400)],  # the node has no object store
    "GET /quotas": [Call("/quotas", {"DESCRIBE_CONFIGS CLUSTER": 403})],
    "GET /links": [Call("/links", DESCRIBES)],
    "GET /links/{link}": [Call("/links/standby", DESCRIBES, None, 404)],
    "POST /links/{link}/pause": [Call("/links/standby/pause", ALTERS, {}, 404)],
    "POST /links/{link}/resume": [Call("/links/standby/resume", ALTERS, {}, 404)],
    # Reassignments
    "POST /reassignments/plan": [Call("/reassignments/plan", SEES, {"topics": ["orders"], "brokers": [1]})],
    "GET /reassignments": [
        Call("/reassignments", DESCRIBES | {"DESCRIBE TOPIC moving": '"moving"'}, prepare=_move),
        Call("/reassignments", DESCRIBES | {"DESCRIBE_CONFIGS CLUSTER": r'_per_s":\d'}, prepare=_throttle),
    ],
    "POST /reassignments": [
        Call("/reassignments", ALTERS | MOVING, MOVE),
        Call(
            "/reassignments",
            ALTERS | MOVING | {"ALTER_CONFIGS CLUSTER": 403, "ALTER_CONFIGS TOPIC moving": 403},
            MOVE | {"throttle_bytes_per_s": 5_000},
        ),
    ],
    "DELETE /reassignments": [Call("/reassignments", ALTERS, {}, prepare=_move)],
    "DELETE /reassignments/throttle": [
        Call("/reassignments/throttle", {"ALTER_CONFIGS CLUSTER": 403}, {}, prepare=_throttle),
        Call(
            "/reassignments/throttle",
            {"ALTER_CONFIGS CLUSTER": 403, "ALTER_CONFIGS TOPIC moving": 403},
            {},
            prepare=_throttle_topic,
            given=("DESCRIBE TOPIC moving", "DESCRIBE_CONFIGS TOPIC moving"),
        ),
    ],
    # Topics
    "GET /topics": [Call("/topics", LISTS)],
    "GET /topics/{topic}": [Call("/topics/orders", SEES | SIZES | {"DESCRIBE_CONFIGS TOPIC orders": "retention.ms"})],
    "GET /topics/{topic}/partitions/{partition}/history": [Call("/topics/orders/partitions/0/history", SEES)],
    "POST /topics": [
        Call("/topics", {"CREATE TOPIC new or CREATE CLUSTER": 403}, {"name": "new", "validate_only": True}),
        Call("/topics", {"CREATE TOPIC new or CREATE CLUSTER": 403}, {"name": "new"}),
    ],
    "POST /topics/{topic}/configs/check": [
        Call("/topics/orders/configs/check", SEES | {"ALTER_CONFIGS TOPIC orders": 403}, {"set": {"retention.ms": "1"}})
    ],
    "PATCH /topics/{topic}/configs": [
        Call("/topics/orders/configs", SEES | {"ALTER_CONFIGS TOPIC orders": 403}, {"set": {"retention.ms": "-1"}})
    ],
    "POST /topics/{topic}/partitions": [
        Call("/topics/small/partitions", {"DESCRIBE TOPIC small": 404, "ALTER TOPIC small": 403}, {"total": 2})
    ],
    "POST /topics/{topic}/purge": [
        Call("/topics/full/purge", {"DESCRIBE TOPIC full": 404, "DELETE TOPIC full": 403}, {"confirm": "full"})
    ],
    "DELETE /topics/{topic}": [
        Call("/topics/old", {"DESCRIBE TOPIC old": 404, "DELETE TOPIC old or DELETE CLUSTER": 403}, {"confirm": "old"})
    ],
    # Messages
    "GET /topics/{topic}/messages": [Call("/topics/orders/messages", READS)],
    "POST /topics/{topic}/messages/search": [Call("/topics/orders/messages/search", READS, {})],
    "GET /topics/{topic}/follow": [Call("/topics/orders/follow", READS)],
    f"GET {MESSAGE}": [Call("/topics/orders/partitions/0/messages/0", READS)],
    f"POST {MESSAGE}/resend": [
        Call(
            "/topics/orders/partitions/0/messages/0/resend",
            READS | {"DESCRIBE TOPIC copies": 404, "WRITE TOPIC copies": 403},
            {"topic": "copies"},
        )
    ],
    "POST /topics/{topic}/messages": [
        Call("/topics/orders/messages", SEES | {"WRITE TOPIC orders": 403}, {"value": "v"}),
        Call(  # The encoder's process does not start for a missing subject.
            "/topics/orders/messages",
            SEES | {"READ TOPIC _schemas:missing": 403},
            {"value": "1", "value_schema": {"subject": "missing"}},
            404,
        ),
    ],
    # Delayed delivery
    "GET /topics/{topic}/schedules": [
        Call(
            "/topics/later/schedules",
            {"DESCRIBE TOPIC later": 404, "READ TOPIC later": "remind", "DESCRIBE_CONFIGS TOPIC later": '"copies"'},
        ),
        Call(
            "/topics/copies/schedules",
            {
                "DESCRIBE TOPIC copies": 404,
                "DESCRIBE TOPIC later": '"later"',
                "DESCRIBE_CONFIGS TOPIC later": '"later"',
            },
        ),
    ],
    "GET /topics/{topic}/scheduled": [
        Call("/topics/later/scheduled", {"DESCRIBE TOPIC later": 404, "READ TOPIC later": "remind"}),
        Call("/topics/later/scheduled?search=remind", {"DESCRIBE TOPIC later": 404, "READ TOPIC later": '"offset"'}),
    ],
    "POST /topics/{topic}/partitions/{partition}/scheduled/{offset}/cancel": [
        Call(
            "/topics/later/partitions/0/scheduled/0/cancel",
            {"DESCRIBE TOPIC later": 404, "DELETE TOPIC later": 403},
            {},
        )
    ],
    # Jobs
    "GET /jobs": [Call("/jobs?queue=mail", ENDED_JOBS)],
    "GET /jobs/job": [
        Call("/jobs/job?queue=mail&id=waits", JOBS),
        Call("/jobs/job?queue=mail&id=done", ENDED_JOBS | {"READ TOPIC tasks-results.mail": "receipt"}),
    ],
    "POST /jobs/retry": [Call("/jobs/retry", JOBS, {"queue": "mail", "id": "waits"}, 400)],  # it is not dead
    "POST /jobs/cancel": [
        Call("/jobs/cancel", JOBS | {"WRITE TOPIC tasks-marks.mail": 403}, {"queue": "mail", "id": "waits"})
    ],
    # Schemas
    "GET /topics/{topic}/schemas": [Call("/topics/orders/schemas", SEES | {f"READ {SUBJECT}": '"format"'})],
    "GET /schemas": [Call("/schemas", {f"DESCRIBE {SUBJECT}": "orders-value"})],
    "POST /schemas": [  # The parser's process does not start for a schema whose reference is missing.
        Call("/schemas", {f"WRITE {SUBJECT}": 403}, UNRESOLVED, 400, given=(f"READ {SUBJECT}",))
    ],
    "GET /schemas/subject": [Call("/schemas/subject?subject=orders-value", {f"READ {SUBJECT}": 403})],
    "GET /schemas/version": [Call("/schemas/version?subject=orders-value&version=1", {f"READ {SUBJECT}": 403})],
    "GET /schemas/id": [Call("/schemas/id?schema_id=1", {f"READ {SUBJECT}": 403})],
    # Groups
    "GET /groups": [Call("/groups", {"DESCRIBE GROUP billing": '"billing"'})],
    "GET /groups/{group}": [Call("/groups/billing", {"DESCRIBE GROUP billing": 403} | LISTS)],
    "GET /groups/{group}/lag": [Call("/groups/billing/lag", {"DESCRIBE GROUP billing": 403})],
    "POST /groups/{group}/reset": [
        Call("/groups/billing/reset", SEES | {"DESCRIBE GROUP billing": 403}, RESET | {"dry_run": True}),
        Call("/groups/billing/reset", READS | {"READ GROUP billing": 403}, RESET),
        Call("/groups/workers/reset", READS | {"READ GROUP workers": 403}, RESET),
    ],
    "DELETE /groups/{group}": [Call("/groups/stale", {"DELETE GROUP stale": 403}, {"confirm": "stale"})],
    "GET /groups/{group}/leftovers": [
        Call("/groups/workers/leftovers", {"DESCRIBE GROUP workers": 403, "DESCRIBE_CONFIGS GROUP workers": "dlq.work"})
    ],
    "GET /groups/{group}/configs": [Call("/groups/workers/configs", {"DESCRIBE_CONFIGS GROUP workers": "dlq.work"})],
    "PATCH /groups/{group}/configs": [
        Call("/groups/any/configs", {"ALTER_CONFIGS GROUP any": 403}, {"set": {"share.auto.offset.reset": "earliest"}})
    ],
    "GET /groups/{group}/records": [Call("/groups/workers/records", {"DESCRIBE GROUP workers": 403})],
    "GET /groups/{group}/dead-letters": [
        Call("/groups/workers/dead-letters", LETTERS | {"DESCRIBE GROUP workers.redrive": 403})
    ],
    "POST /groups/{group}/dead-letters/send": [
        Call(
            "/groups/workers/dead-letters/send", LETTERS, {"partition": 0, "offset": 9}, 404
        )  # there is no such letter
    ],
    "POST /groups/{group}/redrive": [
        Call(
            "/groups/workers/redrive",
            LETTERS
            | {
                "READ GROUP workers.redrive": 403,
                "DESCRIBE TOPIC orders": 403,
                "WRITE TOPIC __retry.workers.orders": 403,
            },
            {},
            locks=True,
        )
    ],
    # Transactions
    "GET /transactions": [Call("/transactions", {"DESCRIBE TRANSACTIONAL_ID copier": '"copier"'})],
    "GET /transactions/hanging": [Call("/transactions/hanging", {"READ TOPIC stalled": '"stalled"'})],
    "POST /transactions/{transaction}/abort": [
        Call("/transactions/aborted/abort", {"WRITE TRANSACTIONAL_ID aborted": 403}, {})
    ],
    "POST /topics/{topic}/partitions/{partition}/transactions/{offset}/abort": [
        Call(
            "/topics/stuck/partitions/0/transactions/0/abort",
            {"DESCRIBE TOPIC stuck": 404, "READ TOPIC stuck": 403, "ALTER CLUSTER or CLUSTER_ACTION CLUSTER": 403},
            {},
        )
    ],
    # Users and rights
    "GET /rights": [Call("/rights", DESCRIBES)],
    "POST /rights": [Call("/rights", ALTERS, RIGHT | {"resource_name": "new"})],
    "DELETE /rights": [Call("/rights", ALTERS, RIGHT | {"resource_name": "lost"})],
    "GET /users": [Call("/users", DESCRIBES)],
    "POST /users": [Call("/users", ALTERS, {"name": "bob", "password": "a password"})],
    "GET /users/{user}": [Call("/users/carl", DESCRIBES | {"DESCRIBE_CONFIGS CLUSTER": r'"quotas":\['})],
    "DELETE /users/{user}": [Call("/users/carl", ALTERS, {}, prepare=_add_user)],
}
