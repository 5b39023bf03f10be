"""One run of `rk deploy --install`: checks all hosts, shows its plan, and carries it out.

Invariant: until every host has accepted its bundle and its program, the run changes neither the description nor a node.
"""

from __future__ import annotations

import json
import socket
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from raftkafka.model.frozen import frozen
from raftkafka.operations.deploy import node_settings, packaged
from raftkafka.operations.deploy.cluster import FILE, Cluster, canonical, is_loopback
from raftkafka.operations.deploy.directory import Update, held
from raftkafka.operations.deploy.membership import with_voters
from raftkafka.operations.deploy.remote import guards, plan, rotation
from raftkafka.operations.deploy.remote.connecting import connect_all
from raftkafka.operations.deploy.remote.hosts import Host, on_each
from raftkafka.operations.deploy.remote.live_cluster import LiveCluster
from raftkafka.operations.deploy.remote.program import archived_program, this_program
from raftkafka.operations.deploy.remote.prometheus import Prometheus
from raftkafka.operations.deploy.remote.rollout import Rollout
from raftkafka.operations.deploy.remote.session import HostError, Ssh
from raftkafka.operations.deploy.wishes import Wishes, draft_of
from raftkafka.operations.terminal.output import say
from raftkafka.settings.values import TracesExporter


@frozen
class Options:
    """The command line beyond the `Wishes`. An empty `prometheus` forgets its host, and None keeps it."""

    ssh: Sequence[str]
    archive: Path | None
    prometheus: str | None
    rotates_secret: bool
    founds_again: bool
    is_dry: bool
    wait_s: int


@frozen
class Result:
    cluster: Cluster
    had_work: bool
    status: dict[str, Any] | None
    """The JSON of `rk cluster status` after the run."""


def install(directory: Path, wishes: Wishes, options: Options) -> Result:
    """Raises ConfigurationError, HostError, OSError."""
    with ExitStack() as ends:
        if options.is_dry and not (directory / FILE).exists():
            draft_of(directory, wishes)
            directory = Path(ends.enter_context(TemporaryDirectory()))  # for an authority that is thrown away
        ends.enter_context(held(directory, wishes))
        return _Run(directory, wishes, options, ends).result()


class _Run:
    """The constructor looks at the hosts, and changes nothing."""

    def __init__(self, directory: Path, wishes: Wishes, options: Options, ends: ExitStack) -> None:
        self._directory, self._wishes, self._options, self._ends = directory, wishes, options, ends
        self._draft = draft_of(directory, wishes)
        self._extras = _extras_of(self._draft.cluster)
        archive = options.archive
        self._program = this_program(self._extras) if archive is None else archived_program(archive, self._extras)
        self._ssh = Ssh(options.ssh, packaged.kit())
        self._hosts, self._leaving = connect_all(self._ssh, self._draft, ends)
        self._live = LiveCluster(self._hosts, options.wait_s)
        guards.check_directory(directory, self._draft, self._hosts)
        status = self._live.status()
        guards.check_level(self._hosts, status)
        self._brokers = [] if status is None else status["brokers"]
        self._cluster = self._as_it_is(self._draft.cluster, status)
        guards.check_founding(self._cluster, self._hosts, founds_again=options.founds_again)
        guards.check_successors(self._hosts, self._leaving.values(), self._brokers)
        self._installed = [host for host in self._hosts if host.facts.record]
        self._rotation = rotation.unfinished(self._installed)
        if self._rotation is None and options.rotates_secret:
            guards.check_rotation(self._cluster, self._hosts, self._brokers)
            self._rotation = rotation.begun(self._installed)
        self._prometheus_error: HostError | None = None

    def _as_it_is(self, cluster: Cluster, status: dict[str, Any] | None) -> Cluster:
        """With what only the hosts know."""
        if status is not None:
            cluster = with_voters(cluster, {each["node_id"] for each in status["voters"]})
        if (given := self._options.prometheus) is not None:
            # Another operator's localhost is another machine.
            is_here = given and is_loopback(given)
            cluster = replace(
                cluster, prometheus=socket.gethostname().lower() if is_here else given and canonical(given)
            )
        return replace(cluster, founded=guards.is_founded(cluster, self._hosts) and not self._options.founds_again)

    def result(self) -> Result:
        update = self._update(self._wishes)
        works = self._works(update)
        prometheus = self._prometheus(update)
        steps = self._steps(works, prometheus)
        for note in (*self._draft.notes, *guards.advice(self._cluster, self._hosts, self._brokers)):
            say(note)
        if steps:
            plan.show_steps(steps)
        if self._options.is_dry:
            return Result(cluster=self._cluster, had_work=bool(steps), status=None)

        self._carry_out(update, works)
        if self._rotation is not None:
            with _continued():
                self._rotation.finish(self._live)
            # The directory and the hosts' records learn the new secret.
            update = self._update(replace(self._wishes, renews=False))
            self._carry_out(update, self._works(update))
        if prometheus is not None and prometheus.is_due:
            prometheus.install()
            say(f"{prometheus.name}: Prometheus has the {len(self._hosts)} nodes as targets, and the alerts")
        if self._prometheus_error is not None:
            raise HostError(f"the nodes are up to date, but Prometheus is not: {self._prometheus_error}")
        return Result(cluster=self._cluster, had_work=bool(steps), status=self._live.status())

    def _update(self, wishes: Wishes) -> Update:
        keystores = {each.name: each.facts.files.get(f"node-{each.node_id}.pem", b"") for each in self._installed}
        draft = replace(self._draft, cluster=self._cluster, notes=())  # the plan has them
        secret = rotation.shared_secret(self._installed)
        return Update(self._directory, draft, wishes, cluster_secret=secret, installed=keystores)

    def _works(self, update: Update) -> list[plan.Work]:
        # ssh has reached each host by its name, also behind NAT.
        options = ["--skip-host-check", *(["--edited", self._wishes.edited] if self._wishes.edited else [])]
        options += ["--found-again"] if self._options.founds_again else ["--join"] if self._cluster.founded else []
        nodes = dict(zip(self._hosts, self._cluster.nodes, strict=True))
        works = on_each(
            nodes,
            lambda each: plan.work_of(each, nodes[each], update, self._program, extras=self._extras, options=options),
        )
        on_each(works, lambda work: plan.check_tools(work, self._program), at_once=False)
        staying = {node.node_id for node in self._cluster.nodes}
        removed = [node.node_id for node in self._cluster.leaving if node.node_id not in staying]
        if removed and all(host.facts.is_serving for host in self._hosts):
            self._live.check("cluster", "remove", *removed, "--if-exists")
        return works

    def _prometheus(self, update: Update) -> Prometheus | None:
        """A Prometheus that has failed since it was named must not hold up a change of the cluster."""
        if not self._cluster.prometheus:
            return None
        try:
            prometheus = Prometheus(self._ssh, self._cluster.prometheus, self._ends)
            prometheus.compare(update)
        except HostError as error:
            if self._options.prometheus:
                raise
            self._prometheus_error = error
            return None
        return prometheus

    def _steps(self, works: Sequence[plan.Work], prometheus: Prometheus | None) -> list[tuple[str, object, str]]:
        rotates = ["change the secret in three restarts"] if self._rotation else []
        steps: list[tuple[str, object, str]] = [
            (work.node.host, work.node.node_id, "; ".join([*work.words(), *rotates]) or "install" * work.installs)
            for work in works
        ]
        staying = {node.node_id for node in self._cluster.nodes}
        for node in self._cluster.leaving:
            words = "stop" if node.node_id in staying else "move its partitions; remove"
            steps.append((node.host, node.node_id, words))
        if prometheus is not None and prometheus.is_due:
            steps.append((prometheus.name, "-", "Prometheus: targets, login and alerts; reload"))
        return [each for each in steps if each[2]]

    def _carry_out(self, update: Update, works: Sequence[plan.Work]) -> None:
        if self._cluster.leaving or any(work.changes_shared_files for work in works):
            self._cluster = replace(self._cluster, revision=self._cluster.revision + 1)
        due = [work for work in works if work.installs]
        if any(work.build not in work.host.facts.builds for work in due):
            say(f"packed the program: {sum(map(len, self._program.shipment.values())) >> 20} MiB")
        on_each(due, lambda work: plan.unpack(work, self._program))
        for note in update.write(self._cluster).notes:
            say(note)
        self._note_description()
        with _continued():
            Rollout(self._cluster, self._live, works, leaving=self._leaving, rotation=self._rotation).run()
        self._cluster, self._leaving = replace(self._cluster, founded=True, leaving=()), {}
        self._draft = replace(self._draft, stored=self._cluster)
        self._installed = list(self._hosts)
        on_each(self._hosts, Host.look)
        self._note_description()
        update.finish(self._cluster)

    def _note_description(self) -> None:
        """Every host learns the revision, because an outdated clone may not know the host that has changed."""
        cluster = self._cluster
        notes = {"revision": cluster.revision, "last_node_id": cluster.last_node_id, "prometheus": cluster.prometheus}
        due = [host for host in self._installed if not notes.items() <= host.facts.record.items()]
        on_each(due, lambda host: host.step("note", host.node_id, json.dumps(notes)))


@contextmanager
def _continued() -> Iterator[None]:
    try:
        yield
    except BaseException:  # Ctrl-C too
        say("the run has stopped half way; repeat the command to continue it")
        raise


def _extras_of(cluster: Cluster) -> set[str]:
    extras = set()
    for settings in (node_settings.settings_of(cluster, node) for node in cluster.nodes):
        if settings.schema_registry_listener is not None or settings.schema_registry_url:
            extras.add("registry")
        if settings.tracing.exporter is not TracesExporter.NONE:
            extras.add("otel")
    return extras
