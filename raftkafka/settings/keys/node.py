"""The keys for a node's identity, directories, listeners, rights and defaults."""

from __future__ import annotations

import re
from typing import Final

from raftkafka.settings import parsers
from raftkafka.settings.keys.key import COUNT, Key, row
from raftkafka.settings.parsers import INT64_MAX, integer

_URL: Final = re.compile(
    r"(?i:https?)://([^/?#\s]*@)?([\w.-]+|\[[\da-fA-F:.]+\])(?::(\d{1,5}))?(/[\w.~%/:-]*)?", re.ASCII
)


def registry_urls(text: str) -> str:
    """Raises ValueError, which does not repeat the text, because it may hold a password."""
    urls = [each.strip() for each in text.split(",")]
    for found in map(_URL.fullmatch, urls if text else ()):
        if found is None or not 0 < int(found[3] or 80) < 1 << 16:
            raise ValueError("must be http://HOST[:PORT][/PATH] or https://..., or several of them with commas")
        if found[1]:
            raise ValueError("must hold no password; set schema.registry.basic.auth.user.info")
    return ",".join(urls)


KEYS: Final = (
    # Identity
    row("node.id", "node_id", parsers.node_id, "id of this node, unique in the cluster; the same as `broker.id`"),
    row(
        "broker.id",
        "node_id",
        parsers.node_id,
        "id of this node, unique in the cluster; it cannot change, because the log directories store it",
    ),
    row("broker.rack", "rack", parsers.optional_word, "rack or zone; replicas are spread over racks"),
    row(
        "broker.machine",
        "machine",
        parsers.optional_word,
        "the machine that runs this node; replicas are spread over machines; default: the host of the first advertised listener",
        ours=True,
    ),
    # Directories
    row("log.dirs", "log_dirs", parsers.paths, "directories of the partition logs"),
    row("log.dir", "log_dirs", parsers.paths, "same as `log.dirs`, which takes precedence"),
    row(
        "metadata.log.dir",
        "metadata_log_dir",
        parsers.path,
        "directory of the Raft journal; default: the entry of `log.dirs` that holds the journal, or the first entry on a new node",
    ),
    # Listeners
    row(
        "listeners",
        "listeners",
        parsers.listeners,
        "addresses on which the node accepts clients and other brokers; an empty host binds every interface",
    ),
    row(
        "advertised.listeners",
        "advertised_listeners",
        parsers.listeners,
        "the addresses that clients are told to use; an empty host stands for the name of this machine. A broker never "
        "connects to a client, so clients learn a new address only if they can still reach a broker that they know. "
        "Prefer a DNS name to an address that may change",
    ),
    row(
        "allow.insecure.listeners",
        "allow_insecure_listeners",
        parsers.boolean,
        "allow non-loopback listeners without encryption or client authentication, and PLAIN without TLS on them",
        ours=True,
    ),
    row(
        "allow.wider.access.after.upgrade",
        "allow_wider_access",
        parsers.boolean,
        "start on the data of release 0.2.0 although some security settings admit more than they did there",
        ours=True,
    ),
    row(
        "http.listener",
        "http_listener",
        parsers.optional_listener,
        "address for metrics, health checks, the JSON API and the console (see [the HTTP API](http.md)); `none` disables it",
        ours=True,
    ),
    row(
        "http.allowed.hosts",
        "http_allowed_hosts",
        parsers.names,
        "host names that the HTTP listener accepts, or `*` for any; default: the loopback names, plus the hosts of "
        "`http.listener` and `advertised.listeners` if the listener is not on loopback",
        ours=True,
    ),
    row(
        "http.auth.token.file",
        "http_auth_token_file",
        parsers.path,
        "file with the access token (at least 16 bytes) for the API and the console; without a token or an authorizer, both are served on loopback only",
        ours=True,
    ),
    # Schemas
    row(
        "schema.registry.listener",
        "schema_registry_listener",
        parsers.optional_listener,
        "address of the [schema registry](../guides/schema-registry.md), such as `HTTP://localhost:8081`; default: no registry",
        ours=True,
    ),
    Key(
        name="schema.registry.url",
        section="",
        field="schema_registry_url",
        parse=registry_urls,
        meaning="another schema registry, from which the console and `rk` take the schemas of records; several URLs with commas",
        ours=True,
        is_lenient=True,  # Kafka ignores the key, so its files may have any value.
    ),
    row(
        "schema.registry.basic.auth.user.info",
        "schema_registry_user_info",
        str,
        "`USER:PASSWORD` for `schema.registry.url`",
        ours=True,
    ),
    row(
        "schema.registry.ssl.truststore.location",
        "schema_registry_truststore",
        parsers.path,
        "PEM file with the certificate authorities of `schema.registry.url`; default: the system's",
        ours=True,
    ),
    # Authorization
    row(
        "audit.log.file",
        "audit_log_file",
        parsers.path,
        "file that records denied requests, failed logins and permission changes as JSON lines; default: the node's log",
        ours=True,
    ),
    row(
        "authorizer.class.name",
        "authorizer.class_name",
        parsers.authorizer,
        "`org.apache.kafka.metadata.authorizer.StandardAuthorizer` checks every request against the ACLs, see [security](../operations/security.md)",
    ),
    row(
        "super.users",
        "authorizer.super_users",
        parsers.principals,
        "users that bypass ACL checks, as `User:name;User:name`",
    ),
    row(
        "allow.everyone.if.no.acl.found",
        "authorizer.allow_without_acls",
        parsers.boolean,
        "allow all users to access resources that have no ACL",
    ),
    # The cluster
    row(
        "controller.quorum.voters",
        "voters",
        parsers.voters,
        "the Raft listeners of the voters, as `id@host:port`; unlisted nodes are observers. If a voter's address changes "
        "in its own settings, the cluster adopts the new address",
    ),
    row(
        "controller.listener",
        "controller_listener",
        parsers.optional_listener,
        "address of this node's Raft listener; default: its entry in `controller.quorum.voters`",
        ours=True,
    ),
    row(
        "initial.cluster.id",
        "initial_cluster_id",
        parsers.cluster_id,
        "id that a new cluster gets if this node is its first controller; default: a random id. The image takes it "
        "from `CLUSTER_ID`, `KAFKA_CLUSTER_ID` or `KAFKA_KRAFT_CLUSTER_ID`, drops padding, and replaces characters "
        "other than letters, digits and `-` with `_`",
        ours=True,
    ),
    row(
        "cluster.found.again",
        "found_again",
        parsers.integer(0, parsers.INT64_MAX),
        "lets a node that has lost its data found an empty cluster; each number above 0 works once",
        ours=True,
    ),
    row(
        "cluster.secret.file",
        "cluster_secret_file",
        parsers.path,
        "file with the secret the nodes share; `rk up` writes `cluster.secret` into its data directory",
        ours=True,
    ),
    # Topics
    row("num.partitions", "num_partitions", COUNT, "default number of partitions for a new topic"),
    row(
        "default.replication.factor",
        "default_replication_factor",
        integer(1, 32_767),
        "default replication factor for a new topic; if it is not set, the number of brokers, up to 3",
    ),
    row(
        "auto.create.topics.enable",
        "auto_create_topics_enable",
        parsers.boolean,
        "create a topic on first use, which may be only a request for its metadata",
    ),
    row("delete.topic.enable", "delete_topic_enable", parsers.boolean, "allow topics to be deleted"),
    row(
        "max.incremental.fetch.session.cache.slots",
        "fetch_session_slots",
        integer(0),
        "maximum number of cached fetch sessions; 0 disables sessions",
    ),
    row(
        "fetch.memory.max.bytes",
        "fetch_memory_max_bytes",
        integer(1 << 20, INT64_MAX),
        "memory for records that fetches have read and not yet sent; followers get a quarter, and consumers the rest",
        ours=True,
    ),
    row(
        "replica.selector.class",
        "replica_selector",
        parsers.replica_selector,
        "replica that serves consumers with a `client.rack`: `LeaderSelector` for the leader, `RackAwareReplicaSelector` for the nearest replica",
    ),
    row(
        "quota.window.num",
        "quota_window_num",
        parsers.capped(2, 1_000),
        "number of windows over which a client's byte rate is measured",
    ),
    row("quota.window.size.seconds", "quota_window_size_s", integer(1, 86_400), "length of one quota window"),
    row(
        "controller.quota.window.num",
        "controller_quota_window_num",
        integer(1),
        "number of windows whose unused `controller_mutation_rate` a client may spend at once",
    ),
    row(
        "controller.quota.window.size.seconds",
        "controller_quota_window_size_s",
        integer(1),
        "length of one window of `controller_mutation_rate`",
    ),
)
