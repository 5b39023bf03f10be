"""A node does not start on the data of release 0.2.0 with settings that admit more than they did there."""

import shutil
from contextlib import closing
from dataclasses import replace

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.adapters.system.settings_files import load_file
from raftkafka.model.errors import UnfitSettingsError
from raftkafka.model.features import SUPPORTED
from raftkafka.node.raft_contents import read
from raftkafka.node.upgrade_guard import check_migration, check_upgrade
from tests.support.archives import FROZEN, Archive
from tests.support.nodes.credentials import stranger
from tests.support.nodes.security import AUTHORIZER

RELEASE_0_2_0, RELEASE_0_3_0 = "461d662", "aa6e1b9"
OWN = "listener.name.outside."
REQUIRED = "ssl.client.auth=required"
MUTUAL = f"{OWN}{REQUIRED}\nauthorizer.class.name={AUTHORIZER}\n"
TOKENS = (
    "sasl.enabled.mechanisms=OAUTHBEARER\nsasl.oauthbearer.jwks.endpoint.url=file:/keys\n"
    "sasl.oauthbearer.allow.unverified.audience=true\n"
)
OWN_TOKENS = f"{TOKENS}{OWN}oauthbearer.sasl.oauthbearer."


@pytest.fixture
def secured(tmp_path):
    return {
        "listener.security.protocol.map": "OUTSIDE:SASL_SSL",
        "ssl.keystore.location": str(stranger(tmp_path, "node")),
        "ssl.truststore.location": str(tmp_path / "stranger-ca.pem"),
    }


@pytest.fixture
def refusal(tmp_path, secured):
    def of(lines, commit=RELEASE_0_2_0):
        if not (tmp_path / commit).exists():
            Archive(FROZEN / commit / "overdue.tar.xz").unpack(tmp_path / commit)
        [raft] = (tmp_path / commit).rglob("__cluster_metadata")
        text = "\n".join(["listeners=OUTSIDE://127.0.0.1:1", *map("=".join, secured.items()), lines])
        try:
            with closing(OsDisk()) as disk:
                check_upgrade(load_file(text.encode(), source="f").settings, disk, str(raft))
        except UnfitSettingsError as error:
            return str(error)
        return ""

    return of


def test_certificates_are_not_dropped_without_a_word_on_their_listener(refusal):
    for lines in (REQUIRED, "ssl.client.auth=REQUIRED ", f"{REQUIRED}\nallow.wider.access.after.upgrade=true"):
        assert f"set {OWN}ssl.client.auth=" in refusal(lines)
    assert not refusal(REQUIRED, RELEASE_0_3_0)


@pytest.mark.parametrize(
    ("lines", "said"),
    [
        (f"connections.max.reauth.ms=9000\n{OWN}connections.max.reauth.ms=0", "reauth"),
        (f"{OWN_TOKENS}expected.audience=a,b\nsasl.oauthbearer.expected.audience=a", "audience"),
        (f"{OWN_TOKENS}clock.skew.seconds=3600", "skew"),
        ("max.connections.per.ip=5\nmax.connections.per.ip.overrides=127.0.0.1:6", "overrides"),
        (MUTUAL + "ssl.principal.mapping.rules=RULE:CN=(.*?)/$1/", "mapping.rules"),
        (MUTUAL + "super.users=User:1.2.840.113549.1.9.1=#1603614062,CN=a", "super.users"),
        (MUTUAL + "ssl.truststore.location=DIRECTORY/node-of-a-stranger.pem", "now trusts"),
    ],
)
def test_wider_access_needs_consent(refusal, tmp_path, lines, said):
    lines = lines.replace("DIRECTORY", str(tmp_path))
    assert said in refusal(lines)
    assert not refusal(f"{lines}\nallow.wider.access.after.upgrade=true")
    assert not refusal(lines, RELEASE_0_3_0)


def test_a_node_with_an_empty_disk_needs_consent_if_another_last_ran_0_2_0(tmp_path):
    Archive(FROZEN / RELEASE_0_2_0 / "overdue.tar.xz").unpack(tmp_path)
    with closing(OsDisk()) as disk:
        stored = read(disk, str(next(tmp_path.rglob("__cluster_metadata")))).image
    text = b"node.id=9\nmax.connections.per.ip=5\nmax.connections.per.ip.overrides=127.0.0.1:6"
    settings = load_file(text, source="f").settings

    def image(**state):
        return replace(stored, brokers={key: replace(each, **state) for key, each in stored.brokers.items()})

    with pytest.raises(UnfitSettingsError, match=r"node 1 last ran release 0\.2\.0.*overrides"):
        check_migration(settings, image(fenced=True))
    check_migration(replace(settings, allow_wider_access=True), image(fenced=True))
    check_migration(settings, image(features=SUPPORTED))


def test_the_users_of_a_jaas_file_need_consent(refusal, tmp_path, monkeypatch):
    (tmp_path / "jaas").write_text('KafkaServer { PlainLoginModule required user_old="forgotten"; };')
    monkeypatch.setenv("KAFKA_OPTS", f"-Djava.security.auth.login.config={tmp_path / 'jaas'}")
    assert "PLAIN users" in refusal("")


@pytest.mark.parametrize(
    "lines",
    [
        "ssl.client.auth=requested",
        f"{REQUIRED}\n{OWN}ssl.client.auth=none",
        f"{MUTUAL}{REQUIRED}\nssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/",
        f"{OWN}connections.max.reauth.ms=9000",
        f"{OWN_TOKENS}expected.audience=a",
        f"{OWN_TOKENS}expected.issuer=a",
        "max.connections.per.ip.overrides=127.0.0.1:6",
    ],
)
def test_settings_that_are_as_strict_as_before_start(refusal, lines):
    assert not refusal(lines)


@pytest.mark.release
@pytest.mark.parametrize("is_wiped", [False, True])
async def test_every_start_is_refused_until_the_listener_has_the_key(new_cluster, secured, is_wiped):
    cluster = new_cluster(3, {})
    Archive(FROZEN / RELEASE_0_2_0 / "stopped.tar.xz").unpack(cluster.directory)
    if is_wiped:
        shutil.rmtree(cluster.place(3).directory)
    listeners = f"PLAINTEXT://{cluster.place(3).address},OUTSIDE://127.0.0.1:{cluster.more_ports().client}"
    cluster.configure(3, secured | {"listeners": listeners, "ssl.client.auth": "required"})
    cluster.start(1, 2)
    for _ in range(2):
        cluster.start(3)
        assert await cluster.exit_code(3) == 78
        assert OWN + REQUIRED in cluster.last_words(3)
    cluster.configure(3, {f"{OWN}ssl.client.auth": "required"})
    cluster.start(3)
    await cluster.ready()
