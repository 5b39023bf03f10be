"""Plausible values for the fields of any request, chosen by the field's name. All three protocols share them."""

from __future__ import annotations

import json
import uuid
from dataclasses import replace
from typing import Any, NamedTuple

from raftkafka.model.api.backup import BackupSource
from raftkafka.model.api.links import SourceAccess
from raftkafka.model.api.upkeep import UpkeepAction
from raftkafka.model.zookeeper.ops import Delete
from tests.integration.rights.scene import BROKER_CONFIG, LONG_MS, MECHANISM, PASSWORD, TOPIC_CONFIG, batch

UNKNOWN = object()
NO_SUCH_NODE = 77


class Shape(NamedTuple):
    """A field's type. With `fields` it is a structure that `make` builds, with `element` a list, else a simple value."""

    make: Any
    nullable: bool = False
    fields: dict[str, Shape] | None = None
    element: Shape | None = None


def _each(names, value):
    return dict.fromkeys(names.split(), value)


CONSTANTS = {
    **_each("timeout_ms", 5_000),
    **_each("rebalance_timeout_ms", 20),
    **_each("session_timeout_ms transaction_timeout_ms", LONG_MS),
    **_each("max_bytes partition_max_bytes response_partition_limit throttle_bytes_per_s", 1 << 20),
    **_each("leader_epoch current_leader_epoch last_fetched_epoch committed_leader_epoch replica_epoch", -1),
    **_each("log_start_offset flushed_offset member_epoch duration_filter duration_filter_ms retention_time_ms", -1),
    **_each("num_partitions replication_factor max_num_offsets endpoint_type broker_id broker_epoch port", 1),
    **_each("resource_type_filter pattern_type_filter", 1),
    **_each("pattern_type resource_pattern_type", 3),
    **_each("validate_only dry_run verify_only enable2_pc keep_prepared_txn strict", False),
    **_each("group_instance_id configuration_keys cursor cluster_id transactional_id_pattern held rack", None),
    **_each("resource_name_filter host_filter search key field limit since_ms from_ms to_ms in until", None),
    **_each("state_filters states_filter types_filter producer_id_filters components assignments", ()),
    **_each("forgotten forgotten_topics_data resource_types headers delete", ()),
    **_each("salt salted_password", bytes(32)),
    **_each("digest fingerprint", None),
    "protocol_type": "work",
    "protocol_name": "range",
    "principal": "User:somebody",
    "principal_filter": "User:somebody",
    "host": "*",
    "voter_id": NO_SUCH_NODE,
    "feature": "no.such.feature",
    "iterations": 4096,
    "entity_type": "user",
    "client_software_name": "rights",
    "client_software_version": "1",
    "change": Delete(path="/brokers", version=-1),
    "to": {"earliest": True},
    "from": "earliest",
    "at_ms": 1 << 42,
    "written_before_ms": 1 << 42,
    "encoding": "text",
    "permission": "ALLOW",
}
"""Fields without an entry here or in `Values` get the zero value of their type."""

_ACL_FIELDS = {"resource_type": 2, "resource_name": "elsewhere", "operation": 3, "permission_type": 3}
_HTTP_ACL_FIELDS = {"resource_type": "TOPIC", "operation": "READ", "pattern_type": "LITERAL"}
_JOIN = {"member_id": "hers", "member_epoch": 0, "topic_partitions": ()}
_JOIN |= _each("instance_id rack_id server_assignor subscribed_topic_regex", None)
_SHARE = {"member_id": "hers", "rack_id": None, "is_renew_ack": False, "max_records": 10, "acknowledge_types": b"\1"}
_OPEN = _SHARE | _each("session_epoch share_session_epoch", 0) | _each("acknowledgements acknowledgement_batches", ())
_CLOSE = _SHARE | _each("session_epoch share_session_epoch", -1)
BY_ACTION = {
    "ShareGroupHeartbeat": [_SHARE | {"member_epoch": 0}, _SHARE | {"member_epoch": -1}],
    "ShareFetch": [_OPEN, _OPEN, _CLOSE],
    "ShareAcknowledge": _CLOSE,
    "ExchangeShareState": {"leader_epoch": 0},
    "DescribeSchedules": {"limit": 10},
    "ConsumerGroupHeartbeat": [_JOIN, _JOIN | {"subscribed_topic_regex": ".*"}, _JOIN | {"member_epoch": -1}],
    "CreateAcls": _ACL_FIELDS,
    "DeleteAcls": _ACL_FIELDS | {"resource_type_filter": 2},
    "DescribeAcls": _each("resource_type pattern_type operation permission_type", 1)
    | _each("resource_name principal principal_filter host", None),
    "POST /rights": _ACL_FIELDS | _HTTP_ACL_FIELDS,
    "DELETE /rights": _ACL_FIELDS | _HTTP_ACL_FIELDS,
    "AddRaftVoter": {"host": "127.0.0.1", "timeout_ms": 20},
    # A goal that the controller accepts would go on moving replicas after its round.
    "AlterUpkeep": [
        {"action": UpkeepAction.BALANCE, "node_ids": (), "validate_only": True},
        {"action": UpkeepAction.DRAIN, "node_ids": (1,), "validate_only": True},
        *[{"action": each, "node_ids": (NO_SUCH_NODE,)} for each in UpkeepAction if each is not UpkeepAction.BALANCE],
    ],
    "POST /upkeep": [{"action": each, "brokers": (NO_SUCH_NODE,)} for each in ("drain", "remove")],
    "POST /upkeep/plan": [{"action": "balance", "brokers": ()}, {"action": "drain"}, {"action": "remove"}],
    # A source is never generated, because the nodes would read it.
    **_each("ListBackups VerifyBackup RestoreBackup", {"source": BackupSource(), "restore_id": "hers", "configs": ()}),
    "PromoteLink": {"topics": (), "quiet_ms": 0, "wait_ms": 100},
    "UnregisterBroker": {"broker_id": NO_SUCH_NODE},
    "AlterClientQuotas": {"key": "producer_byte_rate", "value": 1e9},
    "AlterUserScramCredentials": {"mechanism": 1},
    "SaslHandshake": {"mechanism": MECHANISM},
    "CreateTopics": {"value": str(10**12)},
    "CreatePartitions": {"assignments": None},
    "DELETE /upkeep": {"action": None},
    "POST /reassignments": {"assignments": UNKNOWN, "before": None},
    "DELETE /reassignments": {"target": None},
    "POST /elections/plan": {"search": "", "offset": 0, "limit": 100},
    "POST /elections/preferred": {"search": "", "topics": (), "preferred": None},
    "POST /topics": {"partitions": 1, "configs": {}},
    "POST /topics/{topic}/messages": [
        _each("key_schema value_schema", None),
        {"key_schema": None, "version": None, "message": None},
    ],
    "GET /topics/{topic}/messages": {"partition": "all"},
    "POST /topics/{topic}/messages/search": {"partition": "all", "limit": 100, "search": "", "in": "value"},
    "POST /groups/{group}/redrive": {"after": None},
    "POST /groups/{group}/reset": {"offsets": None},
    "DELETE /users/{user}": {"rights": None},
    "GET /topics": {"offset": None},
    "GET /schemas": {"offset": None},
    "POST /schemas": [
        {"format": "AVRO", "references": (), "schema": json.dumps({"type": "fixed", "name": "F", "size": size})}
        for size in (1, 2)
    ],
    "GET /schemas/version": {"version": 1},
    "BrokerRegistration": {"cluster_id": ""},
    "AlterZkSession": {"session_id": 1, "password": bytes(16)},
    "ChangeZnodes": {"session_id": 1},
    "TouchZkSessions": {"session_id": 1},
}
"""A list holds alternatives."""


class Values:
    """The values of one request. It names only the given topics and groups; `named` collects what it has named."""

    def __init__(self, rng, scene, action, *, topics, groups):
        self._rng, self._scene, self._action = rng, scene, action
        self._topics, self._groups = topics, groups
        own = BY_ACTION.get(action, {})
        self._fixed = CONSTANTS | (rng.choice(own) if isinstance(own, list) else own)
        if action == "POST /login":
            self._fixed |= {"token": None, "user": scene.user, "password": PASSWORD}
        if "link" in action.lower():
            self._fixed |= self._link_fields()
        self._fixed |= self._schema_fields()
        self._topic, self._group = rng.choice(topics), rng.choice(groups)
        self._is_broker = rng.random() < 0.3
        self._is_member = rng.random() < 0.5
        self._in_transaction = rng.random() < 0.5

    def _schema_fields(self):
        rng, scene = self._rng, self._scene
        subject = rng.choice(scene.subjects)
        schema_id = scene.schema_ids.get(subject, 1)
        if self._action == "SyncSchemas":
            return {"offset": 0, "topic_id": bytes(16), "changes": rng.choice([(), ((b"key", None),)])}
        if self._action != "AskRegistry":
            return {"subject": subject, "schema_id": schema_id}
        schema = {"schema": json.dumps({"type": "fixed", "name": "F", "size": rng.randint(1, 2)})}
        reads = ["/subjects", "/schemas", f"/subjects/{subject}/versions/latest", f"/config/{subject}"]
        reads += [f"/schemas/ids/{schema_id}{each}" for each in ("", "/versions")]
        method, target, body = rng.choice(
            [
                *[("GET", each, None) for each in reads],
                ("POST", f"/subjects/{subject}/versions", schema),
                ("POST", f"/compatibility/subjects/{subject}/versions?verbose=true", schema),
                ("PUT", f"/config/{subject}", {"compatibility": rng.choice(["NONE", "FULL"])}),
                ("DELETE", f"/subjects/{subject}/versions/{rng.randint(1, 2)}", None),
            ]
        )
        user = "ANONYMOUS" if rng.random() < 0.1 else None  # the operator, whom she may not act as
        return {"method": method, "target": target, "body": json.dumps(body).encode() if body else b"", "user": user}

    def _link_fields(self):
        """Servers and token URLs are never generated, because the nodes would connect to them."""
        rng, scene = self._rng, self._scene
        name = scene.other_link if self._action == "CreateLink" else scene.link
        settings = replace(scene.link_settings, throttled_rate=rng.randrange(10**9))
        fields = {"name": name, "link": name, "settings": settings, "access": SourceAccess()}
        optional = {"DescribeLinks": ["name"], "CheckLink": ["settings"], "AlterLink": ["settings", "access"]}
        return fields | {each: None for each in optional.get(self._action, ()) if rng.random() < 0.6}

    def of(self, shape, name="", parent=""):
        if (fixed := self._fixed.get(name, UNKNOWN)) is not UNKNOWN:
            return fixed
        if shape.element is not None:
            if shape.nullable and self._rng.random() < 0.3:
                return None
            return tuple(self._row(shape.element, name, parent) for _ in range(self._rows(name)))
        if shape.fields is not None:
            return shape.make(**{key: self.of(each, key, name) for key, each in shape.fields.items()})
        value = self._simple(name, parent, shape)
        if value is UNKNOWN:
            return self._rng.random() < 0.5 if shape.make is bool else shape.make()
        return uuid.UUID(bytes=value) if shape.make is uuid.UUID else value

    def _rows(self, name):
        if name == "deletions":
            return self._rng.randint(0, 1)
        return self._rng.randint(1, 2) if name in ("topics", "topic_data", "topic_names", "groups", "group_ids") else 1

    def _row(self, shape, name, parent):
        if "topic" in name:
            self._topic = self._rng.choice(self._topics)
        elif "group" in name:
            self._group = self._rng.choice(self._groups)
        return self.of(shape, name, parent)

    def _simple(self, name, parent, shape):
        rng, scene = self._rng, self._scene
        member = scene.members.get(self._group, {}) if self._is_member else {}
        match name.removeprefix("v3_and_below_"):
            case "name" if parent == "configs":
                return BROKER_CONFIG if self._is_broker and "Configs" in self._action else TOPIC_CONFIG
            case "name" if parent == "protocols":
                return "range"
            case "name" | "user" | "users" | "entity_name" if name == "entity_name" or "user" in self._action.lower():
                return scene.other_user
            case "name" | "topic_id" if self._action == "DeleteTopics" and shape.nullable | (name == "topic_id"):
                return self._deleted(name, shape)
            case "name" | "topic" | "topics" | "topic_name" | "topic_names" | "subscribed_topic_names":
                return self._topic
            case "topic_id" if shape.make is str:  # an HTTP body may confirm the topic's id, or a wrong one
                return rng.choice([None, scene.topic_ids.get(self._topic, bytes(16)).hex(), bytes(16).hex()])
            case "topic_id":
                return scene.topic_ids.get(self._topic, b"no such topic id")
            case "group" | "group_id" | "group_ids" | "groups" | "groups_names":
                return self._group
            case "confirm":
                return self._group if "group" in self._action else self._topic
            case "coordinator_keys" | "transactional_ids" | "transaction" | "transactional_id":
                if name == "coordinator_keys" and not self._in_transaction:
                    return self._group
                return None if shape.nullable and rng.random() < 0.6 else scene.transactions[0]
            case "key_type":
                return int(self._in_transaction)
            case "resource_type":
                return 4 if self._is_broker else 2
            case "resource_name":
                return rng.choice(["", "1"]) if self._is_broker else self._topic
            case "value":
                return str(rng.randrange(10**12, 10**13))
            case "set":
                return {TOPIC_CONFIG: str(rng.randrange(10**12, 10**13))}
            case "records":
                return batch(b"of the user", (*scene.producer, 1) if self._in_transaction else (-1, -1, -1))
            case "producer_id":
                return scene.producer[0]
            case "producer_epoch":
                return scene.producer[1]
            case "member_id":
                return member.get("member_id", "")
            case "generation_id" | "generation_id_or_member_epoch":
                return member.get("generation_id", -1)
            case "acks":
                return rng.choice([-1, 1])
            case "replica_id":
                return rng.choice([-1, -1, *scene.nodes[:1]])
            case "broker" | "brokers" | "replicas":
                return rng.choice(scene.nodes)
            case "timestamp" | "session_epoch":
                return rng.choice([-1, 0])
            case "offset" | "transaction_version":
                return rng.randint(0, 1)
            case "count" | "total" | "committed_offset" | "start_offset":
                return rng.randint(2, 3)
            case "password":
                return "another password"
            case "voter_directory_id" | "replica_directory_id" | "incarnation_id" | "directories":
                return rng.randbytes(16)
        return UNKNOWN

    def _deleted(self, name, shape):
        """A topic to delete has a name or an id."""
        by_id = self._is_member and self._topic in self._scene.topic_ids
        if name == "name":
            return None if by_id else self._topic
        return self._scene.topic_ids[self._topic] if by_id else None if shape.nullable else bytes(16)
