"""Prepares the queues and the group of `rk worker`, and says what it has done."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress

from raftkafka.cli.commands.worker import default_group, retry_options
from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.job_topics import is_refusal
from raftkafka.client.jobs.calls import DEFAULT_GROUP
from raftkafka.client.jobs.results import provide_results
from raftkafka.client.share.group_setup import GroupSetup
from raftkafka.model.errors import ApiError, ConfigurationError
from raftkafka.model.queues import QUEUE_PREFIX, groups_of, marks_topic, results_topic
from raftkafka.operations.terminal.output import say, sentence
from raftkafka.tasks.application import VARIABLE
from raftkafka.tasks.gate import Gate
from raftkafka.tasks.queues import Queue, check_known
from raftkafka.tasks.registry import REGISTRY


async def prepare(
    admin: Admin, group: str, topics: Sequence[str], queues: Mapping[str, Collection[str]], given: Mapping[str, str]
) -> None:
    """`queues` has the applications of the tasks' topics, and `given` the configs that the worker's options ask for.

    Raises:
        ApiError: the cluster does not respond, the user may not describe the group, or `given` is refused.
        ConfigurationError: a queue belongs to another application or cannot obey its tasks' options, or this
            application needs a name.
    """
    await admin.describe_groups([group])
    for topic in topics:
        if topic in queues:
            await _provide(admin, topic, group, _only(queues[topic], topic))
    await retry_options.apply(admin, group, given)
    known = {each.name for each in await admin.known_topics(topics)}
    for topic in topics:
        if topic not in known:
            say(f"the topic {topic} does not exist yet, or this user may not read it")
    setup = GroupSetup(admin, group, note=say, warn=say)
    if await setup.configure(topics, given):
        await setup.start_at_earliest(topics)


async def prepare_jobs(admin: Admin, gate: Gate, topics: Sequence[str]) -> bool:
    """Provide the marks and the results of the queues among these topics.

    Returns whether the worker will heed all cancellations.
    """
    queues, watched = [each for each in topics if each.startswith(QUEUE_PREFIX)], 0
    for topic in queues:
        remedy = f"Allow this user to create, read and write {marks_topic(topic)}, and restart the worker"
        with _unless_refused(f"the waiting jobs of {topic} cannot be cancelled", remedy):
            await gate.watch(topic)
            watched += 1
        if any(each.stores_results for each in REGISTRY if each.topic == topic):
            remedy = "Allow this user to create and write it"
            with _unless_refused(f"cannot create the topic {results_topic(topic)}", remedy):
                await provide_results(admin, topic)
    return watched == len(queues)


def _only(applications: Collection[str], topic: str) -> str:
    if len(applications) > 1:
        names = " and ".join(map(repr, sorted(applications)))
        raise ConfigurationError(f"the applications {names} both use {topic}. If they are one, set {VARIABLE}")
    return next(iter(applications))


async def _provide(admin: Admin, topic: str, group: str, application: str) -> None:
    check_known(application, admin._bootstrap)
    queue = Queue(admin, topic, group, application, REGISTRY.configs_of(topic))
    await _create_or_keep(admin, queue, group)
    await queue.require(replaces_rate=True)


async def _create_or_keep(admin: Admin, queue: Queue, group: str) -> None:
    """A refusal does not end the worker, which takes the jobs once an operator has created the topic."""
    topic = queue.name
    with _unless_refused(f"cannot create the topic {topic}", f"If it is missing, run: {queue.creation}"):
        if await queue.create():
            say(f"created the topic {topic}")
            return
        if (own := await queue.claim()) is None:
            return
        with _unless_refused(f"retention may delete the waiting jobs of {topic}", f"Run: {queue.keeping}"):
            await queue.keep(own)
            if group != DEFAULT_GROUP and DEFAULT_GROUP in groups_of(own):
                with suppress(ApiError):  # the topic then keeps all jobs, and the cluster's status names the group
                    await default_group.release(admin, topic)


@contextmanager
def _unless_refused(problem: str, remedy: str) -> Iterator[None]:
    try:
        yield
    except ApiError as error:
        if not is_refusal(error):
            raise
        say(f"{problem} ({sentence(error)}). {remedy}")
