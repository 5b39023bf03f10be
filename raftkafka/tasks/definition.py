"""The `task` decorator, and the tasks that it makes.

Invariant: `enqueue` returns only after the job is stored, and stores no job whose arguments do not fit its function.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import datetime
from functools import partial, update_wrapper
from inspect import isasyncgenfunction, isfunction, isgeneratorfunction, unwrap
from operator import methodcaller
from types import FunctionType
from typing import Any, NamedTuple, Protocol, Self, TypedDict, Unpack, cast, overload

from raftkafka.client.handlers import signature_of
from raftkafka.client.jobs.calls import DEFAULT_QUEUE, Call
from raftkafka.client.producer.due_times import Delay, due_ms_of
from raftkafka.client.types import WallClock
from raftkafka.tasks.cron import Cron
from raftkafka.tasks.diversions import DIVERSIONS
from raftkafka.tasks.job import Enqueued, Job
from raftkafka.tasks.limits import limits_of, seconds_of
from raftkafka.tasks.registry import REGISTRY, Entry, path_of
from raftkafka.tasks.rules import rules_of, unique_of
from raftkafka.tasks.sending import ENQUEUE_TIMEOUT_S, Sending, new_call
from raftkafka.tasks.storing import run_and_store


class _Options(NamedTuple):
    """The arguments of `using`."""

    delay: Delay | None = None
    at: datetime | None = None
    enqueue_timeout: float = ENQUEUE_TIMEOUT_S
    unique: str | None = None


_Job = tuple[Call, bytes | None]
"""With the key of its record."""


class Task[**P, R]:
    """A plain or async function that a worker can run. Calling the task calls the function here and now.

    Only `task` makes it. `name` stands in the records of its jobs, which go to the topic `tasks.QUEUE`.
    """

    def __init__(self, function: Callable[P, R], entry: Any) -> None:
        update_wrapper(self, function)
        self.name: str = entry.name
        self.queue: str = entry.queue
        self._function = function
        self._entry: Entry = entry
        self._signature = signature_of(function)
        self._fitting_shape: tuple[object, ...] = ()
        """The number of arguments and the keywords of the last call that fitted the signature."""
        self._options = _Options()
        self._base: Self | None = None
        """The task of which `using` has made this copy."""

    def __repr__(self) -> str:
        return f"<task {self.name}>"

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        return self._function(*args, **kwargs)

    def __reduce__(self) -> str | tuple[Any, ...]:
        """A task is pickled by its name in its module, as a function is."""
        if self._base is None:
            return self._function.__qualname__
        return methodcaller("using", **self._options._asdict()), (self._base,)

    def using(
        self,
        *,
        delay: Delay | None = None,
        at: datetime | None = None,
        enqueue_timeout: Delay | None = None,
        unique: str | None = None,
    ) -> Self:
        """A copy whose jobs are due `delay` (a timedelta, or seconds) after their `enqueue`, or `at` an aware datetime.

        `enqueue_timeout` limits the wait for the cluster, which is 15 s by default. What is left out stays as it is.

        The task's jobs with the same `unique` key that wait together lead to one run. A delayed job may still run
        beside one that already waited in the queue. The task cannot have `result=True`, and `cancel` works only while
        the job is delayed.
        """
        options = self._options
        if delay is not None or at is not None:
            due_ms_of(delay, at, WallClock().now_ms())
            options = options._replace(delay=delay, at=at)
        if enqueue_timeout is not None:
            options = options._replace(enqueue_timeout=seconds_of("enqueue_timeout", enqueue_timeout))
        if unique is not None:
            unique_of(self.name, unique)
            if self._entry.stores_results:
                raise ValueError("a task with result=True cannot be unique: a job that another replaces has no result")
            options = options._replace(unique=unique)
        changed = object.__new__(type(self))
        changed.__dict__.update(self.__dict__, _options=options, _base=self._base or self)
        return changed

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> Enqueued:
        """Store a job that calls the function with these arguments. It blocks until the cluster has acknowledged.

        Arguments arrive equal in value and type. They may be None, bool, int, finite float, str, lists, tuples, and
        dicts with str keys, nested up to 100 levels. A subclass such as an enum is refused. A job of more than 1 MiB as
        JSON raises ApiError with MESSAGE_TOO_LARGE.

        Raises:
            TypeError: the arguments do not fit the function, or are not JSON.
            ValueError: the task's name does not identify its function.
            ConfigurationError: the queue belongs to another application, this one needs a name, or the queue cannot
                provide `serial`, `unique` or `rate`.
            RaftKafkaError: as from `BlockingProducer.send_and_wait`. After a timeout, the job may still be stored.
        """
        return self._sending([self._call(args, kwargs)]).wait()[0]

    async def aenqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> Enqueued:
        """`enqueue` for code on an event loop. After a cancellation, the job may still be stored."""
        return (await self._sending([self._call(args, kwargs)]).await_all())[0]

    def enqueue_many(self, arguments: Iterable[tuple[Any, ...] | dict[str, Any]], /) -> list[Enqueued]:
        """`enqueue` for each tuple of arguments, or dict of keyword arguments, with few requests.

        If one of them is wrong, nothing is enqueued. After an error of the cluster, any of the jobs may be stored.
        """
        return self._sending(self._calls(arguments)).wait()

    async def aenqueue_many(self, arguments: Iterable[tuple[Any, ...] | dict[str, Any]], /) -> list[Enqueued]:
        """`enqueue_many` for code on an event loop."""
        return await self._sending(self._calls(arguments)).await_all()

    def job(self, job_id: str, /) -> Job:
        """The job with this id in the task's queue."""
        return Job(job_id, self.queue)

    def _calls(self, arguments: Iterable[object]) -> list[_Job]:
        calls = []
        for each in arguments:
            if not isinstance(each, tuple) and type(each) is not dict:
                raise TypeError(f"the arguments of each job must be a tuple or a dict, not {type(each).__name__}")
            calls.append(self._call(tuple(each), {}) if isinstance(each, tuple) else self._call((), each))
        return calls

    def _call(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> _Job:
        entry, key, shape = self._entry, None, (len(args), *kwargs)
        if shape != self._fitting_shape or entry.rules.serial is not None:
            try:
                bound = self._signature.bind(*args, **kwargs)
            except TypeError as error:
                raise TypeError(f"the arguments do not fit task {self.name}: {error}") from None
            key, self._fitting_shape = entry.rules.key_in(bound), shape
        entry.check_name(stays_here=bool(DIVERSIONS))
        return new_call(self.name, args, kwargs, entry.application), key

    def _sending(self, jobs: Sequence[_Job]) -> Sending:
        (delay, at, timeout_s, unique), rules = self._options, self._entry.rules
        if unique is not None:
            rules = rules._replace(unique=unique_of(self.name, unique))
        if rules.rate is not None:
            REGISTRY.rate_of(self._entry.topic)
        calls, keys = [call for call, _ in jobs], [key for _, key in jobs]
        return Sending(calls, self._entry.topic, delay=delay, at=at, timeout_s=timeout_s, rules=rules, keys=keys)


class _Decorator(Protocol):
    def __call__[**P, R](self, function: Callable[P, R], /) -> Task[P, R]: ...


class TaskOptions(TypedDict, total=False):
    """The keyword arguments of `task`, beside `name` and `queue`. That function describes them."""

    retries: int | None
    backoff: Delay | None
    timeout: Delay | None
    cron: str | None
    zone: str | None
    result: bool
    serial: str | None
    rate: str | None


@overload
def task[**P, R](
    function: Callable[P, R],
    /,
    *,
    name: str | None = None,
    queue: str = DEFAULT_QUEUE,
    **options: Unpack[TaskOptions],
) -> Task[P, R]: ...
@overload
def task(*, name: str | None = None, queue: str = DEFAULT_QUEUE, **options: Unpack[TaskOptions]) -> _Decorator: ...
def task[**P, R](
    function: Callable[P, R] | None = None,
    /,
    *,
    name: str | None = None,
    queue: str = DEFAULT_QUEUE,
    **options: Unpack[TaskOptions],
) -> Task[P, R] | _Decorator:
    """Register a function as a task: `@task`, or `@task(name=..., queue=...)`.

    The default name is MODULE.FUNCTION. A task that uses the variables of an enclosing function needs a `name`, as
    under a decorator without `functools.wraps`. A `Delay` is a timedelta, or a number of seconds. The options are:

    - `retries`, `backoff`: how often a job that raises is tried again, and the longest wait before the first retry. The
      wait doubles up to an hour, and each is shortened at random by up to half. If you pass only one of the two, the
      defaults are 4 retries and 3 s. With neither, the group's retries apply.
    - `timeout`: after this time, an attempt is ended and fails with TimeoutError. It must not exceed the worker's
      `--max-hold-ms`.
    - `cron`, `zone`: an expression such as "30 2 * * *", at whose times in the time zone (default UTC) a job without
      arguments is enqueued. A sixth field in front has the seconds.
    - `result`: the returned value is stored for `Job.result`, for 7 days in the topic `tasks-results.QUEUE`. It is
      checked like an argument, and one that fails the check gives the job a dead letter.
    - `serial`: the name of a parameter that takes a str or an int. The jobs of a queue with the same value in it run
      one at a time, and in order. It excludes `retries`, `backoff` and `cron`.
    - `rate`: the most jobs that all workers together get from the queue, such as "10/s". The task needs a queue other
      than the default one, and the tasks of a queue must not have different rates.

    A periodic job has the id TASK@TIME, such as `shop.report@2030-01-01T01:30:00Z`. A new task or a changed expression
    begins at the start of its first worker. A task that was removed and brought back catches up, because the topic
    `tasks-cron.QUEUE` has its last time. If daylight saving skips a fixed time, the job runs right after the gap. If it
    repeats the time, the job runs once. An expression whose minute or hour begins with `*` follows the clock.

    The last worker that starts sets the queue's rate. Waiting for it costs no attempt, and a cancelled job still uses
    its part. After a failover, or a minute without workers and jobs, the first job waits for one interval.

    Raises:
        TypeError: the function cannot be a task, or an option is unknown.
        ValueError: the name is taken, the queue's name does not fit a topic, or an option is wrong.
    """
    if unknown := options.keys() - TaskOptions.__optional_keys__:
        raise TypeError(f"task() has no option {min(unknown)!r}")
    if function is None:
        return cast("_Decorator", partial(task, name=name, queue=queue, **options))
    if not isfunction(function) or function.__name__ == "<lambda>":
        raise TypeError(f"a task must be a function that `def` has made, not {function!r}. Pass options by keyword")
    if isgeneratorfunction(function) or isasyncgenfunction(function):
        raise TypeError("a task must not yield: calling a generator function does not run its body")
    if name is not None and not (isinstance(name, str) and name):
        raise ValueError(f"a task's name must be a non-empty str, not {name!r}")
    limits = limits_of(options.get("retries"), options.get("backoff"), options.get("timeout"))
    cron = _cron_of(function, options.get("cron"), options.get("zone"))
    entry = Entry(
        name or path_of(function), function, queue=queue, module=function.__module__, limits=limits, cron=cron
    )
    entry.rules = rules_of(signature_of(function), queue, options.get("serial"), options.get("rate"))
    if entry.rules.serial is not None and limits.retries is not None:
        raise ValueError(
            "a serial job keeps its place, so it is retried with the group's back-off: leave out retries and backoff"
        )
    if entry.rules.serial is not None and cron is not None:
        raise ValueError("a task with cron has no arguments, so it cannot be serial")
    if type(stores_result := options.get("result", False)) is not bool:
        raise TypeError(f"result must be True or False, not {stores_result!r}")
    if stores_result:
        entry.run, entry.stores_results = partial(run_and_store, function), True
    entry.is_named = name is not None or _has_own_path(function)
    REGISTRY.add(entry)
    return Task(function, entry)


def _cron_of(function: FunctionType, expression: str | None, zone: str | None) -> Cron | None:
    if expression is None:
        if zone is not None:
            raise ValueError("zone applies only to a task with cron")
        return None
    try:
        signature_of(function).bind()
    except TypeError as error:
        raise TypeError(f"a task with cron is called without arguments: {error}") from None
    return Cron(expression, zone)


def _has_own_path(function: FunctionType) -> bool:
    """A decorator or a factory makes many functions with one path, and each process may have made another of them."""
    inner = unwrap(function)
    has_variables = any(getattr(inner, each, None) for each in ("__closure__", "__defaults__", "__kwdefaults__"))
    return "<locals>" not in function.__qualname__ or not has_variables
