"""`rk lint --fix` shows every change, and writes files only when no questions or errors remain."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from raftkafka.cli.main import main

OPEN = "broker.id={0}\r\nlisteners=PLAINTEXT://:9092\r\nadvertised.listeners=PLAINTEXT://10.0.0.1:9092\r\n"
ANSWERS = ["--address", "1=10.0.0.1", "--address", "2=10.0.0.2", "--trusted-network"]


@pytest.fixture
def files(tmp_path: Path) -> list[Path]:
    found = [tmp_path / f"server-{each}.properties" for each in (1, 2)]
    for at, file in enumerate(found, 1):
        file.write_bytes(OPEN.format(at).encode())
    return found


def fix(files: list[Path], *options: str) -> int:
    return main(["lint", "--fix", *map(str, files), *options])


def test_questions_come_in_one_line_and_nothing_is_written(files, capsys):
    before = [file.read_bytes() for file in files]
    assert fix(files) == 1
    captured = capsys.readouterr()
    assert captured.err.count("\n") == 1
    assert "add --address 1=HOST --address 2=HOST --certs certs" in captured.err
    assert f"{files[1]}:3: error: advertised.listeners: broker 2 advertises" in captured.out
    assert [file.read_bytes() for file in files] == before
    assert len(list(files[0].parent.iterdir())) == 2


def test_a_dry_run_shows_what_is_written_without_it(files, capsys):
    before = files[1].read_bytes()
    assert fix(files, "--dry-run", *ANSWERS) == 0
    shown = capsys.readouterr().out
    assert {"-advertised.listeners=PLAINTEXT://10.0.0.1:9092", "+advertised.listeners=PLAINTEXT://10.0.0.2:9092"} <= {
        *shown.splitlines()
    }
    assert f"{files[1]}:3: fix: advertised.listeners=PLAINTEXT://10.0.0.2:9092: the address of node 2" in shown
    assert files[1].read_bytes() == before
    assert fix(files, *ANSWERS) == 0
    assert "2 files written" in capsys.readouterr().out
    assert Path(f"{files[1]}.orig").read_bytes() == before
    secret = files[0].parent / "cluster.secret"
    assert secret.stat().st_mode & 0o777 == 0o600
    for file in files:
        assert main(["broker", "--check", str(file)]) == 0
        assert f"cluster.secret.file={secret}\r\n".encode() in file.read_bytes()
    assert fix(files) == 0
    assert "nothing has to be changed" in capsys.readouterr().out


def test_an_earlier_copy_is_kept(files):
    for count, name in enumerate(["server-1.properties.orig", "server-1.properties.orig.2"], 1):
        files[0].write_text(f"log.retention.hour={count}\n")
        assert fix(files[:1]) == 0
        assert (files[0].parent / name).read_text() == f"log.retention.hour={count}\n"


def test_nothing_is_written_while_an_error_is_left(files, capsys):
    files[0].write_text("log.retention.hour=5\nxyzzy=1\n")
    assert fix(files[:1]) == 1
    assert "only you can correct this: unknown key 'xyzzy'" in capsys.readouterr().err
    assert files[0].read_text() == "log.retention.hour=5\nxyzzy=1\n"


def test_what_is_no_text_is_named(files, capsys):
    files[1].write_bytes(b"\x7fELF\0\1\2\3\0\0")
    assert fix(files) == 2
    assert f"{files[1]} is no text file" in capsys.readouterr().err


def test_json_has_the_same(files, capsys):
    assert fix(files, "--json", "--dry-run", *ANSWERS) == 0
    document = json.loads(capsys.readouterr().out)
    assert document["errors"] == 3
    assert (document["left"], document["questions"], document["written"]) == ([], [], [])
    assert [each["line"] for each in document["fixes"] if each["file"] == str(files[1])] == [None, None, 3, None]
    assert document["diff"].startswith(f"--- {files[0]}\n+++ {files[0]}\n@@")


@pytest.mark.parametrize(
    "options",
    [["--dry-run"], ["--address", "1=a"], ["--trusted-network"], ["--secret-file", "s"], ["--fix", "--address", "a=b"]],
)
def test_wrong_usage(files, options, capsys):
    assert main(["lint", str(files[0]), *options]) == 2
    assert capsys.readouterr().err.count("\n") == 1


def test_certificates_are_not_announced_if_none_are_needed(tmp_path, capsys):
    files = [tmp_path / f"server-{each}.properties" for each in (1, 2)]
    for at, file in enumerate(files, 1):
        file.write_text(f"broker.id={at}\nlisteners=PLAINTEXT://127.0.0.1:909{at}\n")
    assert fix(files, "--certs", str(tmp_path / "certs"), "--address=1=127.0.0.1", "--address=2=127.0.0.1") == 0
    out, err = capsys.readouterr()
    assert "2 files written" in out
    assert "--certs has no effect" in err
    assert "has the certificates" not in err


SECRETS = [
    "ssl.keystore.password=hunter2",
    "ssl.keystore.pasword=hunter2",
    "ssl.key.password hunter2",
    "ssl.key.password=hunter2\\u12",
    "ssl.key.password=hun\\\n  hunter2",
    "ssl.key.pw=hunter2\xe9",
    "#ssl.key.password=hunter2",
    "# The admin logs in with hunter2.",
    'listener.name.a.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\\n user_a="hunter2";',
    'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required\n  password="hunter2"\n  user_a="hunter2";',
    'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\ \n  user_a="hunter2";',
    "ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nMIIEvQhunter2IBADANBgkqhkiG9w0BAQEFAASC\n-----END PRIVATE KEY-----",
    'schema.registry.basic.auth.user.info="a:hunter2"',
    "schema.registry.basic.auth.user.inf=a:hunter2",
    "confluent.metadata.basic.auth.user.info=a:hunter2",
    'schema.registry.url="https://a:hunter2@registry"',
    "schema.registry.urll=https://a:hunter2@registry",
    "schema.registry.url=ftp://a:hunter2@registry",
    "otel.exporter.otlp.endpoint=htp://collector/?token=hunter2",
    "sasl.oauthbearer.jwks.endpoint.url=htp://a:hunter2@issuer",
    "object.store.endpoint=ftp://a:hunter2@store",
    "object.store.url=s4://a:hunter2@bucket",
    "rsm.config.storage.key=hunter2",
    "num.partitions=1\\\nssl.key.password=hunter2",
]


@pytest.mark.parametrize("options", [[], ["--json"]])
@pytest.mark.parametrize("secret", SECRETS)
def test_no_secret_is_printed(files, capsys, secret, options):
    files[0].write_bytes(f"log.retention.hour=5\n{secret}\nlog.segment.byte=2000000\n".encode("latin-1"))
    fix(files[:1], "--dry-run", *options)
    out, err = capsys.readouterr()
    assert "+log.retention.hours=5" in out
    assert "hunter2" not in out + err
