"""A rolling upgrade from an earlier release, a downgrade, and a second upgrade, while clients of both versions run."""

from __future__ import annotations

import asyncio
import contextlib
import re
import sys
from collections.abc import AsyncIterator, Iterator, Sequence
from pathlib import Path

import pytest

from raftkafka.client import Admin, AlterableConfig, ApiError, ConfigResource, Consumer, ResourceType
from raftkafka.client.connection.connection import Connection
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.api.share_groups import ShareGroupHeartbeat
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import CONSUMER_GROUPS, LINKS, LOG_STATE, SHARE_GROUPS, SUPPORTED, WRITE_JOURNAL
from raftkafka.storage.journal.layout import JOURNAL_FILE
from raftkafka.testing import Cluster as LocalCluster
from tests.compatibility.mixed_cluster import administer, mixed_cluster, refuses_old_release, restart, with_file
from tests.compatibility.raw_state import STATE_FILE
from tests.compatibility.traffic import PARTITIONS
from tests.support.clusters import Cluster
from tests.support.nodes.fixtures import assert_no_traceback
from tests.support.paths import ROOT
from tests.support.release import (
    FIRST_RELEASE,
    PREVIOUS_RELEASE,
    RELEASE_0_3_0,
    RELEASE_0_4_0,
    RELEASE_0_5_0,
    RELEASE_0_6_0,
    HistoryMissingError,
    release,
)
from tests.support.rk import rk_async
from tests.support.waiting import PATIENCE_S, eventually

LEVELS = {FIRST_RELEASE: 1, RELEASE_0_3_0: 8, RELEASE_0_4_0: 13, RELEASE_0_5_0: 14, RELEASE_0_6_0: 17}
"""The feature level of the clusters that each release creates."""
THERE_AND_BACK = [(node_id, back) for back in (False, True, False) for node_id in (1, 2, 3)]
"""Each step restarts a node, with the release if it goes back."""
ONE_GOES_BACK = [(1, False), (2, False), (1, True), (3, False), (1, False)]
REFUSED_SNAPSHOT = re.compile(r"Traceback.*\n(?:  .*\n)+\S+UnknownCommandError: the cluster's metadata has feature")
"""A release logs this traceback if it finds the new level in a snapshot, and not in the log. It is no fault."""
EXCEEDS_THE_QUOTA = """
import asyncio, sys
from raftkafka.client import Admin, ApiError, NewTopic

async def main():
    async with Admin(sys.argv[1], client_id="limited") as admin, asyncio.timeout(60):
        while True:  # until the node that it asks has the quota
            await admin.create_topics([NewTopic(name="checked")], validate_only=True)

try:
    asyncio.run(main())
except ApiError as error:
    print(error.code.name)
"""


@pytest.fixture
def mixed(tmp_path: Path, commit: str) -> Iterator[Cluster]:
    made = mixed_cluster(tmp_path / "cluster", release(commit))
    yield made
    made.close()
    assert_no_traceback([made], excused=REFUSED_SNAPSHOT)


class Traffic:
    """The program `traffic`, running on its own topic."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self._process = process

    @classmethod
    @contextlib.asynccontextmanager
    async def on(cls, cluster: Cluster, topic: str, program: Sequence[str], directory: Path) -> AsyncIterator[Traffic]:
        await cluster.create_topic(topic, partitions=PARTITIONS)
        pipe = asyncio.subprocess.PIPE
        process = await asyncio.create_subprocess_exec(*program, cwd=directory, stdin=pipe, stdout=pipe)
        try:
            yield cls(process)
        finally:
            if process.returncode is None:
                process.kill()
            await process.wait()

    async def more(self) -> None:
        assert self._process.stdin is not None
        assert self._process.stdout is not None
        self._process.stdin.write(b"more\n")
        async with asyncio.timeout(2 * PATIENCE_S):
            assert await self._process.stdout.readline(), (
                "the clients failed; their traceback is in the captured output"
            )

    async def end(self) -> None:
        """Let the clients finish, and check that each record was stored and read once."""
        assert self._process.stdin is not None
        self._process.stdin.close()
        async with asyncio.timeout(3 * PATIENCE_S):
            assert await self._process.wait() == 0, "the clients failed; their traceback is in the captured output"


async def check_consumer_groups_wait_for_their_level(cluster: Cluster, topic: str) -> None:
    """Raises the level with `rk`, in two steps."""
    group = ConfigResource(ResourceType.GROUP, "modern")

    async def configure() -> None:
        async with Admin(cluster.bootstrap) as admin:
            await admin.alter_configs({group: [AlterableConfig(name="consumer.session.timeout.ms", value="50000")]})

    async def consume() -> None:
        options = {"group_id": group.name, "group_protocol": "consumer", "auto_offset_reset": "earliest"}
        async with asyncio.timeout(PATIENCE_S), Consumer(cluster.bootstrap, **options) as consumer:
            consumer.subscribe([topic])
            await anext(consumer)

    await rk_async("cluster", "upgrade", CONSUMER_GROUPS - 1, servers=cluster.bootstrap)
    for attempt in (configure, consume):
        with pytest.raises(ApiError) as refused:
            await attempt()
        assert refused.value.code is ErrorCode.UNSUPPORTED_VERSION
    await rk_async("cluster", "upgrade", CONSUMER_GROUPS, servers=cluster.bootstrap)
    await configure()
    await consume()


async def check_share_groups_wait_for_their_level(cluster: Cluster) -> None:
    """Raises the level from the one before theirs to theirs."""
    letters = {"errors.deadletterqueue.group.enable": "true"}
    join = ShareGroupHeartbeat(group_id="queue", member_id="m", member_epoch=0, subscribed_topic_names=("dlq.queue",))

    async def answers() -> set[ErrorCode]:
        codes = set()
        for address in cluster.bootstrap.split(","):
            host, _, port = address.rpartition(":")
            connection = await Connection.open(host, int(port), client_id="worker")
            try:
                codes.add((await connection.request(join)).error_code)
            finally:
                await connection.close()
        return codes

    async def has_joined() -> bool:
        return ErrorCode.NONE in await answers()

    async with Admin(cluster.bootstrap) as admin:
        assert await answers() == {ErrorCode.UNSUPPORTED_VERSION}
        with pytest.raises(ApiError, match=f"needs feature level {SHARE_GROUPS}"):
            await admin.create_topic("dlq.queue", num_partitions=1, configs=letters)
        await rk_async("cluster", "upgrade", SHARE_GROUPS, servers=cluster.bootstrap)
        await admin.create_topic("dlq.queue", num_partitions=1, configs=letters)
    await eventually(has_joined, "the coordinator takes the member")


async def check_links_wait_for_their_level(cluster: Cluster) -> None:
    """Raises the level from the one before theirs to theirs."""
    async with LocalCluster(topics={"moved": 1}) as source, Admin(cluster.bootstrap) as admin:
        settings = LinkSettings(bootstrap_servers=source.bootstrap)
        for attempt in (lambda: admin.check_link(settings), lambda: admin.create_link("move", settings)):
            with pytest.raises(ApiError, match=f"need feature level {LINKS}") as refused:
                await attempt()
            assert refused.value.code is ErrorCode.UNSUPPORTED_VERSION
        assert await admin.describe_links() == ()
        await rk_async("cluster", "upgrade", LINKS, servers=cluster.bootstrap)
        await admin.create_link("move", settings)
        promoted = await admin.promote_link("move", quiet_ms=0)
        assert [each.topic for each in promoted.partitions] == ["moved"]


async def check_the_mutation_quota_waits_for_its_level(cluster: Cluster) -> None:
    """Raises the level to the highest. The release's client then exceeds the quota."""
    limit = ("config", "set", "controller_mutation_rate=0.0001", "--client-id", "limited")
    assert "run rk cluster upgrade" in (await rk_async(*limit, servers=cluster.bootstrap, code=1)).stderr
    await rk_async("cluster", "upgrade", SUPPORTED.highest, servers=cluster.bootstrap)
    await rk_async(*limit, servers=cluster.bootstrap)
    program = [cluster.release.python, "-c", EXCEEDS_THE_QUOTA, cluster.bootstrap]
    ended = await rk_async(program=program, cwd=cluster.release.directory)
    assert ended.stdout == "THROTTLING_QUOTA_EXCEEDED\n"


async def check_the_file_waits_for_its_level(cluster: Cluster, name: str, level: int) -> None:
    """Raises the level to that of a log directory's file, under load. No node restarts."""

    async def all_have_one() -> bool:
        return with_file(cluster, name) == cluster.node_ids

    assert not with_file(cluster, name)
    await rk_async("cluster", "upgrade", level, servers=cluster.bootstrap)
    await eventually(all_have_one, f"every node has {name}")


def test_a_missing_commit_is_an_error_that_names_the_remedy() -> None:
    with pytest.raises(HistoryMissingError, match="git fetch --unshallow"):
        release("0" * 40)


@pytest.mark.release
@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("commit", "steps", "linger_ms"),
    [
        pytest.param(FIRST_RELEASE, THERE_AND_BACK, None, id="first"),
        pytest.param(RELEASE_0_3_0, ONE_GOES_BACK, None, id="0.3.0"),
        pytest.param(RELEASE_0_4_0, THERE_AND_BACK, None, id="0.4.0"),
        # CI raises the level only here, because the previous release has the highest one.
        pytest.param(RELEASE_0_4_0, ONE_GOES_BACK, 100, id="0.4.0-short", marks=pytest.mark.long),
        pytest.param(PREVIOUS_RELEASE, THERE_AND_BACK, None, id="previous"),
        pytest.param(PREVIOUS_RELEASE, ONE_GOES_BACK, 100, id="previous-short", marks=pytest.mark.long),
    ],
)
async def test_nodes_are_upgraded_and_downgraded_one_by_one_under_load(
    mixed: Cluster, commit: str, steps: list[tuple[int, bool]], linger_ms: int | None
) -> None:
    mixed.start()
    await mixed.ready()
    old, new = "written-by-old", "written-by-new"
    pace = [] if linger_ms is None else [str(linger_ms)]
    old_program = mixed.release.program("traffic", mixed.bootstrap, old, *pace)
    new_program = [sys.executable, "-m", "tests.compatibility.traffic", mixed.bootstrap, new, *pace]
    async with (
        Traffic.on(mixed, old, old_program, mixed.release.directory) as first,
        Traffic.on(mixed, new, new_program, ROOT) as second,
    ):
        for step, (node_id, back) in enumerate(steps):
            await asyncio.gather(first.more(), second.more())
            if LEVELS[commit] < WRITE_JOURNAL:
                assert not with_file(mixed, JOURNAL_FILE), "the release would not replay the journal of a killed node"
            await restart(mixed, node_id, old=back)
            await administer(mixed, step)
        async with Admin(mixed.bootstrap) as admin:
            assert (await admin.describe_cluster()).feature_level == LEVELS[commit]
        topics = [f"step-{len(steps) - 1}", new, old]
        if commit == FIRST_RELEASE:
            await check_consumer_groups_wait_for_their_level(mixed, new)
            await check_share_groups_wait_for_their_level(mixed)
            await refuses_old_release(mixed, 3, LEVELS[commit])
            await check_links_wait_for_their_level(mixed)
            topics += ["dlq.queue", "moved"]
            await asyncio.gather(first.more(), second.more())
        if LEVELS[commit] < WRITE_JOURNAL:
            await check_the_file_waits_for_its_level(mixed, JOURNAL_FILE, WRITE_JOURNAL)
        if LEVELS[commit] < LOG_STATE:
            await check_the_file_waits_for_its_level(mixed, STATE_FILE, LOG_STATE)
        if LEVELS[commit] < SUPPORTED.highest:
            await check_the_mutation_quota_waits_for_its_level(mixed)
            await asyncio.gather(first.more(), second.more())
            await refuses_old_release(mixed, 3, LEVELS[commit])
        await asyncio.gather(first.more(), second.more())
        await asyncio.gather(first.end(), second.end())

    async with Admin(mixed.bootstrap) as admin:
        assert await admin.list_topics() == sorted(topics)
    for topic in (old, new):
        await mixed.wait_isr_full_everywhere(topic)
    await mixed.stop()
    assert not with_file(mixed, JOURNAL_FILE)
    for topic in (old, new):
        mixed.assert_replicas_equal(topic, PARTITIONS)
