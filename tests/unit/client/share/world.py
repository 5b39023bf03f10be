"""The share consumer's state machine between model leaders and handlers that a test ends. It checks each start."""

from __future__ import annotations

from collections import Counter
from functools import partial
from math import inf
from random import Random

from raftkafka.client.share.holdings import VERDICTS
from raftkafka.client.share.jobs import Jobs
from raftkafka.client.share.machine import ShareMachine
from raftkafka.client.share.prefetch import PREFETCH_S
from raftkafka.client.share.session import Surroundings
from raftkafka.client.share.settings import ShareSettings
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.share_fetch import AcknowledgeType, Caution, Failure, ShareFetchResponse
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.ids import TopicIdPartition
from tests.unit.client.share.model import Entry, Node, kinds_of

HOLD_S = 5.0
FAILURE = Failure(type="KeyError", text="'price'")
ROUNDS_MAX = 300
"""More rounds than this without a pause are a busy loop."""


def key_of(partition):
    return TopicIdPartition(bytes(16), partition)


def place_of(job):
    return job.record.partition, job.record.offset


class World:
    """Partition `n` begins at node `n` modulo their number. Records are known by their partition and offset.

    `unsettled` counts the verdicts that are neither confirmed nor reported, and `sent` has every request.
    """

    def __init__(self, nodes=1, *, partitions=None, concurrency=1, **settings):
        self.nodes = [Node() for _ in range(nodes)] if isinstance(nodes, int) else nodes
        self.logs = [[] for _ in range(partitions or len(self.nodes))]
        for partition, log in enumerate(self.logs):
            self.nodes[partition % len(self.nodes)].logs[key_of(partition)] = log
        usual = {
            "fetch_min_bytes": 1,
            "fetch_max_wait_ms": 500,
            "max_poll_records": 8,
            "max_hold_ms": int(HOLD_S * 1000),
            "cancel_overdue": "always",
            "redelivery_delay_ms": 0,
        }
        self.settings = ShareSettings(
            group_id="g",
            client_rack="",
            fetch_max_bytes=1 << 20,
            check_crcs=True,
            request_timeout_s=30.0,
            backoff=Backoff(first_s=0.02, max_s=0.1),
            **usual | settings,
        )
        self.machine = ShareMachine(
            Surroundings(settings=self.settings, member_id="m", random=Random(0), failed=self._failed, refused=_raise)
        )
        self.now, self.due = 1.0, inf
        self.running, self.jobs = {}, None
        self.sent, self.failures, self.started, self.overdue = [], [], [], []
        self.unsettled, self.cautions, self.confirmed = Counter(), {}, set()
        self.suspect, self.has_been_quick = None, False
        self.repeated = set()
        self.place()
        if concurrency:
            self.run(concurrency)

    # The application

    def run(self, concurrency):
        for job in self.running:
            self.unsettled[place_of(job)] += not job.is_released
            job.release()
        self.concurrency, self.suspect = concurrency, None
        self.jobs = Jobs(self.machine.buffer, self.settings, concurrency, self.running)
        self.jobs.finished.acknowledge_repeats = partial(self._repeats, self.jobs.finished.acknowledge_repeats)
        self.machine.read_by(self.jobs)
        self.step()

    def _repeats(self, acknowledge, lot):
        places = [(each.partition, each.offset) for each in acknowledge(lot)]
        self.unsettled.update(places)
        self.repeated.update(places)

    def finish(self, job, kind=AcknowledgeType.ACCEPT, failure=FAILURE):
        self.has_been_quick |= self.now - job.began_at < PREFETCH_S
        self.unsettled[place_of(job)] += not job.is_released
        if kind == AcknowledgeType.ACCEPT and self.jobs.accept_and_take(job, self.now):
            self._check_start(job)
        else:
            self.jobs.finish(job, kind, self.now, None if kind == AcknowledgeType.ACCEPT else failure)
            self._take()
        self.step()

    def work(self, count):
        """Finish so many jobs at once."""
        for _ in range(count):
            self.flow()
            self.finish(next(iter(self.running)))

    def step(self):
        for _ in range(ROUNDS_MAX):
            released = [job for job in self.running if job.is_released]
            dials, requests, self.due = self.machine.step(self.now)
            for node in dials:
                self.machine.sessions[node].is_connected = True
            for sent in requests:
                self.nodes[sent.node].requests.append(sent)
            self.sent += requests
            while self.jobs and self.jobs.deadlines.overdue:
                self.overdue.append(place_of(job := self.jobs.deadlines.overdue.pop()))
                self.unsettled[place_of(job)] += job not in released
            has_started = self.jobs and self.jobs.startable and self._take()
            if not (dials or has_started or self.due <= self.now):
                return
        raise AssertionError("the machine never rests")

    def _take(self):
        count = len(self.started)
        while (job := self.jobs.take(self.now, None)) is not None:
            self._check_start(job)
        return len(self.started) > count

    def _check_start(self, job):
        place, others = place_of(job), [each for each in self.running if each is not job]
        self.started.append(place)
        self.repeated.discard(place)
        assert not self.jobs.is_draining
        assert len([each for each in others if not each.is_detached]) < self.concurrency
        assert job.record[:-1] not in [each.record[:-1] for each in others], "a record runs twice at once"
        if self.suspect is not None:
            assert self.suspect not in others or self.suspect.is_overdue, "a record starts beside a suspect"
            assert self.unsettled[place_of(self.suspect)] <= 0, "the verdict on the suspect is not settled"
        caution = self.cautions[place]
        if job.lot.is_reserved and (caution or not self.has_been_quick):
            assert place in self.confirmed, "the broker has not confirmed the start"
        if caution is Caution.ALONE:
            assert all(each.is_overdue for each in others), "a suspect starts beside a record"
            # A late fetch may bring a finished record. It has not started, so a crash costs it no attempt.
            assert self.overdue or set(+self.unsettled) <= self.repeated, "an earlier verdict is not settled"
        self.suspect = job if caution is Caution.ALONE else None

    def _failed(self, failure):
        self.failures.append(failure)
        for offset in failure.offsets:
            self.unsettled[failure.topic_partition.partition, offset] -= 1

    # The cluster

    def produce(self, partition, count=1, caution=Caution.NONE):
        log = self.logs[partition]
        log += [Entry.of(len(log) + at, caution=caution) for at in range(count)]

    def entries(self):
        return {(partition, entry.offset): entry for partition, log in enumerate(self.logs) for entry in log}

    def held(self):
        return {place for place, entry in self.entries().items() if entry.holder is not None}

    def acknowledged(self):
        """Each record and type that a request has carried."""
        rows = [row for sent in self.sent for row in sent.request.partitions]
        return [((row.partition, offset), kind) for row in rows for offset, kind in kinds_of(row).items()]

    def place(self):
        leaders = {key: at for at, node in enumerate(self.nodes) for key in node.logs}
        placed = {
            at: {key: TopicPartition("t", key.partition) for key in node.logs} for at, node in enumerate(self.nodes)
        }
        self.machine.place({at: keys for at, keys in placed.items() if keys}, leaders.__getitem__)

    def move(self, partition, node):
        """A new leader knows no locks."""
        for each in self.nodes:
            if each is not node and each.logs.pop(key_of(partition), None) is not None:
                for entry in self.logs[partition]:
                    entry.holder, entry.deliveries = None, entry.deliveries - (entry.holder is not None)
        node.logs[key_of(partition)] = self.logs[partition]
        self.place()
        self.step()

    def disconnect(self, node):
        for sent in node.disconnect():
            self.machine.answered(sent, RaftKafkaError("closed"), self.now)
        if (session := self.machine.sessions.get(self.nodes.index(node))) is not None:
            session.disconnected(self.now)
        self.step()

    def respond(self, node):
        sent, response = node.responses.popleft()
        is_fetch = isinstance(response, ShareFetchResponse)
        kinds = {row.partition: kinds_of(row) for row in sent.request.partitions}
        for row in response.partitions:
            if not (row.acknowledge_error_code if is_fetch else row.error_code):
                for offset, kind in kinds.get(row.partition, {}).items():
                    self.unsettled[row.partition, offset] -= kind in VERDICTS
                    if kind == AcknowledgeType.START:
                        self.confirmed.add((row.partition, offset))
            for each in row.acquired if is_fetch and key_of(row.partition) in node.logs else ():
                self.cautions[row.partition, each.first_offset] = each.caution
                self.confirmed.discard((row.partition, each.first_offset))
        self.machine.answered(sent, response, self.now)
        self.step()

    def flow(self):
        """Move messages until none is left. No time passes."""
        for _ in range(ROUNDS_MAX):
            nodes = [node for node in self.nodes if not node.is_silent]
            served = [node for node in nodes if node.serve(self.now) or node.responses]
            if not served:
                return
            for node in nodes:
                if node.responses:
                    self.respond(node)
        raise AssertionError("requests follow each other without end")

    def advance(self, seconds, *, flows=True):
        """The machine gets a step only when it has asked for one."""
        end = self.now + seconds
        while True:
            if flows:
                self.flow()
            if self.now >= end:
                return
            self.now = min(end, self.due, self.now + 0.25)
            for entry in [entry for node in self.nodes for entry in node.held() if entry.locked_until <= self.now]:
                entry.crash()
            if self.due <= self.now:
                self.step()


def _raise(error):
    raise error
