"""One run of `rk deploy --install`: checks all hosts, shows its plan, and carries it out.

Invariant: until every host has accepted its bundle and its program, the run changes neither the description nor a node.
"""

from __future__ import annotations

import json
import socket
from collections.abc import Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from raftkafka.model.frozen import frozen
from raftkafka.operations.deploy import logins, packaged, sources
from raftkafka.operations.deploy.cluster import FILE, Cluster, canonical, is_loopback
from raftkafka.operations.deploy.directory import Update, held
from raftkafka.operations.deploy.membership import with_voters
from raftkafka.operations.deploy.node_settings import STORE_SECRET
from raftkafka.operations.deploy.remote import guards, plan, rotation, secrets_check
from raftkafka.operations.deploy.remote.connecting import connect_all
from raftkafka.operations.deploy.remote.hosts import Host, on_each
from raftkafka.operations.deploy.remote.live_cluster import LiveCluster
from raftkafka.operations.deploy.remote.monitoring import Monitoring
from raftkafka.operations.deploy.remote.program import archived_program, this_program
from raftkafka.operations.deploy.remote.rollout import Rollout, resumable
from raftkafka.operations.deploy.remote.session import Ssh
from raftkafka.operations.deploy.wishes import Wishes, draft_of
from raftkafka.operations.terminal.output import say


@frozen
class Options:
    """The command line beyond the `Wishes`. An empty `prometheus` forgets its host, and None keeps it."""

    ssh: Sequence[str]
    archive: Path | None
    prometheus: str | None
    rotates_secret: bool
    founds_again: bool
    restarts: bool
    is_dry: bool
    wait_s: int


@frozen
class Result:
    cluster: Cluster
    had_work: bool
    has_founded: bool = False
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
        self._directory, self._wishes, self._options = directory, wishes, options
        self._draft = draft_of(directory, wishes)
        if self._draft.stored is not None and not options.is_dry:
            sources.check_passwords_exist(directory)
        self._program = this_program() if options.archive is None else archived_program(options.archive)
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
        self._has_one_secret = self._rotation is None
        if self._rotation is None and options.rotates_secret:
            guards.check_rotation(self._cluster, self._hosts, self._brokers)
            self._rotation = rotation.begun(self._installed)
        self._monitored_by = self._prometheus_wanted()
        self._monitoring = Monitoring(
            self._ssh,
            ends,
            self._cluster.deployment,
            name=self._monitored_by,
            previous=self._cluster.prometheus,
            given=bool(options.prometheus),
        )

    def _prometheus_wanted(self) -> str:
        if (given := self._options.prometheus) is None:
            return self._cluster.prometheus
        # Another operator's localhost is another machine.
        return given and (socket.gethostname().lower() if is_loopback(given) else canonical(given))

    def _as_it_is(self, cluster: Cluster, status: dict[str, Any] | None) -> Cluster:
        """With what only the hosts know."""
        if status is not None:
            cluster = with_voters(cluster, {each["node_id"] for each in status["voters"]})
        return replace(cluster, founded=guards.is_founded(cluster, self._hosts) and not self._options.founds_again)

    def result(self) -> Result:
        update, founds = self._update(self._wishes), not self._cluster.founded
        works = self._works(update, restarts=self._options.restarts, rotates=self._rotation is not None)
        self._check_secrets(update, works)
        self._check_removals()
        self._monitoring.compare(update)
        steps = self._steps(works)
        for note in (*self._draft.notes, *guards.advice(self._cluster, self._hosts, self._brokers)):
            say(note)
        if steps:
            plan.show_steps(steps)
        wheels = plan.shipments(works, self._program)
        if self._options.is_dry:
            if not update.has_passwords:
                say(f"{self._directory / sources.SECRETS} lacks passwords, so the plan does not compare them")
            if self._monitoring.error is not None:
                say(f"the plan leaves out Prometheus: {self._monitoring.error}")
            return Result(cluster=self._cluster, had_work=bool(steps), status=None)

        self._carry_out(update, works, wheels)
        if self._rotation is not None:
            with resumable():
                self._rotation.finish(self._live)
            # The directory and the hosts' records learn the new secret.
            update = self._update(replace(self._wishes, renews=False))
            works = self._works(update, restarts=False, rotates=False)
            self._carry_out(update, works, plan.shipments(works, self._program))
        self._monitoring.carry_out()
        if self._monitored_by != self._cluster.prometheus:
            # An outdated clone would give the password back to the previous one.
            self._cluster = replace(self._cluster, prometheus=self._monitored_by, revision=self._cluster.revision + 1)
            update.finish(self._cluster)
            self._note_description()
        return Result(cluster=self._cluster, had_work=bool(steps), has_founded=founds, status=self._live.status())

    def _update(self, wishes: Wishes) -> Update:
        installed = [host.facts.files for host in self._installed]
        keystores = {each.name: each.facts.files.get(f"node-{each.node_id}.pem", b"") for each in self._installed}
        stand_ins = {}
        if self._options.is_dry:  # a copy from git is enough for a plan
            stand_ins = {logins.ADMIN: "unknown", logins.PROMETHEUS: self._monitoring.password() or "unknown"}
        return Update(
            self._directory,
            replace(self._draft, cluster=self._cluster, notes=()),  # the plan has the notes
            wishes,
            cluster_secret=rotation.shared_secret(self._installed),
            store_secret=next((files[STORE_SECRET] for files in installed if STORE_SECRET in files), None),
            installed=keystores,
            stand_ins=stand_ins,
        )

    def _works(self, update: Update, *, restarts: bool, rotates: bool) -> list[plan.Work]:
        # ssh has reached each host by its name, also behind NAT.
        options = ["--skip-host-check", *(["--edited", self._wishes.edited] if self._wishes.edited else [])]
        options += ["--found-again"] if self._options.founds_again else ["--join"] if self._cluster.founded else []
        nodes = dict(zip(self._hosts, self._cluster.nodes, strict=True))
        return on_each(
            nodes,
            lambda each: plan.work_of(
                each, nodes[each], update, self._program, options=options, restarts=restarts, rotates=rotates
            ),
        )

    def _check_secrets(self, update: Update, works: Sequence[plan.Work]) -> None:
        if self._wishes.store_secret is None:
            secrets_check.check_store_secret(self._directory, works)
        if self._has_one_secret:  # the hosts' logins are salted with it
            secrets_check.check_passwords(self._directory, update, works)

    def _check_removals(self) -> None:
        staying = {node.node_id for node in self._cluster.nodes}
        removed = [node.node_id for node in self._cluster.leaving if node.node_id not in staying]
        if removed and all(host.facts.is_serving for host in self._hosts):
            self._live.check("cluster", "remove", *removed, "--if-exists")

    def _steps(self, works: Sequence[plan.Work]) -> list[tuple[str, object, str]]:
        rotates = ["change the secret in three restarts"] if self._rotation else []
        steps: list[tuple[str, object, str]] = [
            (work.node.host, work.node.node_id, "; ".join([*work.words(), *rotates]) or "install" * work.installs)
            for work in works
        ]
        staying = {node.node_id for node in self._cluster.nodes}
        for node in self._cluster.leaving:
            words = "stop" if node.node_id in staying else "move its partitions; remove"
            steps.append((node.host, node.node_id, words))
        return [each for each in (*steps, *self._monitoring.steps()) if each[2]]

    def _carry_out(self, update: Update, works: Sequence[plan.Work], wheels: Mapping[Host, dict[str, bytes]]) -> None:
        if self._cluster.leaving or any(work.changes_shared_files for work in works):
            self._cluster = replace(self._cluster, revision=self._cluster.revision + 1)
        due = [work for work in works if work.installs]
        on_each(due, lambda work: plan.unpack(work, self._program, wheels.get(work.host, {})))
        for note in update.write(self._cluster).notes:
            say(note)
        self._note_description()
        with resumable():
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
