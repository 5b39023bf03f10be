"""The entry point of the image turns the variables of Kafka's images into settings, or says why it cannot."""

import logging
from pathlib import Path

import pytest

from raftkafka.model.errors import ConfigurationError
from raftkafka.node.main import load_settings
from raftkafka.operations.container import configuration, start, storage
from raftkafka.operations.variables import bitnami
from tests.support.nodes.credentials import stranger

SECRET = {"KAFKA_CLUSTER_SECRET": "sixteen-characters-or-more"}
VOTERS = {"KAFKA_NODE_ID": "2", "KAFKA_CONTROLLER_QUORUM_VOTERS": "1@a:9093,2@b:9093,3@c:9093"}
CONTROLLER = SECRET | VOTERS | {"KAFKA_PROCESS_ROLES": "controller", "KAFKA_LISTENERS": "CONTROLLER://:9093"}
COMBINED = {"KAFKA_LISTENERS": "PLAINTEXT://:9092,CONTROLLER://:9093"}
BOOTSTRAP = "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS"
SASL = {"KAFKA_LISTENERS": "SASL_PLAINTEXT://:9092"}
PLAIN = SASL | {"KAFKA_SASL_ENABLED_MECHANISMS": "PLAIN"}
JAAS = "KAFKA_LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG"


@pytest.fixture(autouse=True)
def own_directories(monkeypatch, tmp_path):
    """The machine that runs the tests may have Kafka's files."""
    monkeypatch.setattr(configuration, "_DIRECTORIES", (str(tmp_path),))
    monkeypatch.setattr(bitnami, "CONFIG_DIRECTORIES", (str(tmp_path),))
    monkeypatch.setattr(configuration, "read_mounts", list)


def settings_of(variables, **overrides):
    return configuration.read(variables, None, overrides).settings


def addresses(listeners):
    return ",".join(map(str, listeners))


def test_without_variables_clients_of_a_published_port_can_connect_and_one_warning_says_so(caplog):
    found = settings_of({})
    assert (addresses(found.listeners), addresses(found.advertised_listeners)) == (
        "PLAINTEXT://:9092",
        "PLAINTEXT://localhost:9092",
    )
    assert (found.log_dirs, found.http_listener) == ((Path("/var/lib/kafka/data"),), None)
    assert [each.levelno for each in caplog.records if each.levelno > logging.INFO] == [logging.WARNING]


def test_a_variable_turns_the_schema_registry_on_and_the_warning_names_it(caplog):
    assert (
        str(settings_of({"KAFKA_SCHEMA_REGISTRY_LISTENER": "HTTP://:8081"}).schema_registry_listener) == "HTTP://:8081"
    )
    [warning] = [each.getMessage() for each in caplog.records if each.levelno > logging.INFO]
    assert warning.endswith("PLAINTEXT://:9092, HTTP://:8081")


@pytest.mark.parametrize(
    "name",
    ["CONFLUENT_SCHEMA_REGISTRY_URL", "SCHEMA_REGISTRY_URL", "SCHEMA_REGISTRY_SSL_TRUSTSTORE_LOCATION"],
)
@pytest.mark.parametrize("value", ["http://registry:8081", "registry:8081"])
def test_the_registry_variables_of_other_programs_have_no_effect(name, value, caplog):
    caplog.set_level(logging.INFO)
    assert settings_of({f"KAFKA_{name}": value}) == settings_of({})
    assert f"these variables have no effect: KAFKA_{name}" in caplog.messages


def test_another_registry_is_named_explicitly():
    found = settings_of({"KAFKA_SCHEMA_REGISTRY_URL": "http://a:1", "KAFKA_CFG_SCHEMA_REGISTRY_URL": "http://b:1"})
    assert dict(found.given)["schema.registry.url"] == "http://b:1"


def test_a_node_on_a_host_ignores_the_variables(monkeypatch, tmp_path):
    monkeypatch.setenv("KAFKA_NUM_PARTITIONS", "9")
    (tmp_path / "empty").touch()
    assert dict(load_settings(str(tmp_path / "empty")).given) == {}


@pytest.mark.parametrize(
    ("variables", "key", "value"),
    [
        ({"KAFKA_CFG_NUM_PARTITIONS": "2", "KAFKA_NUM_PARTITIONS": "3"}, "num.partitions", "2"),
        ({"KAFKA_NUM_PARTITIONS": ""}, "num.partitions", None),
        ({"KAFKA_BROKER_ID": "1", "KAFKA_CFG_NODE_ID": "0"}, "node.id", "0"),
        ({"KAFKA_BROKER_ID": "-1"}, "node.id", None),
        ({"KAFKA_NODE_ID_COMMAND": "echo $((2 + 3))"}, "node.id", "5"),
        ({"KAFKA_CONTROLLER_QUORUM_VOTERS": "0@kafka:9093"}, "node.id", "0"),
        ({"KAFKA_KRAFT_CLUSTER_ID": "YWJj/w=="}, "initial.cluster.id", "YWJj_w"),
        ({"KAFKA_INITIAL_CONTROLLERS": "0@kafka:9093:bW9vc2U-aGVyb24"}, "controller.quorum.voters", "0@kafka:9093"),
        ({"KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://[::1]:19092"}, "listeners", "PLAINTEXT://:19092"),
        ({"KAFKA_LISTENERS": "PLAINTEXT://0.0.0.0:1"}, "listeners", "PLAINTEXT://:1"),
        ({"KAFKA_ADVERTISED_HOST_NAME": "k", "KAFKA_ADVERTISED_PORT": "7"}, "advertised.listeners", "PLAINTEXT://k:7"),
        ({"KAFKA_CFG_ZOOKEEPER_CONNECT": "zookeeper"}, "advertised.listeners", "PLAINTEXT://:9092"),
        ({"KAFKA_PORT": "tcp://10.0.0.1:9092", "KAFKA_SSL_SERVICE_HOST": "10.0.0.2"}, "listeners", "PLAINTEXT://:9092"),
        ({"KAFKA_LISTENER_NAME_INSIDE": "INSIDE"}, "listener.name.inside", None),
        ({"KAFKA_MESSAGE_MAX_BYTES": "200000000"}, "socket.request.max.bytes", "200000000"),
        (COMBINED | {BOOTSTRAP: "127.1:9093"}, "controller.quorum.bootstrap.servers", "localhost:9093"),
        ({"KAFKA_LOG_DIR": "/logs"}, "log.dirs", None),
        ({"KAFKA_SUPER_USERS": r"User:a\\b"}, "super.users", r"User:a\b"),
    ],
)
def test_a_variable_becomes_its_setting(variables, key, value):
    assert dict(settings_of(variables).given).get(key) == value


@pytest.mark.parametrize(
    "spelling", ["SASL__PLAINTEXT_SCRAM___SHA___256", "SASL_PLAINTEXT_SCRAM_SHA_256", "SASL_PLAINTEXT_SCRAM-SHA-256"]
)
def test_every_spelling_of_a_prefix_applies(spelling):
    [(_, sasl)] = settings_of(SASL | {f"KAFKA_LISTENER_NAME_{spelling}_CONNECTIONS_MAX_REAUTH_MS": "5"}).sasl
    assert sasl.reauth_max_ms == (("SCRAM-SHA-256", 5),)


@pytest.mark.parametrize("between", [" ", "\n", " \\\n  ", " \\ "])
def test_a_login_module_may_span_lines(between):
    [(_, sasl)] = settings_of(PLAIN | {JAAS: f'PlainLoginModule required{between}user_a="b";\n'}).sasl
    assert sasl.plain_users == (("a", "b"),)


def test_arguments_override_variables_which_override_the_file(tmp_path):
    (tmp_path / "server.properties").write_text("node.id=3\nbroker.rack=file\nnum.partitions=3\nlog.dirs=/file\n")
    found = settings_of({"KAFKA_BROKER_ID": "4", "KAFKA_BROKER_RACK": "variable"}, **{"broker.rack": "argument"})
    assert (found.node_id, found.rack, found.log_dirs) == (4, "argument", (Path("/file"),))
    (tmp_path / "server.properties").write_text("\nnum.partition=3\n")
    with pytest.raises(ConfigurationError, match=r"server\.properties:2: unknown key"):
        settings_of({})


def test_brokers_use_the_listener_named_plaintext_as_in_kafka():
    variables = {"KAFKA_ADVERTISED_LISTENERS": "HOST://localhost:1,PLAINTEXT://b:2", "KAFKA_ZOOKEEPER_CONNECT": "z"}
    found = settings_of(variables | VOTERS | SECRET | {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "HOST:PLAINTEXT"})
    assert (found.listeners[0].name, found.cluster_secret) == ("PLAINTEXT", b"sixteen-characters-or-more")
    assert "sixteen" not in str(found.given)


@pytest.mark.parametrize(
    ("variables", "bound", "advertised"),
    [
        ({}, ":0", "b:0"),
        ({"KAFKA_LISTENERS": "CONTROLLER://b:9093", "KAFKA_ADVERTISED_LISTENERS": "CONTROLLER://b:9093"}, "b:0", "b:0"),
        ({"KAFKA_INTER_BROKER_LISTENER_NAME": "INSIDE", "KAFKA_SECURITY_INTER_BROKER_PROTOCOL": ""}, ":0", "b:0"),
        ({"KAFKA_LISTENERS": "CONTROLLER://:9093,CONTROLLER_ONLY://:9094"}, ":9094", "b:0"),
    ],
)
def test_a_dedicated_controller_gets_a_listener_at_which_only_nodes_log_in(variables, bound, advertised):
    found = settings_of(CONTROLLER | variables)
    assert addresses(found.listeners) == f"CONTROLLER_ONLY://{bound}"
    assert addresses(found.advertised_listeners) == f"CONTROLLER_ONLY://{advertised}"
    assert dict(found.sasl)["CONTROLLER_ONLY"].mechanisms == ()


def test_a_dedicated_controller_encrypts_both_of_its_ports(tmp_path):
    variables = {
        "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER:SSL",
        "KAFKA_LISTENER_NAME_CONTROLLER_SSL_KEYSTORE_LOCATION": str(stranger(tmp_path, "node")),
    }
    tls = dict(settings_of(CONTROLLER | variables).tls)
    assert tls["CONTROLLER_ONLY"] == tls["CONTROLLER"]


def test_secrets_and_passwords_may_be_in_files(tmp_path):
    (tmp_path / "secret").write_text("sixteen-characters-in-a-file\n")
    files = {name: str(tmp_path / "secret") for name in ("KAFKA_CLUSTER_SECRET_FILE", "KAFKA_CLIENT_PASSWORDS_FILE")}
    wanted = configuration.read(SASL | VOTERS | files | {"KAFKA_CLIENT_USERS": "app"}, None, {})
    assert wanted.settings.cluster_secret == b"sixteen-characters-in-a-file"
    assert wanted.users == dict(wanted.settings.sasl[0][1].plain_users) == {"app": "sixteen-characters-in-a-file"}


def test_bitnamis_jaas_file_is_found(tmp_path):
    (tmp_path / "kafka_jaas.conf").write_text('KafkaServer { PlainLoginModule required user_a="b"; };')
    assert settings_of(PLAIN).sasl[0][1].plain_users == (("a", "b"),)


@pytest.mark.parametrize(
    ("more", "wanted"),
    [
        ({}, "required"),
        ({"KAFKA_TLS_CLIENT_AUTH": "none"}, "none"),
        ({"KAFKA_TLS_MY_TLS_CLIENT_AUTH": "requested"}, "requested"),
    ],
)
def test_bitnamis_certificates_demand_one_from_clients_by_default(tmp_path, more, wanted):
    (tmp_path / "certs").mkdir()
    for name in ("keystore", "truststore"):
        stranger(tmp_path, name).rename(tmp_path / "certs" / f"kafka.{name}.jks")
    variables = {"KAFKA_CFG_LISTENERS": "MY_TLS://:1", "KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP": "MY_TLS:SSL"}
    assert settings_of(variables | more).tls[0][1].client_auth.value == wanted


def test_the_users_of_format_are_created_by_the_next_start(monkeypatch, tmp_path):
    monkeypatch.setenv("HOME", str(tmp_path))
    users = ["--add-scram", 'SCRAM-SHA-256=[name="a",password="b=c"]', "--add-scram=SCRAM-SHA-512=[name=d,password=e]"]
    assert storage.main(["format", "-t", "id", *users]) == 0
    assert configuration.read(SASL | {"HOME": str(tmp_path)}, None, {}).users == {"a": "b=c", "d": "e"}
    with pytest.raises(ConfigurationError, match="without other fields"):
        storage.main(["format", "-S", "SCRAM-SHA-256=[name=a,salt=b,saltedpassword=c]"])


@pytest.mark.parametrize(
    ("variables", "said"),
    [
        ({"KAFKA_NUM_PARTITIONS": "many"}, "^KAFKA_NUM_PARTITIONS: num.partitions: "),
        (VOTERS, "needs KAFKA_CLUSTER_SECRET"),
        ({"KAFKA_CLUSTER_SECRET": "short"}, "^KAFKA_CLUSTER_SECRET: has 5 bytes"),
        (SECRET | {"KAFKA_CLUSTER_SECRET_FILE": "/secret"}, "remove one of them"),
        (SECRET | VOTERS | {"KAFKA_NODE_ID": ""}, "needs its own KAFKA_NODE_ID"),
        ({"KAFKA_NODE_ID_COMMAND": "false"}, "^KAFKA_NODE_ID_COMMAND: "),
        (CONTROLLER | {"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP": "CONTROLLER_ONLY:SSL"}, "does not encrypt"),
        (COMBINED | {BOOTSTRAP: "192.0.2.1:9093"}, "found by their ids"),
        (COMBINED | {BOOTSTRAP: "127.1:9094"}, "found by their ids"),
        ({"KAFKA_LISTENERS": "CONTROLLER_ONLY://:1"}, "is for a node with process.roles=controller"),
        ({"KAFKA_ZOOKEEPER_CONNECT": "z", "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR": "3"}, "through ZooKeeper"),
        (SECRET | {"KAFKA_ZOOKEEPER_CONNECT": "z"}, "through ZooKeeper"),
        ({"KAFKA_CREATE_TOPICS": "a:b"}, "is not NAME:PARTITIONS"),
        ({"KAFKA_SSL_CLIENT_AUHT": "required"}, "did you mean 'ssl.client.auth'"),
        ({"KAFKA_AUTHORISER_CLASS_NAME": "x"}, "did you mean 'authorizer.class.name'"),
        ({"KAFKA_LISTENER_SECURITY_PROTOCOL": "PLAINTEXT:SSL"}, "did you mean 'listener.security.protocol.map'"),
        ({"KAFKA_TLS_CLIENT_AUTHENTICATION": "required"}, "^KAFKA_TLS_CLIENT_AUTHENTICATION: "),
        ({"KAFKA_LDAP_USER_SEARCH_BASE": "dc=example"}, "not supported"),
        ({"KAFKA_CREATE_TOPIC_POLICY_CLASS_NAME": "com.example.Policy"}, "Java classes"),
        ({"KAFKA_ALLOW_INSECURE_LISTENERS": "false"}, "reachable from other hosts"),
        ({"ALLOW_PLAINTEXT_LISTENER": "no"}, "forbids the listener PLAINTEXT"),
        ({"KAFKA_LISTENERS": "SSL://:1"}, "needs a certificate"),
        ({"KAFKA_LISTENERS": "SSL://:1", "KAFKA_OPTS": "-Djdk.tls.disabledAlgorithms=RSA"}, "cannot restrict TLS"),
        (SASL | {"KAFKA_SASL_ENABLED_MECHANISMS": "GSSAPI"}, "not GSSAPI"),
        (SASL | {"KAFKA_CLIENT_USERS": "a,b", "KAFKA_CLIENT_PASSWORDS": "c"}, "one password for each user"),
    ],
)
def test_a_variable_that_cannot_be_applied_stops_the_start(variables, said):
    with pytest.raises(ConfigurationError, match=said):
        settings_of(variables)


def test_only_users_that_the_variables_have_listed_are_recorded_for_deletion(tmp_path):
    home = {"HOME": str(tmp_path)}
    (tmp_path / ".raftkafka-users").write_text('["formatted", "made-up"]\n')
    wanted = configuration.read(SASL | home | {"KAFKA_CLIENT_USERS": "a", "KAFKA_CLIENT_PASSWORDS": "b"}, None, {})
    record = tmp_path / start.LISTED_USERS
    assert (set(wanted.users), start.recorded_users(record)) == ({"a", "formatted"}, set())
    start.record_users(record, wanted.listed_users)
    assert start.recorded_users(record) == {"a"}
    record.write_text('["a')
    assert not start.recorded_users(record)


def test_a_start_names_the_users_that_the_variables_lack(caplog):
    start.warn_of_other_users({"shop"}, {"shop": "secret"})
    assert not caplog.records
    start.warn_of_other_users({"shop", "old app", "x"}, {"shop": "secret"})
    [warning] = caplog.messages
    assert warning.endswith("can still log in: old app, x. To delete one, run `rk user delete 'old app'`")
