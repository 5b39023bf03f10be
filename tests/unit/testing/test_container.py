"""Code written for testcontainers runs with `KafkaContainer` after one import is changed."""

import pytest
from confluent_kafka import Producer

from raftkafka.testing import ClusterError, KafkaContainer, NoEffectWarning
from raftkafka.testing.ports import ReservedPort
from tests.secure_cluster import stranger


def partitions(container, topic):
    producer = Producer({"bootstrap.servers": container.get_bootstrap_server()})
    return len(producer.list_topics(topic, timeout=30).topics[topic].partitions)


def test_variables_become_settings_and_topics(tmp_path):
    (tmp_path / "env").write_text('\ufeff# topics\r\nexport KAFKA_CREATE_TOPICS="a:2:1,b:1:1:compact" # two\r\n')
    container = KafkaContainer("confluentinc/cp-kafka:7.6.0").with_kraft().with_env("KAFKA_CFG_NUM_PARTITIONS", 4)
    with container.with_env_file(tmp_path / "env") as kafka:
        assert (partitions(kafka, "a"), partitions(kafka, "new")) == (2, 4)
        assert kafka.get_bootstrap_server() == f"{kafka.get_container_host_ip()}:{kafka.get_exposed_port(9093)}"
        assert b"connects to node 1" in kafka.get_logs()[0]
    with pytest.raises(ClusterError, match="does not run"):
        kafka.get_bootstrap_server()
    kafka.stop()


def test_calls_for_docker_are_accepted_and_say_so():
    variables = {"KAFKA_HEAP_OPTS": "-Xmx1g", "KAFKA_ZOOKEEPER_CONNECT": "zk:2181", "KAFKA_LISTENERS": "A://:1"}
    with pytest.warns(NoEffectWarning) as caught, KafkaContainer(mem_limit="1g").with_name("k").with_envs(**variables):
        pass
    subjects = [str(each.message).partition(" has no effect")[0] for each in caught]
    assert subjects == ["the argument mem_limit", "with_name()", *[f"the variable {name}" for name in variables]]


def test_they_do_not_fail_a_suite_whose_warnings_are_errors(caplog):
    KafkaContainer().with_network(object())
    assert "with_network() has no effect" in caplog.text


def test_a_secured_listener_reads_its_keys_from_a_volume(tmp_path):
    keystore = stranger(tmp_path, "node", hosts=("127.0.0.1",))
    container = KafkaContainer(listener_name="OUTSIDE", security_protocol="SASL_SSL").with_envs(
        KAFKA_SSL_KEYSTORE_LOCATION=f"/secrets/{keystore.name}",
        KAFKA_SSL_TRUSTSTORE_LOCATION="/secrets/stranger-ca.pem",
        KAFKA_SASL_ENABLED_MECHANISMS="PLAIN",
        KAFKA_LISTENER_NAME_OUTSIDE_PLAIN_SASL_JAAS_CONFIG='PlainLoginModule required\n user_app="secret";',
    )
    with container.with_volume_mapping(tmp_path, "/secrets") as kafka:
        login = {"sasl.mechanism": "PLAIN", "sasl.username": "app", "sasl.password": "secret"}
        tls = {"security.protocol": "SASL_SSL", "ssl.ca.location": str(tmp_path / "stranger-ca.pem")}
        producer = Producer({"bootstrap.servers": kafka.get_bootstrap_server(), **tls, **login})
        producer.produce("t", b"a")
        assert kafka.cluster.records("t", at_least=1)[0].value == b"a"
        assert "connects to node 1 as app" in kafka.cluster.story()


def test_a_fixed_port_serves_one_suite_at_a_time():
    port = ReservedPort()
    with KafkaContainer().with_bind_ports("9093/tcp", port.number) as first:
        port.release()
        assert first.get_exposed_port(9093) == port.number
        with pytest.raises(ClusterError, match=rf"^port {port.number} cannot be used .*is another suite running\?$"):
            KafkaContainer().with_bind_ports(9093, port.number).start()
        assert partitions(first, "t") == 1
