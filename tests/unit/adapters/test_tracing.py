"""Exporting a node's spans to a collector: a real one on loopback, and ones that hang, refuse or recover."""

from __future__ import annotations

import asyncio
import math
import os
import socket
import sys
import threading
import time

import pytest
from opentelemetry.sdk import environment_variables
from opentelemetry.sdk.trace.export import SpanExporter, SpanExportResult
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
from opentelemetry.sdk.trace.sampling import ALWAYS_OFF, ALWAYS_ON, TraceIdRatioBased

from raftkafka.adapters import tracing as module
from raftkafka.adapters.tracing import OpenTelemetryTracer, Tracing
from raftkafka.adapters.tracing.export import pipeline
from raftkafka.model.errors import ConfigurationError
from raftkafka.model.ids import NodeId
from raftkafka.ports.probe import TraceStatistics
from raftkafka.ports.tracer import SpanKind
from raftkafka.settings.values import TracesExporter, TracingSettings
from tests.support.monitoring.spans import SpansInMemory, collector
from tests.support.waiting import eventually


@pytest.fixture(autouse=True)
def quick(monkeypatch):
    monkeypatch.setenv("OTEL_BSP_SCHEDULE_DELAY", "50")
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_TIMEOUT", "1")


def to(endpoint, **given):
    settings = TracingSettings(exporter=TracesExporter.OTLP, endpoint=endpoint, **{"sampled": 1.0, **given})
    return Tracing.to_collector(settings, node_id=NodeId(7))


def work(tracing, count, name="Produce"):
    for number in range(count):
        span = tracing.tracer.begin(name, SpanKind.SERVER)
        span.set("number", number)
        span.end()


async def test_spans_arrive_with_who_they_are_of(monkeypatch):
    monkeypatch.setenv("OTEL_EXPORTER_OTLP_HEADERS", "authorization=secret")
    with collector() as collecting:
        tracing = to(f"{collecting.url}/")
        work(tracing, 3)
        await eventually(lambda: len(collecting.spans) == 3)
        assert collecting.paths == {"/v1/traces"}
        assert collecting.headers["authorization"] == "secret"
        assert {(each.service, each.instance) for each in collecting.spans} == {("raftkafka", "7")}
        assert [each.attributes["number"] for each in collecting.spans] == [0, 1, 2]
        work(tracing, 2, "Fetch")
        await tracing.stop()
        assert len(collecting.named("Fetch")) == 2
        assert tracing.statistics() == TraceStatistics(exported=5, refused=0, overflowed=0)


async def test_the_variables_of_opentelemetry_count(monkeypatch):
    with collector() as collecting:
        monkeypatch.setenv("OTEL_EXPORTER_OTLP_ENDPOINT", collecting.url)
        monkeypatch.setenv("OTEL_SERVICE_NAME", "orders-log")
        monkeypatch.setenv("OTEL_TRACES_SAMPLER", "always_on")
        tracing = to("", sampled=0.0)
        work(tracing, 1)
        await tracing.stop()
        assert [each.service for each in collecting.spans] == ["orders-log"]


@pytest.mark.parametrize("empty", ["", "  "])
async def test_variables_that_are_empty_count_as_not_set(monkeypatch, caplog, empty):
    names = [name for name in vars(environment_variables) if name.startswith("OTEL_")]
    assert len(names) > 50
    for name in names:
        monkeypatch.setenv(name, empty)
    monkeypatch.setenv("OTEL_BSP_SCHEDULE_DELAY", " 50 ")
    with collector() as collecting:
        tracing = to(collecting.url)
        work(tracing, 2)
        await eventually(lambda: len(collecting.spans) == 2)
        await tracing.stop()
        assert {each.service for each in collecting.spans} == {"raftkafka"}
    assert [each.getMessage() for each in caplog.records if each.name.startswith("opentelemetry")] == []
    assert {os.environ[name] for name in names} == {empty, " 50 "}


async def test_of_many_requests_the_asked_for_share_is_kept():
    with collector() as collecting:
        tracing = to(collecting.url, sampled=0.1)
        work(tracing, 2_000)
        await tracing.stop()
        assert 100 < len(collecting.spans) < 320


@pytest.mark.long
async def test_a_dead_collector_costs_spans_and_nothing_else(monkeypatch, caplog):
    monkeypatch.setenv("OTEL_BSP_MAX_QUEUE_SIZE", "600")
    listener = socket.create_server(("127.0.0.1", 0))  # takes connections and never answers
    tracing = to(f"http://127.0.0.1:{listener.getsockname()[1]}")
    began = time.perf_counter()
    work(tracing, 5_000)
    # No span blocks: a second each would add up to hours.
    assert time.perf_counter() - began < 30
    told = tracing.statistics()
    # Pending spans are in neither count: at most one full queue plus what the exporter has taken.
    assert 5_000 - 600 - 1_200 <= told.overflowed + told.refused < 5_000
    monkeypatch.setattr(module, "STOP_MAX_S", 0.3)
    began = time.perf_counter()
    await tracing.stop()
    assert time.perf_counter() - began < 10, "a collector has ten seconds for each try"
    assert "does not answer" in caplog.text
    listener.close()
    threads = [each for each in threading.enumerate() if each.name.startswith(("Otel", "end of traces"))]
    for thread in threads:
        await asyncio.to_thread(thread.join, 20)


async def test_a_refusal_is_told_once_and_so_is_its_end(caplog):
    caplog.set_level("INFO", "raftkafka.tracing")
    with collector() as collecting:
        collecting.status = 400
        tracing = to(collecting.url)
        for batch in range(1, 4):
            work(tracing, 10)
            await eventually(lambda count=batch: tracing.statistics().refused == 10 * count)
        collecting.status = 200
        work(tracing, 1)
        await eventually(lambda: tracing.statistics().exported == 1)
        await tracing.stop()
    said = [each.message for each in caplog.records if each.name == "raftkafka.tracing"]
    assert len(said) == 2
    assert "does not take traces" in said[0]
    assert "takes traces again" in said[1]


async def test_an_exporter_that_raises_is_counted_and_goes_on():
    class Broken(SpanExporter):
        def export(self, spans):
            raise OSError("no route to host")

    tracing = Tracing(pipeline(Broken(), sampled=1.0, node_id=NodeId(1)))
    work(tracing, 3)
    await eventually(lambda: tracing.statistics().refused == 3)
    work(tracing, 2)
    await tracing.stop()
    assert tracing.statistics() == TraceStatistics(exported=0, refused=5, overflowed=0)


@pytest.mark.parametrize("use", [OpenTelemetryTracer, lambda: to("http://127.0.0.1:1")])
def test_without_the_extra_one_line_says_what_to_install(monkeypatch, use):
    for name in list(sys.modules):
        if name.startswith("opentelemetry") or name == "raftkafka.adapters.tracing.export":
            monkeypatch.delitem(sys.modules, name)
    monkeypatch.setitem(sys.modules, "opentelemetry", None)
    with pytest.raises(ConfigurationError, match=r"pip install 'raftkafka\[otel\]'") as refused:
        use()
    assert "\n" not in str(refused.value)


def test_a_variable_that_is_no_number_is_named(monkeypatch):
    monkeypatch.setenv("OTEL_BSP_MAX_QUEUE_SIZE", "many")
    with pytest.raises(ConfigurationError, match="many"):
        to("http://127.0.0.1:1")


def test_the_result_of_the_sdk_is_what_is_counted():
    assert {each.name for each in SpanExportResult} == {"SUCCESS", "FAILURE"}


@pytest.mark.parametrize(
    ("variables", "share"),
    [
        ({}, 0.1),
        ({"OTEL_TRACES_SAMPLER": "traceidratio", "OTEL_TRACES_SAMPLER_ARG": "0.5"}, 0.5),
        ({"OTEL_TRACES_SAMPLER": "parentbased_traceidratio", "OTEL_TRACES_SAMPLER_ARG": "0.5"}, 0.5),
        ({"OTEL_TRACES_SAMPLER": "always_off"}, 0),
        ({"OTEL_TRACES_SAMPLER": "parentbased_always_off"}, 0),
        ({"OTEL_TRACES_SAMPLER": "always_on"}, 1),
        ({"OTEL_SDK_DISABLED": "true"}, 0),
    ],
)
async def test_a_draw_tells_the_decision_of_the_sampler(monkeypatch, variables, share):
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    tracing = Tracing(pipeline(InMemorySpanExporter(), sampled=0.1, node_id=NodeId(1)))
    tracer = tracing.tracer
    drawn = [trace_id for _ in range(2_000) if (trace_id := tracer.draw())]
    assert abs(len(drawn) - 2_000 * share) <= 6 * math.sqrt(2_000 * share * (1 - share))
    assert all(tracer.begin_trace("Produce", each).is_recording for each in drawn)
    if share < 1:
        with tracer.unsampled():
            assert not any(tracer.begin("commit metadata", SpanKind.INTERNAL).is_recording for _ in range(200))
    await tracing.stop()


def test_a_sampler_of_another_kind_sees_every_request():
    class OnlyFetches(TraceIdRatioBased):
        def should_sample(self, parent_context, trace_id, name, **more):
            return (ALWAYS_ON if name == "Fetch" else ALWAYS_OFF).should_sample(parent_context, trace_id, name)

    tracer = SpansInMemory(OnlyFetches(0)).tracer
    assert all(tracer.draw() for _ in range(100))
    assert tracer.begin_trace("Fetch", tracer.draw()).is_recording
    assert not tracer.begin_trace("Produce", tracer.draw()).is_recording
