"""`rk schema`, and `rk produce` and `rk consume` with schemas, copies and recent records."""

from __future__ import annotations

import asyncio
import json
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from raftkafka.client.producer.producer import Producer
from raftkafka.testing import BlockingCluster
from tests.support.nodes.ports import free_port
from tests.support.rk import rk

FIELDS = [{"name": "id", "type": "int"}]
AVRO = json.dumps({"type": "record", "name": "Order", "fields": FIELDS})
STRICTER = json.dumps({"type": "record", "name": "Order", "fields": [*FIELDS, {"name": "note", "type": "string"}]})
ALL = "--from-beginning --until-end"


class Shell:
    def __init__(self, cluster: BlockingCluster) -> None:
        self.cluster = cluster

    def run(self, words: str, given: str = "", *, code: int = 0) -> subprocess.CompletedProcess[str]:
        return rk(*words.split(), servers=self.cluster.bootstrap, code=code, stdin=given)

    def documents(self, words: str, given: str = "") -> list[Any]:
        return [json.loads(each) for each in self.run(f"{words} --json", given).stdout.splitlines()]


@pytest.fixture(scope="module")
def shell() -> Iterator[Shell]:
    topics = {"encoded": 1, "recoded": 1, "source": 2, "copy": 2, "narrow": 1, "recent": 2, "marked": 1, "clean": 1}
    address = f"127.0.0.1:{free_port()}"
    settings = {"schema.registry.listener": f"HTTP://{address}"}
    with BlockingCluster(processes=True, properties=settings, topics=topics) as cluster:
        yield Shell(cluster)


def lines(*documents: object) -> str:
    return "".join(json.dumps(each) + "\n" for each in documents)


def test_a_subject_is_registered_checked_and_deleted(shell: Shell, tmp_path: Path) -> None:
    (tmp_path / "a.avsc").write_text(AVRO, encoding="utf-16")
    (first,) = shell.documents(f"schema register a/b {tmp_path / 'a.avsc'}")
    assert first == {"subject": "a/b", "version": 1, "id": first["id"], "type": "AVRO"}
    assert first in shell.documents("schema list")[0]["schemas"]
    shown = shell.run(f"schema show --id {first['id']}")
    assert json.loads(shown.stdout) == json.loads(AVRO)

    assert "missing default value (" in shell.run("schema check a/b --type avro", STRICTER, code=1).stdout
    assert "missing default value (" in shell.run("schema register a/b --type avro", STRICTER, code=1).stderr
    shell.run("schema register a/b --type avro", STRICTER.replace('"string"', '"string", "default": ""'))

    assert shell.documents("schema delete a/b/latest --permanent")[0]["deleted"] == [2]
    assert shell.documents("schema list a/b") == [{"schemas": [first]}]
    shell.run("schema delete a/b")
    shell.run("schema show a/b", code=1)
    assert shell.documents("schema delete a/b --permanent")[0]["deleted"] == [1]


def test_json_is_encoded_and_decoded_up_to_a_bad_line(shell: Shell) -> None:
    shell.run("schema register name --type avro", '"string"')
    shell.run("schema register money --type protobuf", 'syntax = "proto3"; message Money { int32 cents = 1; }')
    order = 'syntax = "proto3"; import "m.proto"; message Other {} message Order { Money price = 1; }'
    shell.run("schema register order --type protobuf --reference m.proto=money/1", order)
    options = "--subject order --message Order --key-subject name"
    given = '\ufeff12={"price":{"cents":5}}\r\n\r\nb={"price":"dear"}\r\nc={}\r\n'
    failed = shell.run(f"produce encoded --key-separator = {options}", given, code=1).stderr
    assert "line 3: the value cannot be encoded" in failed
    assert "1 lines acknowledged" in failed

    decoded = shell.run(f"consume encoded {ALL} --decode --json").stdout
    assert (json.loads(decoded)["key_decoded"], json.loads(decoded)["value_decoded"]) == ("12", {"price": {"cents": 5}})
    old_id = {"name": "__value_schema_id", "value": "\1" + "g" * 16}
    shell.run(f"produce recoded --format json {options}", lines(json.loads(decoded) | {"headers": [old_id]}))
    assert shell.documents(f"consume recoded {ALL} --decode") == [json.loads(decoded) | {"topic": "recoded"}]

    shell.run("produce encoded --format json", lines({"value_base64": "AH///wAbgA=="}, {"value": "a\x1b"}))
    for start in (ALL, "--group g --from-beginning --max-messages 3"):
        good, unknown, text = shell.run(f"consume encoded {start} --decode").stdout.splitlines()
        assert json.loads(good) == {"price": {"cents": 5}}
        assert unknown.startswith("[base64 AH///wAbgA==: ")
        assert text == "a\\x1b"


def test_a_topic_is_copied_exactly(shell: Shell) -> None:
    headers = [{"name": "h", "value": None}, {"name": "h", "value": ""}, {"name": "", "value_base64": "/w=="}]
    records: list[dict[str, Any]] = [
        {"partition": 0, "offset": 0, "timestamp": 0, "key": "", "value": None, "headers": headers},
        {"partition": 0, "offset": 1, "timestamp": -1, "key": None, "value": "", "headers": []},
        {"partition": 1, "offset": 0, "timestamp": 9, "key_base64": "gA==", "value": '{\n"a":1.0}\r\n', "headers": []},
    ]
    shell.run("produce source --format json --accept-expiry", lines(*records))
    saved = shell.run(f"consume source {ALL} --format json --decode").stdout
    shell.run("produce copy --format json --accept-expiry", saved)
    copied = sorted(shell.documents(f"consume copy {ALL}"), key=lambda each: each["partition"])
    assert copied == [{"topic": "copy"} | each for each in records]
    assert (
        "1 records name a missing partition" in shell.run("produce narrow --format json --accept-expiry", saved).stderr
    )
    assert len(shell.cluster.records("narrow")) == 3


def test_recent_records_are_found_across_partitions(shell: Shell) -> None:
    places = enumerate([0, 1, 1, 0, 1, 1, 1, 0])
    shell.run(
        "produce recent --format json --accept-expiry",
        lines(*[{"partition": p, "timestamp": n, "value": n} for n, p in places]),
    )
    assert shell.run("consume recent --last 5 --until-end").stdout.split() == list("34567")
    assert shell.run("consume recent --last 99 --max-messages 2").stdout.split() == list("01")
    assert shell.run("consume recent --last 2 --partition 0 --until-end --format offset").stdout == "0\t1\t3\n0\t2\t7\n"
    assert sorted(shell.run("consume recent --since 1970-01-01T00:00:00.005 --until-end").stdout.split()) == list("567")


def test_aborted_records_are_marked_and_not_copied(shell: Shell) -> None:
    async def write() -> None:
        async with Producer(shell.cluster.bootstrap, transactional_id="t") as producer:
            for value in (b"first", b"kept", b"lost"):
                async with producer.transaction() as transaction:
                    await producer.send("marked", value)
                    if value == b"lost":
                        await transaction.abort()

    asyncio.run(write())
    assert shell.run("consume marked --last 2 --until-end --decode").stdout == "kept\n[aborted] lost\n"
    assert shell.run("consume marked --last 2 --until-end --isolation-level read_committed").stdout == "first\nkept\n"
    saved = shell.run(f"consume marked {ALL} --json").stdout
    assert [json.loads(each).get("transaction") for each in saved.splitlines()] == [None, None, "aborted"]
    assert "1 records of aborted transactions are left out" in shell.run("produce clean --format json", saved).stderr
    assert [each.value for each in shell.cluster.records("clean")] == [b"first", b"kept"]
