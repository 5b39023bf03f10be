from collections import Counter
from pathlib import Path

from django.tasks import signals, task
from django.utils.html import format_html

from raftkafka.tasks import RetryLater


@task
def write_receipt(path, *, cents):
    Path(path).write_text(f"{cents / 100:.2f}")


@task
def total(prices):
    return sum(prices)


@task
def summarize(items):
    return {"title": format_html("<h1>{} items</h1>", len(items)), "counts": Counter(items)}


@task
def distinct(items):
    return set(items)


@task
async def discard_receipt(path):
    Path(path).unlink()


@task(takes_context=True)
def print_receipt(context, printer):
    if not Path(printer).is_dir():
        raise RetryLater(3600)
    Path(printer, context.task_result.id).write_text(f"attempt {context.attempt}")


@task(takes_context=True)
def note_time(context, path):
    with Path(path).open("a") as times:
        print(context.task_result.enqueued_at, file=times)


def report(task_result, **_):
    if task_result.task.name == "note_time":
        raise ConnectionError("the metrics service is down")


signals.task_finished.connect(report)
