"""A security setting is applied, or stops the start, or is reported: the whole table, in all three forms."""

import pytest

from raftkafka.adapters.system.settings_files import lint_files
from raftkafka.broker.configs.view import ConfigView
from raftkafka.metadata.image import Image
from raftkafka.operations.repair import Known, repair
from raftkafka.settings import tls
from raftkafka.settings.dynamic import not_dynamic
from raftkafka.settings.files.findings import Level
from raftkafka.settings.files.lint import lint
from raftkafka.settings.files.reading import Reading
from raftkafka.settings.files.surroundings import GivenSurroundings
from raftkafka.settings.keys import BY_NAME
from raftkafka.settings.load import UnusableSettingsError, load
from raftkafka.settings.security import logins
from raftkafka.settings.security_keys import SECURITY_KEYS, Fate, Scope

KAFKA = "org.apache.kafka.common.security"
OWN = "listener.name.client."
OF_OAUTH = f"{OWN}oauthbearer."
LISTENERS = {
    "listeners": "INNER://localhost:9091,CLIENT://localhost:9092,MUTUAL://localhost:9094",
    "listener.security.protocol.map": "INNER:PLAINTEXT,CLIENT:SASL_SSL,MUTUAL:SSL,AWAY:SSL",
    "authorizer.class.name": "StandardAuthorizer",
    "ssl.keystore.location": "node.pem",
    "ssl.truststore.location": "ca.pem",
    "sasl.enabled.mechanisms": "OAUTHBEARER,PLAIN",
    "sasl.oauthbearer.jwks.endpoint.url": "file:keys",
    "sasl.oauthbearer.expected.audience": "kafka",
    "sasl.oauthbearer.expected.issuer": "issuer",
}
OTHER_VALUES = {
    "authorizer.class.name": "",
    "super.users": "User:root",
    "allow.everyone.if.no.acl.found": "true",
    "security.inter.broker.protocol": "SSL",
    "ssl.client.auth": "required",
    "ssl.enabled.protocols": "TLSv1.3",
    "ssl.protocol": "TLSv1.2",
    "ssl.cipher.suites": "TLS_AES_128_GCM_SHA256",
    "ssl.principal.mapping.rules": "RULE:^CN=(.*)$/$1/",
    "ssl.endpoint.identification.algorithm": "",
    "ssl.allow.dn.changes": "false",
    "ssl.allow.san.changes": "false",
    "sasl.enabled.mechanisms": "SCRAM-SHA-512",
    "sasl.jaas.config": 'OAuthBearerLoginModule required ssl.truststore.location="issuer.pem";',
    "sasl.oauthbearer.jwks.endpoint.url": "https://issuer/keys",
}
"""Valid values that differ from the ones above and from the defaults. For all other keys, 7 is such a value."""
STORE_OF = {
    "ssl.keystore.key": "ssl.keystore.location",
    "ssl.keystore.certificate.chain": "ssl.keystore.location",
    "ssl.truststore.certificates": "ssl.truststore.location",
}
READ_UNDER = {
    Scope.NODE: [""],
    Scope.LISTENER: ["", OWN],
    Scope.MECHANISM: ["", OWN, OF_OAUTH],
    Scope.MECHANISM_ONLY: [OF_OAUTH],
}


def text_of(keys):
    return "".join(f"{name}={value}\n" for name, value in keys.items())


def read(more, base=LISTENERS):
    """The settings, and the findings of the lines in `more`."""
    rest = {name: value for name, value in base.items() if name not in more}
    reading = Reading(text_of(more | rest), source="s", overrides={})
    return reading.settings, [each for each in reading.findings if 0 < each.line <= len(more)]


def levels(more, base=LISTENERS):
    return [each.level for each in read(more, base)[1]]


UNCHANGED = read({})[0]


def test_the_file_of_these_tests_has_no_findings():
    assert not load(text_of(LISTENERS), source="s").notes


def test_every_parser_belongs_to_a_key_that_listeners_read():
    assert {*tls.KEYS, *logins.KEYS} == {name for name, key in SECURITY_KEYS.items() if key.parse}


@pytest.mark.long
@pytest.mark.parametrize("prefix", ["", OWN, OF_OAUTH])
def test_every_key_is_applied_or_refused_or_reported(prefix):
    for name, key in SECURITY_KEYS.items():
        is_read = prefix in READ_UNDER[key.scope]
        if is_read and ".allow.unverified." in name:
            strict = {prefix + name: "false", name.replace("allow.unverified", "expected"): ""}
            assert levels(strict) == [Level.ERROR], name
            assert levels(strict | {prefix + name: "true"}) == [], name
            continue
        base = LISTENERS | ({prefix + STORE_OF[name]: ""} if name in STORE_OF and is_read else {})
        settings, findings = read({prefix + name: OTHER_VALUES.get(name, "7")}, base)
        found = {each.level for each in findings}
        if key.fate is Fate.APPLIED and is_read:
            assert settings != read({}, base)[0], name
            assert Level.ERROR not in found, name
            continue
        wanted = Level.NOTE if key.fate is Fate.IDLE else Level.ERROR if key.guards else Level.WARNING
        assert found == {wanted}, name
        assert prefix + name in findings[0].text
        assert wanted is Level.ERROR or settings == UNCHANGED, name


@pytest.mark.long
def test_no_key_stops_a_node_whose_listeners_cannot_use_it():
    for name, key in SECURITY_KEYS.items():
        if key.scope is not Scope.NODE and name != "principal.builder.class":
            for prefix in ("", "listener.name.plaintext.", "listener.name.plaintext.plain.", "listener.name.gone."):
                if prefix + name not in BY_NAME:
                    assert levels({prefix + name: "com.example.Other"}, {}) in ([Level.NOTE], [Level.WARNING]), name


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("principal.builder.class", f"{KAFKA}.authenticator.DefaultKafkaPrincipalBuilder"),
        ("ssl.engine.factory.class", f"{KAFKA}.ssl.DefaultSslEngineFactory"),
        ("ssl.secure.random.implementation", "SHA1PRNG"),
        ("ssl.keystore.type", "pkcs12"),
        ("security.providers", ""),
        (f"{OWN}plain.sasl.server.callback.handler.class", f"{KAFKA}.plain.internals.PlainServerCallbackHandler"),
        (f"{OF_OAUTH}sasl.server.callback.handler.class", f"{KAFKA}.oauthbearer.OAuthBearerValidatorCallbackHandler"),
        (f"{OF_OAUTH}sasl.login.callback.handler.class", f"{KAFKA}.oauthbearer.OAuthBearerLoginCallbackHandler"),
    ],
)
def test_values_that_describe_what_happens_anyway_are_accepted(name, value):
    assert read({name: value}) == (UNCHANGED, [])


@pytest.mark.parametrize(
    ("name", "value", "level", "remedy"),
    [
        ("ssl.client.auht", "required", Level.ERROR, "did you mean 'ssl.client.auth'"),
        (f"{OF_OAUTH}sasl.oauthbearer.expected.audiences", "a", Level.ERROR, f"mean '{OF_OAUTH}sasl.oauthbearer.expected.audience'"),
        ("listener.name.ssl.client.auth", "required", Level.ERROR, "unknown key"),
        ("listener.name.CLIENT.ssl.client.auth", "required", Level.ERROR, f"write {OWN}ssl.client.auth"),
        ("listener.name.CLIENT.ssl.keystore.location", "node.pem", Level.WARNING, "lower case"),
        (f"{OWN}PLAIN.sasl.jaas.config", "PlainLoginModule required;", Level.ERROR, f"write {OWN}plain.sasl.jaas"),
        (f"{OWN}oauthbarer.connections.max.reauth.ms", "1", Level.ERROR, "no mechanism oauthbarer"),
        (f"{OWN}gssapi.sasl.jaas.config", "Krb5LoginModule required;", Level.NOTE, "CLIENT does not use GSSAPI"),
        (f"{OWN}plain.sasl.oauthbearer.expected.issuer", "other", Level.ERROR, f"write {OF_OAUTH}sasl."),
        ("listener.name.clinet.ssl.keystore.location", "other.pem", Level.ERROR, "no listener CLINET"),
        ("listener.name.gone.ssl.client.auth", "required", Level.ERROR, "no listener GONE"),
        ("listener.name.gone.ssl.keystore.location", "other.pem", Level.WARNING, "no listener GONE"),
        ("listener.name.away.ssl.client.auth", "required", Level.WARNING, "no listener AWAY"),
        ("listener.name.inner.ssl.client.auth", "required", Level.NOTE, "INNER does not use TLS"),
        ("sasl.jaas.config", "PlainLoginModule required;", Level.WARNING, "NAME.MECHANISM.sasl.jaas.config"),
        (f"{OWN}max.connections", "5", Level.NOTE, "all listeners alike"),
        (f"{OWN}ssl.truststore.location", "", Level.ERROR, "is empty"),
        ("authorizer.class.name", "com.example.StandardAuthorizer", Level.ERROR, "Kafka's own"),
        (f"{OF_OAUTH}sasl.server.callback.handler.class", f"{KAFKA}.plain.internals.PlainServerCallbackHandler", Level.ERROR, "with OAUTHBEARER"),
    ],
)  # fmt: skip
def test_mistakes_name_the_line_and_the_remedy(name, value, level, remedy):
    (finding,) = read({name: value})[1]
    assert finding.level is level
    assert remedy in finding.text


def test_the_longest_prefix_wins():
    key = "connections.max.reauth.ms"
    for more, plain, oauth in (({}, 1, 1), ({OWN + key: 2}, 2, 2), ({OWN + key: 2, OF_OAUTH + key: 0}, 2, 0)):
        settings, findings = read({key: 1} | more)
        assert dict(dict(settings.sasl)["CLIENT"].reauth_max_ms) == {"PLAIN": plain, "OAUTHBEARER": oauth}
        assert not findings


def test_a_listeners_name_may_have_dots():
    base = {"listeners": "A.B://localhost:9092", "listener.security.protocol.map": "A.B:SASL_PLAINTEXT"}
    settings, findings = read({"listener.name.a.b.scram-sha-256.connections.max.reauth.ms": 5}, base)
    assert (dict(settings.sasl)["A.B"].reauth_max_ms, findings) == ((("SCRAM-SHA-256", 5),), [])


def test_client_certificates_on_sasl_ssl_need_the_listeners_prefix():
    settings, (warning,) = read({"ssl.client.auth": "required"})
    assert {name: each.client_auth.value for name, each in settings.tls} == {"CLIENT": "none", "MUTUAL": "required"}
    assert warning.level is Level.WARNING
    assert f"set {OWN}ssl.client.auth=required" in warning.text
    assert not read({"ssl.client.auth": "required", f"{OWN}ssl.client.auth": "none"})[1]


def test_brokers_never_talk_in_clear_text_if_the_file_asks_for_tls():
    assert levels({"security.inter.broker.protocol": "SSL"}, {}) == [Level.ERROR]
    assert levels({"security.inter.broker.protocol": "SSL", "inter.broker.listener.name": "INNER"}) == [Level.ERROR]
    assert levels({"security.inter.broker.protocol": "TLS"}) == [Level.ERROR]


QUORUM = {
    "controller.quorum.voters": "1@localhost:9093",
    "cluster.secret.file": "secret",
    "ssl.keystore.location": "node.pem",
    "listener.security.protocol.map": "RAFT:SSL",
}


def test_raft_never_talks_in_clear_text_if_the_file_asks_for_tls():
    assert levels({"controller.listener": "RAFT://localhost:9093"}, QUORUM) == [Level.ERROR]
    assert levels({"controller.listener.names": "RAFT"}, QUORUM) == [Level.ERROR]
    observer, findings = read({"controller.listener.names": "RAFT", "node.id": 2}, QUORUM)
    assert ([name for name, _ in observer.tls], findings) == (["CONTROLLER"], [])


def test_java_options_for_tls_are_reported():
    around = GivenSurroundings(environment={"KAFKA_OPTS": "-Djavax.net.ssl.keyStorePassword=heron"})
    (note,) = load(text_of(LISTENERS), source="s", surroundings=around).notes
    assert "-Djavax.net.ssl.keyStorePassword is ignored" in note


def test_no_security_key_can_be_stored_in_the_metadata():
    for name in SECURITY_KEYS:
        assert all(not_dynamic([prefix + name]) for prefix in ("", OWN, OF_OAUTH))


def test_mapping_rules_are_checked_with_their_line():
    name = f"{OWN}ssl.principal.mapping.rules"
    for rule, level in (("RULE:(/a/", Level.ERROR), (r"RULE:^CN=(\\w+)$/$1/", Level.NOTE)):
        (finding,) = lint_files([("s", text_of({name: rule} | LISTENERS).encode())])
        assert (finding.line, finding.level) == (1, level)
        assert f"{name}: " in finding.text


def test_a_token_check_needs_an_audience_or_a_waiver():
    settings = LISTENERS | {"sasl.oauthbearer.expected.audience": ""}
    (finding,) = lint_files([("s", text_of(settings).encode())])
    assert finding.level is Level.ERROR
    assert "CLIENT has no audience to verify; set sasl.oauthbearer.expected.audience" in finding.text
    assert not load(text_of(settings | {"sasl.oauthbearer.allow.unverified.audience": "true"}), source="s").notes


def test_a_token_check_without_an_issuer_starts_with_a_warning():
    (note,) = load(text_of(LISTENERS | {"sasl.oauthbearer.expected.issuer": ""}), source="s").notes
    assert "CLIENT accepts tokens of any issuer" in note


FROM_VARIABLES = LISTENERS | {
    "config.providers": "env",
    "config.providers.env.class": "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
    f"{OWN}plain.sasl.jaas.config": 'PlainLoginModule required user_alice="${env:WORD}";',
    "ssl.key.password": "${env:WORD}",
    "num.partitions": "${env:COUNT}",
}
AROUND = GivenSurroundings(environment={"WORD": "blue-heron", "COUNT": "3\n"})


def test_any_setting_may_come_from_a_provider():
    loaded = load(text_of(FROM_VARIABLES), source="s", surroundings=AROUND)
    assert dict(loaded.settings.sasl)["CLIENT"].plain_users == (("alice", "blue-heron"),)
    assert dict(loaded.settings.tls)["CLIENT"].key_password == "blue-heron"
    assert (loaded.settings.num_partitions, loaded.notes) == (3, ())


def test_an_unresolved_placeholder_stops_the_start_and_is_a_warning_of_lint():
    with pytest.raises(UnusableSettingsError) as raised:
        load(text_of(FROM_VARIABLES), source="s")
    assert [each.line for each in raised.value.errors] == [12, 13, 14]
    found = [each for each in lint([("s", text_of(FROM_VARIABLES))]) if each.level is not Level.NOTE]
    assert [(each.line, each.level) for each in found] == [(line, Level.WARNING) for line in (12, 13, 14)]
    assert levels({"ssl.key.password": "${file:secrets:word}"}) == [Level.ERROR]
    assert levels({"metric.reporters": "${vault:a:b}"}) == [Level.NOTE]


def test_no_message_and_no_repaired_file_has_a_secret():
    keys = FROM_VARIABLES | {"log.segment.bytes": "${env:WORD}", "ssl.keystore.pasword": "${env:WORD}"}
    content = text_of(keys).encode() + b"ssl.truststore.password=blue-heron\xe9\n"
    findings = lint([("s", content)], AROUND)
    assert "not valid here" in str(findings)
    assert "heron" not in str(findings)
    (draft,) = repair([("s", content)], Known(addresses={}, is_trusted=False, secret_file="secret")).drafts
    assert draft.content == content.replace(b"pasword", b"password")


def test_describe_configs_shows_no_secret():
    secrets = (
        "ssl.keystore.password", "sasl.oauthbearer.assertion.private.key.passphrase", "delegation.token.master.key",
        "config.providers.vault.param.token", "rsm.config.aws.access.key", f"{OF_OAUTH}sasl.oauthbearer.client.credentials.client.secret",
    )  # fmt: skip
    keys = FROM_VARIABLES | dict.fromkeys(secrets, "blue-heron") | {"sasl.oauthbearer.expected.issuer": "${env:WORD}"}
    settings = load(text_of(keys), source="s", surroundings=AROUND).settings
    described = list(ConfigView(settings=settings, image=Image.empty()).of_broker())
    assert {each.name for each in described if each.is_sensitive} >= set(secrets)
    assert "heron" not in str(described)


def test_lint_reports_what_an_upgrade_changes_and_the_node_does_not():
    changed = {
        f"{OF_OAUTH}sasl.oauthbearer.expected.audience": "other",
        f"{OWN}connections.max.reauth.ms": 1000,
        f"{OWN}plain.sasl.jaas.config": "PlainLoginModule required user_alice='word';",
        "ssl.key.password": "${env:WORD}",
        "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms": 5,
        "ssl.cipher.suites": "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256",
    }
    same = {"ssl.protocol": "TLS", f"{OWN}sasl.oauthbearer.expected.issuer": "other"}
    text = text_of(changed | same | LISTENERS | {name: FROM_VARIABLES[name] for name in list(FROM_VARIABLES)[9:11]})
    findings = lint([("s", text)], AROUND)
    assert [(each.line, each.text[:8]) for each in findings] == [(line, "upgrade:") for line in range(1, 7)]
    assert not load(text, source="s", surroundings=AROUND).notes
