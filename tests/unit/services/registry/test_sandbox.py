"""The limits of the sandbox, with schemas that exceed them, and the life of its children."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import socket
import subprocess
import sys
from pathlib import Path

import pytest
import uvloop

from raftkafka.model.errors import StartupError
from raftkafka.schemas import sandbox as module
from raftkafka.schemas.cache import Cache
from raftkafka.schemas.errors import Code, InvalidSchemaError, LimitError, RegistryError
from raftkafka.schemas.parser import Parser, Source
from raftkafka.schemas.sandbox import Sandbox, require_libraries
from raftkafka.schemas.worker import MESSAGE_MAX_CHARS, encoded, outcome_of
from tests.support.waiting import eventually

long = pytest.mark.long
INT = Source("AVRO", '"int"')
ENDLESS = (
    "tasks:problems",
    Source("JSON", json.dumps({"properties": {"a" * 60 + "!": {}}})),
    Source("JSON", json.dumps({"patternProperties": {"^(a+)+$": {}}})),
)
"""The pattern backtracks for ever on the name of the property."""


@pytest.fixture
async def sandbox():
    before = children()
    sandbox = Sandbox()
    yield sandbox
    await sandbox.stop()
    assert children() == before


def children(parent="self"):
    pids = [int(pid) for each in Path(f"/proc/{parent}/task").glob("*/children") for pid in read(each).split()]
    return {pid for pid in pids if "schemas.worker" in read(Path(f"/proc/{pid}/cmdline"))}


def read(path):
    try:
        return path.read_text()
    except OSError:
        return ""


def is_running(pid):
    return bool(read(Path(f"/proc/{pid}/cmdline")))


async def text(sandbox, source=INT):
    return await sandbox.run("tasks:text", source, False)


def record(name, types, **more):
    fields = [{"name": f"f{index}", "type": each} for index, each in enumerate(types)]
    return {"type": "record", "name": name, "fields": fields, **more}


def test_a_message_keeps_lone_surrogates_and_huge_numbers():
    value = {"\ud800": ["a\udc00", "ü", b"\xff", -(10**5000)]}
    assert outcome_of(encoded([0, value])) == value


def test_a_cache_drops_the_least_recently_used_bytes():
    cache = Cache(25_000)
    cache.put("a", 1, 10_000)
    cache.put("b", 2, 10_000)
    assert cache.get("a") == 1
    cache.put("c", 3, 10_000)
    assert [cache.get(key) for key in "abc"] == [1, None, 3]


async def test_the_parser_asks_each_question_once():
    asked = []

    class Counting:
        async def run(self, *question):
            asked.append(question)

    parser = Parser(Counting())
    sources = [INT, INT._replace(type="JSON"), INT._replace(imports=(("a", "b"),)), INT._replace(text=" " * (2 << 20))]
    for source in sources * 2:
        await parser.ask("check_new", source, False)
        await parser.ask("check_new", source, True)
    assert len(asked) == 2 * len(sources)


async def test_enormous_references_reach_no_child():
    with pytest.raises(LimitError, match="characters with its references"):
        await Parser(None).ask("problems", INT, INT._replace(imports=(("a", " " * 1_000_000),) * 16))


def test_a_missing_library_stops_the_start(monkeypatch):
    require_libraries()
    monkeypatch.setattr(module, "_LIBRARIES", ("avro", "absent_namespace.protobuf"))
    with pytest.raises(StartupError, match=r"absent_namespace\.protobuf: pip install 'raftkafka\[registry\]'$"):
        require_libraries()


async def test_a_child_that_cannot_start_is_no_fault_of_the_schema(sandbox, monkeypatch, tmp_path):
    monkeypatch.setattr(sys, "executable", str(tmp_path / "absent"))
    with pytest.raises(RegistryError) as raised:
        await text(sandbox)
    assert raised.value.code is Code.FAILED


@long
async def test_an_endless_task_ends_and_imports_do_not_count(sandbox, monkeypatch):
    monkeypatch.setattr(module, "CPU_MAX_S", 0.08)
    with pytest.raises(LimitError, match="processor time"):
        await sandbox.run(*ENDLESS)
    assert await text(sandbox, Source("JSON", "{}")) == "{}"


@long
async def test_quick_tasks_overtake_slow_ones_and_stop_ends_those(sandbox, monkeypatch):
    monkeypatch.setattr(module, "CPU_MAX_S", 3600)
    slow = [asyncio.ensure_future(sandbox.run(*ENDLESS)) for _ in range(2)]
    await asyncio.sleep(0)
    assert await text(sandbox) == '"int"'
    assert not any(each.done() for each in slow)
    await sandbox.stop()
    assert [each.code for each in await asyncio.gather(*slow, return_exceptions=True)] == [Code.FAILED] * 2


@long
async def test_a_slow_task_ends_with_its_caller(sandbox, monkeypatch):
    monkeypatch.setattr(module, "CPU_MAX_S", 3600)
    call = asyncio.ensure_future(sandbox.run(*ENDLESS))
    [child] = await eventually(children, poll_s=0.01)
    await eventually(lambda: int(read(Path(f"/proc/{child}/stat")).split()[13]) > 5)  # ticks of processor time
    call.cancel()
    await eventually(lambda: not children())


@long
async def test_cancelled_callers_leave_each_other_caller_its_own_answer(sandbox):
    await text(sandbox)
    texts = [json.dumps({"type": "int", "n": str(n) * 50_000}, separators=(",", ":")) for n in range(30)]
    calls = [asyncio.ensure_future(text(sandbox, Source("AVRO", each))) for each in texts]
    for index in range(0, 30, 2):
        await asyncio.sleep(0)
        calls[index].cancel()
        assert await calls[index + 1] == texts[index + 1]


@long
async def test_a_killed_child_is_replaced(sandbox):
    await text(sandbox)
    [idle] = children()
    os.kill(idle, signal.SIGKILL)
    await eventually(lambda: ") Z" in read(Path(f"/proc/{idle}/stat")), poll_s=0.01)
    call = asyncio.ensure_future(sandbox.run(*ENDLESS))
    [busy] = await eventually(children, poll_s=0.01)
    os.kill(busy, signal.SIGKILL)
    with pytest.raises(RegistryError) as raised:
        await call
    assert raised.value.code is Code.FAILED
    assert await text(sandbox) == '"int"'


@long
async def test_a_child_that_gets_no_processor_time_is_no_fault_of_the_schema(sandbox, monkeypatch):
    await text(sandbox)
    monkeypatch.setattr(module, "SILENCE_MAX_S", 0.1)
    os.kill(*children(), signal.SIGSTOP)
    with pytest.raises(RegistryError, match="does not answer") as raised:
        await text(sandbox, Source("AVRO", " " * 500_000))
    assert raised.value.code is Code.FAILED


@long
async def test_an_idle_child_ends(sandbox, monkeypatch):
    monkeypatch.setattr(module, "IDLE_MAX_S", 0.01)
    for _ in range(2):
        assert await text(sandbox) == '"int"'
        await eventually(lambda: not children())


@long
async def test_the_child_outlives_the_thread_and_the_loop_of_its_first_caller(sandbox):
    assert await asyncio.to_thread(uvloop.run, text(sandbox)) == '"int"'
    first = children()
    assert await asyncio.to_thread(asyncio.run, text(sandbox)) == '"int"'
    assert children() == first != set()


PARENT = f"""
import asyncio, os, signal, sys
from raftkafka.schemas import sandbox as module
module.CPU_MAX_S = 3600
sandbox = module.Sandbox()
def ask():
    return asyncio.run(sandbox.run("tasks:text", ("JSON", "true", ()), False))
ask()
if os.fork() == 0:
    print(ask(), flush=True)
    asyncio.run(sandbox.stop())
    os._exit(0)
os.wait()
async def main():
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    print(await sandbox.run("tasks:text", ("JSON", "false", ()), False), flush=True)
    await sandbox.run(*{json.dumps(ENDLESS)})
asyncio.run(main())
"""


@long
@pytest.mark.parametrize("number", [signal.SIGKILL, signal.SIGINT])
async def test_a_busy_child_survives_a_fork_and_dies_silently_with_its_parent(number):
    command = [sys.executable, "-Wignore::DeprecationWarning", "-c", PARENT]
    parent = await asyncio.create_subprocess_exec(
        *command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, start_new_session=True
    )
    try:
        assert [await parent.stdout.readline() for _ in range(2)] == [b"true\n", b"false\n"]
        [child] = children(parent.pid)
        await eventually(lambda: ") R" in read(Path(f"/proc/{child}/stat")), poll_s=0.01)
    finally:
        os.killpg(parent.pid, number)
    assert (await parent.communicate())[0] == b""
    await eventually(lambda: not is_running(child))


OPTION = 'import "google/protobuf/descriptor.proto"; message O { optional O o = 1; }'
OPTION += "extend google.protobuf.FileOptions { optional O x = 5000; } option (x) = "
FIELDS = "".join(f"optional I f{n} = {n};" for n in range(1, 4000))
ENUMS = [{"type": "enum", "name": f"E{n}", "symbols": []} for n in range(5000)]
HOSTILE = [
    ("AVRO", json.dumps(record("R", ENUMS, namespace="n" * 400_000)), "memory"),
    ("AVRO", '{"type":"array","items":' * 5000 + '"int"' + "}" * 5000, "nested too deeply"),
    ("AVRO", json.dumps("x\n" * 100_000), "x"),
    ("AVRO", '"\ud800"', "malformed"),
    ("JSON", "[" * 1_000_000, "nested too deeply"),
    ("JSON", '{"not":' * 900 + "{}" + "}" * 900, "nested too deeply"),
    ("JSON", '{"$ref":"#/$defs/a","$defs":{"a":{"$ref":"#/$defs/b"},"b":{"$ref":"#/$defs/a"}}}', "back to itself"),
    ("PROTOBUF", "message M {" * 50_000 + "}" * 50_000, "recursion limit"),
    ("PROTOBUF", OPTION + "{o:" * 100_000 + "{}" + "}" * 100_000 + ";", "nested too deeply|too deep"),
    ("PROTOBUF", f"message {'M' * 10_000} {{ message I {{}} {FIELDS} }}", "larger than"),
    ("PROTOBUF", 'import "default";', "recursively imports"),
]


@long
async def test_hostile_schemas_get_one_short_line(sandbox):
    for kind, schema, reason in HOSTILE:
        with pytest.raises(InvalidSchemaError, match=reason) as raised:
            await text(sandbox, Source(kind, schema))
        assert len(str(raised.value)) <= MESSAGE_MAX_CHARS
        assert "\n" not in str(raised.value)
    with pytest.raises(InvalidSchemaError, match=r"^Invalid schema: TypeError"):
        await sandbox.run("tasks:text", None, False)
    assert await text(sandbox) == '"int"'


@long
async def test_shared_definitions_do_not_multiply_the_work_of_a_comparison(sandbox):
    def avro(leaf):
        schema = record("R0", [leaf])
        for n in range(1, 40):
            schema = record(f"R{n}", [schema, f"R{n - 1}"])
        return Source("AVRO", json.dumps(schema))

    def linked(leaf, level):
        definitions = {f"d{n}": level({"$ref": f"#/$defs/d{n + 1}"}) for n in range(40)}
        return Source("JSON", json.dumps({"$ref": "#/$defs/d0", "$defs": definitions | {"d40": {"type": leaf}}}))

    parser = Parser(sandbox)
    assert [each[0] for each in await parser.ask("problems", avro("int"), avro("string"))] == ["TYPE_MISMATCH"]
    assert json.loads(await parser.ask("formatted", avro("int"), "resolved")) == json.loads(avro("int").text)
    for level in (
        lambda inner: {"properties": {"a": inner, "b": inner}},
        lambda inner: {"allOf": [inner, inner | {"title": "b"}]},
        lambda inner: {"anyOf": [inner, inner | {"title": "b"}]},
    ):
        assert 0 < len(await parser.ask("problems", linked("string", level), linked("null", level))) <= 100
    wide, wider = (Source("AVRO", json.dumps(record("R", ["int"] * count))) for count in (12_000, 12_001))
    assert await parser.ask("problems", wide, wide) == await parser.ask("problems", wide, wider) == []


@long
async def test_no_schema_reads_a_file_or_url_or_runs_a_module(sandbox, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.syspath_prepend(tmp_path / "modules")
    (tmp_path / "modules").mkdir()
    (tmp_path / "modules" / "mine_pb2.py").write_text("open('ran', 'w')")
    (tmp_path / "cbor2.py").write_text("open('ran', 'w')")
    for name in ("x.proto", "default", "in"):
        (tmp_path / name).write_text("message FromFile {}")
    (tmp_path / "x.json").write_text("{}")
    before = sorted(tmp_path.rglob("*"))
    monkeypatch.setattr(sys, "path", [each for each in sys.path if each])
    names = [f"{tmp_path}/x.proto", "x.proto", f"../{tmp_path.name}/x.proto", "in", "default/../x.proto", "mine.proto"]
    for name in [*names, "google/protobuf/../../mine.proto"]:
        with pytest.raises(InvalidSchemaError, match="not found"):
            await text(sandbox, Source("PROTOBUF", f'import "{name}";'))
    for name in ("x.proto", "new/y.proto"):
        source = Source("PROTOBUF", f'import "{name}"; message M {{ optional I i = 1; }}', ((name, "message I {}"),))
        assert "optional .I i" in await text(sandbox, source)
    assert await text(sandbox, Source("PROTOBUF", "message M {}", ((f"{tmp_path}/new.proto", "message I {}"),)))
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.setblocking(False)
        for base in (f"http://127.0.0.1:{server.getsockname()[1]}/", f"{tmp_path.as_uri()}/"):
            for schema in ({"$ref": f"{base}x.json"}, {"$id": base, "$ref": "x.json"}):
                with pytest.raises(InvalidSchemaError, match="neither in the schema nor among its references"):
                    await text(sandbox, Source("JSON", json.dumps(schema)))
            assert await text(sandbox, Source("JSON", json.dumps({"$schema": f"{base}x.json"})))
        with pytest.raises(BlockingIOError):
            server.accept()
    assert sorted(tmp_path.rglob("*")) == before
