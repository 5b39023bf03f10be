"""The one way for a test to start real nodes. They are signalled by pid, and are stopped however the test ends.

The parts are in `nodes/`. This module keeps its name, because programs that run with an old release import that
release's `Cluster` by it.
"""

from __future__ import annotations

import asyncio
import contextlib
import signal
import sys
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from raftkafka.client import Admin, ApiError, Consumer, TopicPartition
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.operations.local.layout import HOST, NodePlace, Ports, plan, prepare
from raftkafka.operations.local.processes import readiness_at
from tests.support.nodes.load import Entry, Load
from tests.support.nodes.ports import free_port
from tests.support.nodes.process import NodeProcess
from tests.support.nodes.security import Secured, Security
from tests.support.paths import ROOT
from tests.support.rk import PROGRAM
from tests.support.waiting import PATIENCE_S, eventually

if TYPE_CHECKING:
    from tests.support.faults.hosts import Hosts
    from tests.support.faults.loop_disks import LoopDisk
    from tests.support.release import Release


# A shell that runs the tests in the background ignores SIGINT, and every process below would inherit that.
signal.signal(signal.SIGINT, signal.default_int_handler)


def free_ports(nodes: int) -> list[Ports]:
    return [Ports(free_port(), free_port(), free_port()) for _ in range(nodes)]


class Cluster:
    """Nodes 1..n with their settings on disk; nothing runs until `start`.

    Args:
        properties: settings of every node. They override those of the harness and of `security`.
        security: listeners, certificates and users. The attribute of this name has what was made for them.
        release: an earlier release. The nodes in `old`, at first all, run it from their next start on.
        hosts: a network namespace for each node, instead of loopback.
        new_disk: makes a file system for each log directory, from the cluster's directory and a name.
        prefix: returns the words before a node's command line.
        program: the interpreter's arguments that start a node.

    A test may change `old`, `prefix` and `program` between starts.
    """

    def __init__(
        self,
        directory: Path,
        nodes: int,
        properties: Mapping[str, str],
        *,
        security: Security | None = None,
        release: Release | None = None,
        hosts: Hosts | None = None,
        new_disk: Callable[[Path, str], LoopDisk] | None = None,
        prefix: Callable[[int], Sequence[str]] = lambda node_id: (),
        program: Sequence[str] = PROGRAM,
    ) -> None:
        self.directory = directory
        self.places = plan(directory, free_ports(nodes))
        self.release, self.hosts, self.prefix, self.program = release, hosts, prefix, program
        self.old = set(self.node_ids if release else ())
        self.paused: set[int] = set()
        self.disks: dict[int, LoopDisk] = {}
        """File systems by node. `close` removes them."""
        self._nodes = {
            each.node_id: NodeProcess(each.properties, each.log, partial(self.readiness, each.node_id))
            for each in self.places
        }
        self._started: set[int] = set()
        """The nodes that the test has not ended since their last start."""
        self._others: list[NodeProcess] = []
        prepare(directory, self.places)
        self.security = None if security is None else Secured(security, directory, self.places)
        logs_in = security is not None and security.logs_in
        self.client_options: Mapping[str, Any] = self.security.options() if logs_in else {}
        """The security options of the harness's own clients."""
        self.librdkafka_options: Mapping[str, str] = self.security.librdkafka_options() if logs_in else {}
        for node_id in self.node_ids:
            secured = self.security.settings(node_id) if self.security else {}
            self.configure(node_id, {**self._settings_of_host(node_id), **secured, **properties})
        if new_disk is not None:
            self._mount(new_disk)

    def _settings_of_host(self, node_id: int) -> dict[str, str]:
        if self.hosts is None:
            return {}
        host, ports = self.host(node_id), self.place(node_id).ports
        voters = [f"{each.node_id}@{self.host(each.node_id)}:{each.ports.raft}" for each in self.places]
        return {
            "listeners": f"PLAINTEXT://{host}:{ports.client}",
            "http.listener": f"HTTP://{host}:{ports.http}",
            "controller.quorum.voters": ",".join(voters),
            "allow.insecure.listeners": "true",
        }

    def _mount(self, new_disk: Callable[[Path, str], LoopDisk]) -> None:
        try:
            for place in self.places:
                self.disks[place.node_id] = new_disk(self.directory, place.directory.name)
        except BaseException:
            self.close()
            raise

    # Inspection

    def place(self, node_id: int) -> NodePlace:
        return self.places[node_id - 1]

    def host(self, node_id: int = 1) -> str:
        """The name by which clients and peers reach a node."""
        if self.hosts is not None:
            return self.hosts.address(node_id)
        return self.security.wanted.host if self.security else HOST

    @property
    def bootstrap(self) -> str:
        return ",".join(f"{self.host(place.node_id)}:{place.ports.client}" for place in self.places)

    def http_url(self, node_id: int) -> str:
        scheme = "https" if self.security and self.security.wanted.has_https else "http"
        return f"{scheme}://{self.host(node_id)}:{self.place(node_id).ports.http}"

    def readiness(self, node_id: int) -> str:
        """Return "ready", or the reason why the node is not. The call blocks."""
        ask = self.security.readiness_at if self.security and self.security.wanted.has_https else readiness_at
        return ask(self.host(node_id), self.place(node_id).ports.http)

    @property
    def node_ids(self) -> list[int]:
        return [place.node_id for place in self.places]

    def node_log(self, node_id: int) -> str:
        return self._nodes[node_id].logged()

    def last_words(self, node_id: int) -> str:
        return f"the end of the log of node {node_id}:\n{self._nodes[node_id].last_words()}"

    def partition_dir(self, node_id: int, topic: str, partition: int = 0) -> Path:
        return self.place(node_id).directory / f"{topic}-{partition}"

    async def until_written(self, node_id: int, topic: str, partition: int = 0) -> None:
        """Wait until the segments have what the node's write cache holds now."""
        async with Admin(self.place(node_id).address) as admin:
            directories = (await admin.describe_log_dirs([node_id], topics=[topic]))[node_id]
        [size] = [log.size_bytes for each in directories for log in each.partitions if log.partition == partition]
        folder = self.partition_dir(node_id, topic, partition)
        await eventually(
            lambda: sum(each.stat().st_size for each in folder.glob("*.log")) >= size, f"{folder} is whole"
        )

    def pid(self, node_id: int) -> int:
        return self._node(node_id).pid

    def is_running(self, node_id: int) -> bool:
        return node_id in self._started and self._nodes[node_id].is_running

    def _node(self, node_id: int) -> NodeProcess:
        assert node_id in self._started, f"node {node_id} is not started"
        return self._nodes[node_id]

    # Actions

    def configure(self, node_id: int, properties: Mapping[str, str]) -> None:
        """Set keys of a node's `server.properties`; they take effect at its next start."""
        path = self.place(node_id).properties
        path.write_text(merged(path.read_text(encoding="utf-8"), properties), encoding="utf-8")

    def start(self, *node_ids: int) -> None:
        for node_id in node_ids or self.node_ids:
            release = self.release if node_id in self.old else None
            python, cwd = (str(release.python), release.directory) if release else (sys.executable, ROOT)
            on_host = self.hosts.prefix(node_id) if self.hosts else ()
            node = self._nodes[node_id]
            node.program = [*on_host, *self.prefix(node_id), python, *self.program]
            node.start(cwd=cwd)
            self._started.add(node_id)

    async def run_other(self, node_id: int, properties: Mapping[str, str], log: Path) -> int:
        """Run an extra process with a node's settings, overridden by `properties`; return its exit code."""
        settings = log.with_suffix(".properties")
        settings.write_text(merged(self.place(node_id).properties.read_text(), properties), encoding="utf-8")
        process = launch(settings, log)
        self._others.append(process)
        return await process.exit_code()

    @staticmethod
    def more_ports() -> Ports:
        """Ports that no node uses."""
        return free_ports(1)[0]

    def kill(self, *node_ids: int) -> None:
        """Send SIGKILL to all the nodes before waiting for any of them. A node that has exited is only forgotten."""
        nodes = self._end(node_ids, signal.SIGKILL)
        self.paused.difference_update(node_ids)
        for node in nodes.values():
            node.kill()

    def pause(self, node_id: int) -> None:
        self.paused.add(node_id)
        self._node(node_id).send(signal.SIGSTOP)

    def resume(self, node_id: int) -> None:
        self.paused.discard(node_id)
        if node_id in self._started:
            self._nodes[node_id].send(signal.SIGCONT)

    async def stop(self, *node_ids: int, allowed: frozenset[int] = frozenset({0})) -> None:
        """Send SIGTERM; every node must exit with code 0.

        Add -SIGTERM to `allowed` for a process that has just started: it dies before installing its handlers.
        """
        nodes = self._end(node_ids or sorted(self._started), signal.SIGTERM)
        codes = {node_id: await node.exit_code() for node_id, node in nodes.items()}
        bad = {node_id: code for node_id, code in codes.items() if code not in allowed}
        assert not bad, f"exit codes by node: {bad}\n" + "\n".join(map(self.last_words, bad))

    def _end(self, node_ids: Sequence[int], number: signal.Signals) -> dict[int, NodeProcess]:
        nodes = {node_id: self._node(node_id) for node_id in node_ids}
        self._started.difference_update(nodes)
        for node in nodes.values():
            node.send(number)
        return nodes

    async def exit_code(self, node_id: int) -> int:
        """Wait for a node to exit without being stopped, and return its exit code."""
        return await self._node(node_id).exit_code()

    async def ready(self, *node_ids: int) -> None:
        """Wait until these nodes (default: all) report that they are ready."""

        async def all_ready() -> bool:
            for node_id in node_ids or self.node_ids:
                if not await self._node(node_id).is_ready():
                    return False
            return True

        await eventually(all_ready, f"nodes {node_ids or self.node_ids} are ready")

    async def logged(self, node_id: int, text: str) -> str:
        """Wait for a line of the node's log that contains `text`, and return it."""

        async def line() -> str:
            return next((each for each in self.node_log(node_id).splitlines() if text in each), "")

        return str(await eventually(line, f"node {node_id} logs {text!r}"))

    async def tidy(self) -> None:
        """Reset the state that clients can see, so that the next test can reuse the cluster."""
        async with Admin(self.bootstrap, **self.client_options) as admin:

            async def is_bare() -> bool:
                # Members that were killed keep their group until their sessions end; a coordinator may be loading.
                with contextlib.suppress(RaftKafkaError):
                    groups = [group.group_id for group in await admin.list_consumer_groups()]
                    if groups:
                        await admin.delete_consumer_groups(groups)
                    topics = await admin.list_topics()
                    if topics:
                        await admin.delete_topics(topics)
                    return not groups and not topics
                return False

            await eventually(is_bare, "there are no groups and no topics any more")

        async def are_gone() -> bool:
            places = [place.directory for place in self.places]
            names = [path.name for directory in places for path in directory.glob("*-*/")]
            return all(name.startswith("__") or name.endswith("-stray") for name in names)

        await eventually(are_gone, "the logs of all topics are deleted")

    def close(self) -> None:
        """End all remaining processes. SIGCONT is sent first: a stopped process would not handle the signal."""
        for node_id in list(self.paused):
            self.resume(node_id)
        for node in (*self._nodes.values(), *self._others):
            node.kill()
        for disk in self.disks.values():
            disk.close()

    # Topics

    def load(self, topic: str, partitions: int = 1) -> Load:
        return Load(self.bootstrap, topic, partitions, **self.client_options)

    async def read_all(self, topic: str, partitions: int = 1) -> dict[int, list[Entry]]:
        """Everything that consumers may read, per partition: (offset, value) in the order of the log."""
        wanted = [TopicPartition(topic, partition) for partition in range(partitions)]
        found: dict[int, list[Entry]] = {partition: [] for partition in range(partitions)}
        async with (
            Consumer(self.bootstrap, auto_offset_reset="none", **self.client_options) as consumer,
            asyncio.timeout(PATIENCE_S),
        ):
            ends = await consumer.end_offsets(wanted)
            consumer.assign(wanted)
            consumer.seek_to_beginning()
            while any([await consumer.position(each) < end for each, end in ends.items()]):
                for values in await consumer.poll_values(1_000):
                    found[values.topic_partition.partition] += enumerate(values.values, values.first_offset)
        return found

    async def create_topic(self, name: str, *, partitions: int = 1, replicas: int = -1, **configs: str) -> None:
        async def made() -> bool:
            try:
                async with Admin(self.bootstrap, **self.client_options) as admin:
                    await admin.create_topic(
                        name,
                        num_partitions=partitions,
                        replication_factor=replicas,
                        configs={key.replace("_", "."): value for key, value in configs.items()},
                    )
            except ApiError as error:
                # On a busy machine the controller can time out with an unknown outcome; a retry settles it.
                if error.code is ErrorCode.REQUEST_TIMED_OUT:
                    return False
                # The client retries when the controller fails, and the first attempt may have created the topic.
                if error.code is not ErrorCode.TOPIC_ALREADY_EXISTS:
                    raise
            return True

        await eventually(made, f"topic {name} is made")
        await self._replicas_have_logs(name)

    async def _replicas_have_logs(self, name: str) -> None:
        """Each running broker learns of a new topic, and opens its logs, some time after the controller responds."""

        async def opened() -> bool:
            topic = await self.has_leaders(name)
            running = {each for each in self.node_ids if self.is_running(each) and each not in self.paused}
            wanted = {(node, each.partition) for each in topic.partitions for node in running & set(each.isr_nodes)}
            with contextlib.suppress(RaftKafkaError):
                async with Admin(self.bootstrap, **self.client_options) as admin:
                    described = await admin.describe_log_dirs({node for node, _ in wanted}, topics=[name])
                return wanted <= {
                    (broker, log.partition)
                    for broker, directories in described.items()
                    for directory in directories
                    for log in directory.partitions
                }
            return False

        await eventually(opened, f"the replicas of {name} have opened their logs")

    async def topic(self, name: str) -> TopicMetadata:
        async with Admin(self.bootstrap, **self.client_options) as admin:
            return (await admin.describe_topics([name]))[0]

    async def has_leaders(self, name: str) -> TopicMetadata:
        async def led() -> TopicMetadata | None:
            with contextlib.suppress(RaftKafkaError):
                topic = await self.topic(name)
                return topic if all(each.leader_id >= 0 for each in topic.partitions) else None
            return None

        found = await eventually(led, f"every partition of {name} has a leader")
        assert isinstance(found, TopicMetadata)
        return found

    async def wait_isr_full(self, name: str) -> TopicMetadata:
        async def full() -> TopicMetadata | None:
            with contextlib.suppress(RaftKafkaError):
                topic = await self.topic(name)
                in_sync = all(set(each.isr_nodes) == set(each.replica_nodes) for each in topic.partitions)
                return topic if in_sync else None
            return None

        found = await eventually(full, f"every replica of {name} is in sync")
        assert isinstance(found, TopicMetadata)
        return found

    async def wait_isr_full_everywhere(self, name: str) -> None:
        """A node that gets no processor time for a few seconds leaves the ISRs, and may still show the earlier ones."""

        async def is_full_at(address: str) -> bool:
            with contextlib.suppress(RaftKafkaError):
                async with Admin(address, **self.client_options) as admin:
                    [topic] = await admin.describe_topics([name])
                return all(set(each.isr_nodes) == set(each.replica_nodes) for each in topic.partitions)
            return False

        async def is_full() -> bool:
            return all(await asyncio.gather(*map(is_full_at, self.bootstrap.split(","))))

        await eventually(is_full, f"every node shows all replicas of {name} in sync")

    async def controller(self) -> int:
        async def leader() -> int:
            with contextlib.suppress(RaftKafkaError):
                async with Admin(self.bootstrap, **self.client_options) as admin:
                    return max(0, int((await admin.describe_quorum()).leader_id))
            return 0

        return int(await eventually(leader, "there is a controller"))

    async def stop_and_compare_replicas(self, topic: str, partitions: int) -> None:
        await self.wait_isr_full_everywhere(topic)
        await self.stop()
        self.assert_replicas_equal(topic, partitions)

    def assert_replicas_equal(self, topic: str, partitions: int) -> None:
        """Check I3 on the disks of stopped nodes: all replicas have the same segments with the same bytes."""
        for partition in range(partitions):
            logs = [
                {path.name: path.read_bytes() for path in self.partition_dir(each, topic, partition).glob("*.log")}
                for each in self.node_ids
            ]
            joined = [b"".join(content for _, content in sorted(log.items())) for log in logs]
            sizes = [len(each) for each in joined]
            assert all(each == joined[0] for each in joined[1:]), (
                f"{topic}-{partition} differs, bytes per node: {sizes}"
            )


def merged(text: str, properties: Mapping[str, str]) -> str:
    """The lines of a properties file with some keys replaced, and new ones added."""
    pairs = dict(line.split("=", 1) for line in text.splitlines())
    pairs.update(properties)
    return "".join(f"{key}={value}\n" for key, value in pairs.items())


def launch(properties: Path, log: Path, *, prefix: Sequence[str] = ()) -> NodeProcess:
    """Start a node with settings that no `Cluster` has written. The caller waits for it, and ends it."""
    node = NodeProcess(properties, log, readiness=lambda: "its HTTP port is not known")
    node.program = [*prefix, *node.program]
    node.start()
    return node
