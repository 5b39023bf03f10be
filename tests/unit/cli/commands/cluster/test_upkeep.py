"""What `rk cluster balance`, `drain` and `remove` print and how they exit, against a scripted controller."""

from __future__ import annotations

import contextlib
import json
from types import SimpleNamespace

import pytest

from raftkafka.cli.commands.cluster.upkeep import command, following
from raftkafka.cli.commands.cluster.upkeep.report import goal_lines
from raftkafka.model.api.upkeep import (
    AlterUpkeepResponse,
    BrokerLoad,
    DescribeUpkeepResponse,
    LeavingBroker,
    PlannedBroker,
)
from raftkafka.model.errors import ApiError, ErrorCode
from tests.support.rk_in_process import rk_in_process

IDLE = DescribeUpkeepResponse()
FULL = BrokerLoad(replicas=2, leaders=1, size_bytes=3 << 20)
PLAN = AlterUpkeepResponse(
    brokers=tuple(
        PlannedBroker(node_id=node_id, rack=None, machine="m", is_voter=True, before=before, after=after)
        for node_id, before, after in ((1, FULL, FULL), (2, BrokerLoad(), FULL), (3, FULL, BrokerLoad()))
    ),
    move_count=2,
    copy_count=2,
    copy_bytes=3 << 20,
    throttled_rate=1024,
)


def leaving(kind, replicas, **more):
    return DescribeUpkeepResponse(**{kind: (LeavingBroker(node_id=3, replicas=replicas),)}, moving=replicas, **more)


class Controller:
    """Each poll gets the next of `progress`, or raises it. With the last one, the goal is reached if `succeeds`."""

    def __init__(self):
        self.progress, self.succeeds, self.started = [], True, []

    async def describe_cluster(self):
        return SimpleNamespace(awaits_migration=False)

    async def describe_upkeep(self):
        found = self.progress.pop(0)
        if isinstance(found, BaseException):
            raise found
        return found

    async def balance_cluster(self, **options):
        return self._plan((), **options)

    async def drain_brokers(self, node_ids, **options):
        return self._plan(node_ids, **options)

    remove_brokers = drain_brokers

    def _plan(self, node_ids, *, validate_only, throttled_rate=0):
        is_reached = bool(self.started) and not self.progress and self.succeeds
        if 9 in node_ids or (node_ids and is_reached):
            raise ApiError(ErrorCode.BROKER_ID_NOT_REGISTERED, "no such broker")
        if not validate_only:
            self.started.append((tuple(node_ids), throttled_rate))
        return AlterUpkeepResponse() if is_reached else PLAN


@pytest.fixture
def controller(monkeypatch):
    scripted = Controller()
    monkeypatch.setattr(command, "client_of", lambda servers, *_, **__: (servers, contextlib.nullcontext(scripted)))
    monkeypatch.setattr(command, "admin_of", None)
    monkeypatch.setattr(following, "POLL_S", 0)
    return scripted


def rk_cluster(line):
    # A timeout of under two seconds keeps the command from probing its bootstrap server.
    return rk_in_process("cluster", *line.split(), "--timeout-ms", "1000")


def test_a_removal_shows_its_plan_and_progress_and_outlasts_a_failover(controller):
    stuck = leaving("removing", 1, waiting_for="broker 2")
    controller.progress = [leaving("removing", 2), ApiError(ErrorCode.NOT_CONTROLLER), stuck, stuck, IDLE]
    code, out, err = rk_cluster("remove 3 --throttle 1024")
    assert (code, controller.started) == (0, [((3,), 1024)])
    assert out.splitlines()[:-1] == [
        "BROKER  RACK  REPLICAS  LEADERS  SIZE",
        "1       -     2         1        3.0 MiB",
        "2       -     0 -> 2    0 -> 1   0 B -> 3.0 MiB",
        "3       -     2 -> 0    1 -> 0   3.0 MiB -> 0 B",
        "",
        "The plan changes 2 partitions and copies 2 replicas with 3.0 MiB, at up to 1.0 KiB/s per broker.",
        "The Raft quorum loses voter 3. With 2 voters, it tolerates no failure.",
        "Afterwards, take removed voters out of controller.quorum.voters, or they could start a second cluster.",
    ]
    assert out.splitlines()[-1].startswith("Removed broker 3.")
    assert err.startswith("rk: 2 partitions moving, 0 queued, 0 B to copy\nrk: still waiting: NOT_CONTROLLER\n")
    assert err.count("rk: waiting for broker 2\n") == 1


@pytest.mark.parametrize(
    ("line", "running"),
    [
        ("balance", DescribeUpkeepResponse(balancing=True)),
        ("drain 3", leaving("draining", 2)),
        ("remove 3", leaving("removing", 0)),
    ],
)
@pytest.mark.parametrize("succeeds", [True, False])
def test_a_goal_that_disappears_is_done_only_if_it_was_reached(controller, line, running, succeeds):
    controller.progress, controller.succeeds = [running, IDLE], succeeds
    code, out, err = rk_cluster(f"{line} --json")
    assert (code, json.loads(out)["state"], "cancelled" in err) == (
        (0, "done", False) if succeeds else (1, "abandoned", True)
    )


def test_a_drain_is_done_when_the_broker_is_empty(controller):
    controller.progress = [leaving("draining", 1), leaving("draining", 0), IDLE]
    assert rk_cluster("drain 3")[0] == 0
    assert controller.progress == [IDLE]


def test_an_interrupt_says_that_the_controller_continues(controller):
    controller.progress = [KeyboardInterrupt()]
    code, _, err = rk_cluster("drain 3")
    assert code == 130
    assert "the controller continues" in err
    assert "`rk cluster drain 3 --cancel`" in err


def test_a_withdrawn_right_ends_the_wait(controller):
    controller.progress = [ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)]
    assert rk_cluster("balance")[::2] == (1, "rk: CLUSTER_AUTHORIZATION_FAILED\n")


def test_an_unknown_id_fails_unless_it_may_be_missing(controller):
    assert rk_cluster("remove 3 9") == (1, "", "rk: BROKER_ID_NOT_REGISTERED: no such broker\n")
    assert rk_cluster("remove 9 --if-exists") == (
        0,
        "Nothing was changed.\n",
        "rk: the cluster does not have broker 9\n",
    )
    assert json.loads(rk_cluster("remove 3 --dry-run --json")[1])["state"] == "planned"
    assert controller.started == []
    assert json.loads(rk_cluster("remove 3 9 --if-exists --no-wait --json")[1])["node_ids"] == [3]
    assert controller.started == [((3,), 0)]


@pytest.mark.parametrize(
    "line",
    ["drain", "remove x", "remove 2147483648", "balance 1", "balance --throttle 0", "drain 1 --cancel --dry-run"],
)
def test_wrong_usage(controller, line):
    code, out, err = rk_cluster(line)
    assert (code, out, err.count("\n")) == (2, "", 1)


def test_the_status_has_a_line_for_each_goal():
    assert goal_lines(IDLE) == []
    assert goal_lines(leaving("removing", 1, balancing=True, queued=4, bytes_left=2048, waiting_for="broker 2")) == [
        "balancing",
        "removing broker 3: 1 replica left",
        "1 partition moving, 4 queued, 2.0 KiB to copy",
        "waiting for broker 2",
    ]


def test_a_balance_that_the_disks_have_limited_says_so(controller):
    ended = DescribeUpkeepResponse(balanced=True, error_message="Disk space limits broker 2.")
    controller.progress = [ended]
    code, out, _ = rk_cluster("balance")
    assert (code, out.splitlines()[-1]) == (0, f"The cluster is as balanced as its disks allow. {ended.warning}")
    assert goal_lines(ended) == ["at the end of the last balance: Disk space limits broker 2."]
