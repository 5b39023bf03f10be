"""Jobs as tables, lines and JSON. Pure."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.client.admin.partition_history import at
from raftkafka.client.jobs.results import Result
from raftkafka.client.jobs.states import FoundJob, cut, shown

HEAD: Final = ("ID", "QUEUE", "STATE", "ATTEMPTS", "TASK", "ARGUMENTS", "ERROR")
CELL_CHARS: Final = 80
LINE_CHARS: Final = 2_000


def row(job: FoundJob) -> tuple[object, ...]:
    texts = [_cut(each or "-", CELL_CHARS) for each in (job.call.task, job.arguments(CELL_CHARS), job.error)]
    return (_cut(job.call.id, LINE_CHARS), job.queue, job.state.value, job.attempts, *texts)


def summary(job: FoundJob) -> str:
    failure = f", which has failed with {_cut(job.error, LINE_CHARS)}" if job.error else ""
    return f"{job.call}({job.arguments(CELL_CHARS)}){failure}"


def lines(job: FoundJob, result: Result | None) -> list[str]:
    fields = {
        "id": job.call.id,
        "queue": job.queue,
        "state": job.state.value,
        "task": job.call.task,
        "arguments": job.arguments(LINE_CHARS) or "-",
        "attempts": job.attempts,
        "enqueued": job.call.enqueued_ms and at(job.call.enqueued_ms),
        "due": job.due_ms and at(job.due_ms),
        "record": f"offset {job.offset} of {job.place}",
        "error": job.error or (result and result.error),
        "result": shown(result.value, LINE_CHARS) if result and result.error is None else None,
    }
    return [f"{name:<11}{_cut(str(value), LINE_CHARS)}" for name, value in fields.items() if value is not None]


def document(job: FoundJob) -> dict[str, Any]:
    return {
        "id": job.call.id,
        "queue": job.queue,
        "state": job.state.value,
        "task": job.call.task,
        "args": job.call.args,
        "kwargs": job.call.kwargs,
        "attempts": job.attempts,
        "enqueued": job.call.enqueued_ms,
        "due": job.due_ms,
        "error": job.error,
        **job.place._asdict(),
        "offset": job.offset,
    }


def result_document(result: Result) -> dict[str, Any]:
    return {"value": result.value, "error": result.error}


def _cut(text: str, chars_max: int) -> str:
    return cut(text, chars_max).replace("\n", " ")
