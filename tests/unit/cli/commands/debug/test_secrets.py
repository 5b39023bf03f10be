"""Each rule that keeps a secret out of a bundle."""

from __future__ import annotations

import base64
import json
import tarfile
from urllib.parse import quote, quote_plus

import pytest

from raftkafka.cli.commands.debug import bundle
from raftkafka.cli.commands.debug.command import _is_about
from raftkafka.cli.commands.debug.from_cluster import http_origin, login_for
from raftkafka.cli.commands.debug.secrets import Secrets
from raftkafka.cli.commands.debug.settings import learn_settings, pairs_in, shown
from raftkafka.model.errors import ConfigurationError
from raftkafka.node.main import load_settings
from raftkafka.operations.deploy.cluster import Cluster, Node
from raftkafka.settings.parsers import optional_listener

SECRET = 'hü "n/t+er?>2'


@pytest.mark.parametrize("form", [str, quote, quote_plus, json.dumps, repr, lambda each: each.encode().hex()])
def test_a_known_secret_is_removed_in_each_form(form):
    secrets = Secrets()
    secrets.learn(f"{SECRET}\n")
    assert secrets.removed_from(f"a {form(SECRET)} b").replace('"', "").replace("'", "") == "a [hidden] b"


@pytest.mark.parametrize("encode", [base64.b64encode, base64.urlsafe_b64encode])
@pytest.mark.parametrize("user", ["a:", "ab:", "abc:"])
def test_it_is_removed_from_base64_at_each_position(encode, user):
    secrets = Secrets()
    secrets.learn(SECRET)
    assert len(secrets.removed_from(encode(f"{user}{SECRET}".encode()).decode()).replace("[hidden]", "")) <= 9


def test_a_short_secret_is_removed_only_as_a_word():
    secrets = Secrets()
    secrets.learn("kafka")
    secrets.learn("")
    assert secrets.removed_from("raftkafka got kafka") == "raftkafka got [hidden]"


@pytest.mark.parametrize(
    ("known", "text", "expected"),
    [
        (["password"], "sasl.password=hunter2 b", "sasl.[hidden]=[hidden] b"),
        (["a hunter2"], "token=a hunter2 b", "token=[hidden] b"),
        (["12345678", "5678hunter2"], "12345678hunter2 b", "[hidden] b"),
    ],
)
def test_one_secret_does_not_shield_another(known, text, expected):
    secrets = Secrets()
    for each in known:
        secrets.learn(each)
    assert secrets.removed_from(text) == expected


@pytest.mark.parametrize(
    "text",
    [
        "-----BEGIN EC PRIVATE KEY-----\nJan 1 host: hunter2\nJan 1 host: -----END EC PRIVATE KEY-----",
        "-----BEGIN PRIVATE KEY-----\\nhunter2",
        "https://user:a/b@hunter2@host/path",
        "https://hunter2@host",
        "https://user:it's-hunter2@host",
        "az://container?sv=1&sig=hunter2",
        'PlainLoginModule required user_alice="hunter2";',
        "sasl.password=hunter2",
        'password="a b\\" hunter2"',
        "{'client_secret': 'a hunter2'}",
        '{"hmac": "hunter2"}',
        "AccountKey=hunter2;",
        "Authorization: Custom hunter2",
        "sent Bearer hunter2hunter2",
        "eyJhbGciOiJub25lIn0.hunter2.",
        "ValueError: Record(key=b'hunter2', value=b\"it's hunter2\")",
    ],
)
def test_the_shape_of_a_secret_is_enough(text):
    assert "hunter2" not in Secrets().removed_from(text)


def test_ordinary_lines_stay():
    text = (
        "cannot read cluster.secret: No such file\ncluster.secret.file=/a\n1@b:9093 https://c:9644/d Bob's 'b' or 'c'\n"
        "unknown key 'num.partition'; did you mean 'num.partitions'?"
    )
    assert Secrets().removed_from(text) == text


@pytest.mark.parametrize(
    "text",
    [
        "ssl.key.password=hunter22",
        "listener.name.inside.ssl.keystore.password=hunter22",
        'listener.name.a.plain.sasl.jaas.config=a.B required user_alice="hunter22";',
        "sasl.jaas.config=a.B required clientSecret=hunter22;",
        "schema.registry.basic.auth.user.info=alice:hunter22",
        "object.store.access.key=hunter22",
        "plugin.of.others=hunter22",
    ],
)
def test_a_secret_setting_is_hidden_and_searched_for(text):
    secrets = Secrets()
    learn_settings(pairs_in(text), secrets)
    assert shown(pairs_in(text)) == f"{text.partition('=')[0]}=[hidden]\n"
    assert secrets.removed_from("got hunter22") == "got [hidden]"


@pytest.mark.parametrize(
    "text",
    [
        "schema.registry.url=http://bob:it's-hunter2@host",
        'otel.exporter.otlp.endpoint=http://bob:"hunter2@host',
        "object.store.url=s3://id:a hunter2@bucket",
        "object.store.endpoint=bob:hunter2@host",
        "num.partitions=3\\\nssl.keystore.password = hunter2",
    ],
)
def test_a_secret_in_a_harmless_setting_is_hidden(text):
    assert shown(pairs_in(text)) == f"{text.partition('=')[0]}=[hidden]\n"


def test_addresses_are_shown():
    text = "controller.quorum.voters=1@a:9093,2@b:9093\nlisteners=A://a:1,B://[::1]:2\nobject.store.url=s3://a/b\n"
    assert shown(pairs_in(text)) == text


@pytest.mark.parametrize(
    ("stray", "is_still_there"), [("Hunter2", False), ("it's-hunter2", False), ("my.hunter2", True)]
)
def test_a_password_on_a_line_of_its_own_is_removed_from_the_refusal(tmp_path, stray, is_still_there):
    text = f"node.id=1\nlog.dirs={tmp_path}\nssl.key.password=\n{stray}\n"
    (tmp_path / "server.properties").write_text(text)
    with pytest.raises(ConfigurationError, match=stray) as refusal:
        load_settings(str(tmp_path / "server.properties"))
    secrets = Secrets()
    learn_settings(pairs_in(text if is_still_there else ""), secrets)
    journal = secrets.removed_from(str(refusal.value))
    assert "unter2" not in journal


def test_comments_and_stray_lines_are_not_shown():
    text = "# was hunter2\nhunter2+A==\nhunter2.x\npin.of.others=7\nlistener.name.a.ssl.client.auth=required\n"
    stray = "# a line that is not a known setting\n"
    assert shown(pairs_in(text)) == f"{stray * 2}pin.of.others=[hidden]\nlistener.name.a.ssl.client.auth=required\n"


@pytest.mark.parametrize(
    "variables",
    [
        {"AWS_SECRET_ACCESS_KEY": "hunter22"},
        {"OTEL_EXPORTER_OTLP_HEADERS": "a=b1,authorization=Basic%20hunter22"},
        {"HTTPS_PROXY": "http://alice:hunter22@proxy"},
    ],
)
def test_secret_variables_are_searched_for(variables):
    secrets = Secrets()
    secrets.learn_variables({**variables, "HOME": "/root/home", "USE_TOKEN": "true"})
    assert secrets.removed_from("hunter22 /root/home true") == "[hidden] /root/home true"


def test_a_long_file_loses_whole_lines_and_a_failure_its_secrets(tmp_path, monkeypatch):
    monkeypatch.setattr(bundle, "FILE_BYTES_MAX", 10)
    found = bundle.Bundle()
    found.add("log", "hunter22\nlast\n")
    with found.trying("more"):
        raise OSError("hunter22 is wrong")
    found.secrets.learn("hunter22")
    assert "hunter22" not in str(found.missing())
    found.write(tmp_path / "out")
    with tarfile.open(tmp_path / "out") as archive:
        assert archive.extractfile("raftkafka-debug/log").read() == b"last\n"
        assert b"the beginning of log" in archive.extractfile("raftkafka-debug/missing.txt").read()


@pytest.mark.parametrize(
    ("url", "is_sent"), [("https://a.test:1", True), ("http://[::1]:1", True), ("http://a.test:1", False)]
)
def test_the_login_needs_tls_or_this_machine(url, is_sent):
    assert bool(login_for(url, {"sasl_plain_username": "a", "sasl_plain_password": "b"})) is is_sent


def test_the_loopback_of_a_remote_node_is_not_ours():
    assert http_origin(optional_listener("HTTP://127.0.0.1:1"), "a.test") == "http://a.test:1"
    assert http_origin(optional_listener("HTTPS://:1"), "a.test") == "https://a.test:1"


def test_the_hosts_of_a_directory_are_not_those_of_another_cluster():
    cluster = Cluster(deployment="d", nodes=(Node(node_id=1, host="a.test", votes=True),), settings={})
    assert _is_about(cluster, "b.test:9092,A.test:9092")
    assert not _is_about(cluster, "b.test:9092")
