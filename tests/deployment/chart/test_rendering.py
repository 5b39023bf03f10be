"""What Helm makes of the chart, judged by Helm, the node's settings and Prometheus."""

from __future__ import annotations

import shutil
import subprocess

import pytest
import yaml

from raftkafka.operations.pod.release import Release
from raftkafka.settings.load import load
from tests.deployment.chart.charts import CHART, MONITORED, SECURE, VALUES, rendered, run, the
from tests.support.paths import ROOT

pytestmark = [pytest.mark.long, pytest.mark.skipif(not shutil.which("helm"), reason="helm is not installed")]


def settings_of(values, directory, node_id=0):
    for name, text in the("ConfigMap", rendered(values))["data"].items():
        (directory / name).write_text(text)
    release = Release.read(directory)
    return load(release.settings(node_id, release.founders, host_ip="2001:db8::1", machine="m"), source="pod").settings


@pytest.mark.parametrize("name", VALUES)
def test_helm_and_the_node_accept_the_values(name, tmp_path):
    (tmp_path / "values.yaml").write_text(yaml.safe_dump(VALUES[name]))
    run("helm", "lint", "--strict", str(CHART), "--values", str(tmp_path / "values.yaml"))
    settings = settings_of(VALUES[name], tmp_path)
    assert settings.allow_insecure_listeners == (name != "secure")


@pytest.mark.parametrize(("replicas", "factor", "in_sync"), [(1, 1, 1), (2, 2, 1), (3, 3, 2), (9, 3, 2)])
def test_replication_fits_the_replicas(replicas, factor, in_sync, tmp_path):
    settings = settings_of({"replicas": replicas}, tmp_path)
    assert (settings.default_replication_factor, settings.log.min_insync_replicas) == (factor, in_sync)


def test_the_object_store_gets_its_credentials_from_a_secret_or_the_service_account(tmp_path):
    store = {"url": "s3://history/a", "endpoint": "https://minio:9000", "region": "r-1", "existingSecret": "store"}
    values = {"objectStore": store, "serviceAccount": {"annotations": {"example.com/role": "kafka"}}}
    found = settings_of(values, tmp_path).object_store
    assert (found.url, found.endpoint, found.region) == ("s3://history/a", "https://minio:9000", "r-1")
    manifests = rendered(values)
    [container] = the("StatefulSet", manifests)["spec"]["template"]["spec"]["containers"]
    assert container["envFrom"] == [{"secretRef": {"name": "store"}}]
    accounts = [each["metadata"].get("annotations") for each in manifests if each["kind"] == "ServiceAccount"]
    assert {"example.com/role": "kafka"} in accounts
    # An upgrade with --reuse-values lacks both values.
    assert not settings_of({"objectStore": None, "serviceAccount": None}, tmp_path).object_store.is_enabled


@pytest.mark.parametrize(
    ("key", "form"),
    [
        ("ssl.key.password", "%s"),
        ("delegation.token.master.key", "%s"),
        ("schema.registry.basic.auth.user.info", "shop:%s"),
        ("listener.name.client.plain.sasl.jaas.config", 'PlainLoginModule required user_shop="%s";'),
    ],
)
def test_passwords_stay_out_of_the_config_map(key, form):
    with pytest.raises(AssertionError, match=f"a ConfigMap would show {key}"):
        rendered({"config": {key: form % "made-up"}})
    assert rendered({"config": {key: form % "${env:WORD}"}})


def test_config_turns_the_backup_on(tmp_path):
    config = {"backup.enable": True, "backup.retention.ms": 2_592_000_000}
    found = settings_of({"objectStore": {"url": "s3://history/a"}, "config": config}, tmp_path).object_store
    assert (found.backup_enable, found.backup_retention_ms) == (True, 2_592_000_000)


@pytest.mark.parametrize(
    "values", [{"config": {"object.store.secret.key": "made-up"}}, {"objectStore": {"url": "s3://key:made-up@history"}}]
)
def test_credentials_of_a_store_stay_out_of_the_config_map(values):
    with pytest.raises(AssertionError, match="objectStore"):
        rendered(values)


def test_config_overrides_defaults_with_values_of_any_type():
    config = {
        "cluster.auto.balance.enable": False,
        "default.replication.factor": 2,
        "log.retention.bytes": 50_000_000_000,
        "log.cleaner.max.compaction.lag.ms": 2**63 - 1,
        "log.cleaner.min.cleanable.ratio": 0.25,
        "log.cleanup.policy": ["compact", "delete"],
        "log.roll.jitter.ms": 0,
        "ssl.principal.mapping.rules": "RULE:^CN=(\\w+)$/$1/,\nDEFAULT",
    }
    lines = the("ConfigMap", rendered({"config": config}))["data"]["server.properties"].splitlines()
    assert set(lines) >= {
        "cluster.auto.balance.enable=false",
        "default.replication.factor=2",
        "min.insync.replicas=1",
        "log.retention.bytes=50000000000",
        f"log.cleaner.max.compaction.lag.ms={2**63 - 1}",
        "log.cleaner.min.cleanable.ratio=0.25",
        "log.cleanup.policy=compact,delete",
        "log.roll.jitter.ms=0",
        r"ssl.principal.mapping.rules=RULE:^CN=(\\w+)$/$1/,\nDEFAULT",
    }


@pytest.mark.parametrize(
    ("external", "advertised"),
    [
        ({}, ("2001:db8::1", 30093)),
        ({"host": "kafka.example.com", "nodePort": 31000}, ("kafka.example.com", 31003)),
        ({"type": "LoadBalancer", "host": "kafka-{id}.example.com"}, ("kafka-2.example.com", 9094)),
    ],
)
def test_the_external_address_of_a_pod(external, advertised, tmp_path):
    listener = settings_of(
        {"external": {"enabled": True, "allowAnonymous": True, **external}}, tmp_path, 2
    ).advertised_listeners[1]
    assert (listener.host, listener.port) == advertised


def test_client_certificates_are_a_login_for_external_access(tmp_path):
    values = {"external": {"enabled": True}, "tls": {"existingSecret": "tls"}}
    config = {"ssl.client.auth": "required"}
    assert settings_of({**values, "config": config}, tmp_path).listeners[1].name == "EXTERNAL"
    with pytest.raises(AssertionError, match="allowAnonymous"):
        rendered({**values, "config": {**config, "listener.name.external.ssl.client.auth": "none"}})


@pytest.mark.parametrize(("name", "scheme", "port"), [("secure", "HTTPS", 8081), ("large", "HTTP", 80)])
def test_the_service_leads_to_the_schema_registry(name, scheme, port, tmp_path):
    manifests, listener = rendered(VALUES[name]), settings_of(VALUES[name], tmp_path).schema_registry_listener
    ports = [port for each in manifests if each["kind"] == "Service" for port in each["spec"]["ports"]]
    (served,) = [each for each in ports if each["name"] == "registry"]
    (container,) = the("StatefulSet", manifests)["spec"]["template"]["spec"]["containers"]
    assert {"name": served["targetPort"], "containerPort": listener.port} in container["ports"]
    assert (served["port"], listener.name, listener.host) == (port, scheme, "")


@pytest.mark.parametrize("values", [{}, {"schemaRegistry": None}], ids=["default", "values of an earlier release"])
def test_the_schema_registry_is_off(values, tmp_path):
    assert settings_of(values, tmp_path).schema_registry_listener is None
    assert "name: registry" not in yaml.safe_dump(rendered(values))


def test_pods_restart_for_settings_but_not_for_replicas():
    def template(**values):
        return the("StatefulSet", rendered({**SECURE, **values}))["spec"]["template"]

    assert template(replicas=3) == template(replicas=8) != template(config={"num.partitions": 2})


def test_nothing_takes_the_pod_of_the_hook_for_a_node():
    manifests = rendered(SECURE)
    labels = the("Job", manifests)["spec"]["template"]["metadata"]["labels"]
    selectors = [each["spec"]["selector"] for each in manifests if each["kind"] == "Service"]
    selectors.append(the("PodDisruptionBudget", manifests)["spec"]["selector"]["matchLabels"])
    assert not [each for each in selectors if each.items() <= labels.items()]


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"replica": 3}, "replica"),
        ({"replicas": 0}, "replicas"),
        ({"voters": 4}, "voters"),
        ({"config": {"listeners": "PLAINTEXT://:1"}}, "the chart sets listeners itself"),
        ({"config": {"node.id": 1}}, "the chart sets node.id itself"),
        ({"config": {"schema.registry.listener": "HTTP://:8081"}}, "use schemaRegistry.enabled"),
        ({"schemaRegistry": {"enabled": True, "port": 9092}}, "schemaRegistry"),
        ({"replicas": 2, "config": {"default.replication.factor": 3}}, "needs at least that many replicas"),
        ({"users": {"superUsers": ["admin"]}}, "needs users.existingSecret"),
        ({"external": {"enabled": True}}, "set users.existingSecret, or external.allowAnonymous=true"),
        ({"external": {"enabled": True}, "tls": {"existingSecret": "tls"}}, "external.allowAnonymous"),
        ({"external": {"enabled": True}, "config": {"ssl.client.auth": "required"}}, "external.allowAnonymous"),
        ({**SECURE, "external": {"enabled": True, "type": "LoadBalancer"}}, "external.host must name"),
        ({**SECURE, "metrics": MONITORED}, "metrics.user must name"),
    ],
)
def test_mistakes_are_refused(values, message):
    with pytest.raises(AssertionError) as refusal:
        rendered(values)
    assert message in str(refusal.value).partition("\n")[2]


@pytest.mark.skipif(not shutil.which("promtool"), reason="promtool is not installed")
@pytest.mark.parametrize("cluster", ["main", pytest.param("other", marks=pytest.mark.nightly)])
@pytest.mark.timeout(600)  # promtool needs 35 s of processor time, while other parts compile beside it
def test_the_rules_pass_their_own_tests_and_ignore_other_clusters(cluster, tmp_path):
    """The series of those tests belong to the cluster `main`."""
    manifests = rendered({"metrics": {**MONITORED, "cluster": cluster}})
    (endpoint,) = the("ServiceMonitor", manifests)["spec"]["endpoints"]
    labels = {each["targetLabel"]: each.get("replacement") for each in endpoint["relabelings"]}
    assert (labels["job"], labels["cluster"]) == ("raftkafka", cluster)
    tests = shutil.copytree(ROOT / "ops" / "prometheus" / "tests", tmp_path / "tests")
    (tmp_path / "rules").mkdir()
    for name, group in zip(("recording", "alerts"), the("PrometheusRule", manifests)["spec"]["groups"], strict=True):
        (tmp_path / "rules" / f"{name}.yml").write_text(yaml.safe_dump({"groups": [group]}))
    for test in tests.iterdir():
        done = subprocess.run(["promtool", "test", "rules", test], capture_output=True, text=True, check=False)
        assert (done.returncode == 0) == (cluster == "main"), f"{test.name}: {done.stderr}"
