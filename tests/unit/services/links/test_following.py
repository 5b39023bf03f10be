"""A link keeps each topic complete, with its replicas and configs, or says why not."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.adapters.source import brokers
from raftkafka.broker.jobs.problems import STALL_S
from raftkafka.model.api.links import LinkState
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.links.controller.metadata.topic_configs import KEEPS_ALL
from raftkafka.services.links.controller.periodic_duty import PROBLEMS_MAX
from tests.unit.services.links.followed import CLOSES, SILENT, USUAL, Followed, ScriptedSource, Theirs

COMPACTED = {"cleanup.policy": "compact", "max.message.bytes": "5000000"}


@pytest.fixture
def source(monkeypatch):
    source = ScriptedSource()
    monkeypatch.setattr(brokers, "BrokerConnection", source.connection)
    return source


@pytest.fixture
def orders(source):
    source.topics["orders"] = Theirs()
    return source.topics["orders"]


@pytest.fixture
async def here(source):
    here = Followed(source)
    yield here
    here.controller.stop()


def counts(topic):
    return [len(each.replicas) for each in topic.partitions]


# Partitions


async def test_a_healthy_link_has_no_problem_and_no_note(here, orders):
    orders.replicas, orders.configs = (1, 2, 3), COMPACTED
    await here.follow()
    assert (counts(here.topic()), here.topic().configs) == ([3], COMPACTED)
    assert (here.problems, here.notes, await here.finish(), here.controller.topics.incomplete) == ([], "", "", set())


async def test_a_mirror_stays_complete_when_the_patterns_drop_it(here, source, orders):
    orders.topic_id = None
    await here.follow(1)
    orders.partitions, orders.configs, orders.topic_id = 3, COMPACTED, b"n" * 16
    source.topics["orders2"] = Theirs()
    await here.follow(excluded_topics=("orders.*",))
    ours = here.topic()
    assert (len(ours.partitions), ours.configs, ours.mirror.source_topic_id) == (3, COMPACTED, b"n" * 16)
    assert (here.topic("orders2"), here.problems) == (None, [])


async def test_a_paused_link_knows_what_it_lacks(here, source, orders):
    await here.follow(1)
    await here.follow(1.5, state=LinkState.PAUSED)
    orders.partitions, source.topics["new"] = 2, Theirs()
    await here.controller.measure()
    assert here.controller.topics.incomplete == {"orders", "new"}


async def test_a_topic_that_the_source_does_not_describe_is_a_problem_and_holds_up_a_promotion(here, orders):
    orders.error = ErrorCode.LEADER_NOT_AVAILABLE
    await here.follow(0.5)
    assert (here.controller.topics.incomplete, here.problems) == ({"orders"}, [])
    await asyncio.sleep(1)
    assert here.problems == [
        "topic 'orders' cannot follow: LEADER_NOT_AVAILABLE: the source does not tell its partitions"
    ]
    with pytest.raises(ApiError, match="'orders' is not copied"):
        await here.finish()
    orders.error = ErrorCode.NONE
    await asyncio.sleep(1)
    assert (here.controller.topics.incomplete, here.problems) == (set(), [])


async def test_a_topic_without_an_id_says_why_it_waits_for_partitions_and_configs(here, orders):
    orders.topic_id = None
    await here.follow(1)
    here.is_verified, orders.partitions, orders.configs = False, 2, COMPACTED
    await asyncio.sleep(11)
    assert ["is being compared" in each for each in here.problems] == [True, True]
    assert here.controller.topics.incomplete == {"orders"}
    here.is_verified = True
    await asyncio.sleep(6)
    assert (len(here.topic().partitions), here.topic().configs, here.problems) == (2, COMPACTED, [])


async def test_problems_beyond_the_limit_are_counted(here, source):
    source.topics = {f"illegal {number}": Theirs() for number in range(PROBLEMS_MAX + 3)}
    await here.follow(0.5)
    assert here.problems[PROBLEMS_MAX:] == ["and 3 more problems with the topics"]
    assert here.controller.topics.incomplete == source.topics.keys()


async def test_a_round_that_does_not_end_is_a_problem_until_it_does(here, orders):
    may_go_on = asyncio.Event()
    here.context.disks.glance = may_go_on.wait
    await here.follow(STALL_S + 1)
    assert here.problems == ["a round that follows the topics has not ended for more than 45 s"]
    may_go_on.set()
    await asyncio.sleep(1)
    assert here.problems == []


# Replicas


@pytest.mark.parametrize("ways", [("fence",), ("shut_down",), ("shut_down", "fence")])
async def test_a_broker_that_is_away_gets_replicas_and_leads_none(here, orders, ways):
    orders.replicas = (1, 2, 3)
    for way in ways:
        getattr(here, way)(3)
    await here.follow(0.5)
    orders.partitions = 3
    await asyncio.sleep(1)
    assert counts(here.topic()) == [3, 3, 3]
    assert {each.leader for each in here.topic().partitions} == {1, 2}
    assert (here.problems, here.notes) == ([], "")


@pytest.mark.parametrize(
    ("listed", "isr", "factor"),
    [
        pytest.param((1, 2, 3, 4), None, 4, id="at rest"),
        pytest.param((1, 2, 9), (1, 2), 3, id="a broker is down"),
        pytest.param((2, 1), (1,), 1, id="one replica moves"),
        pytest.param((3, 4, 1, 2), (1, 2), 2, id="two replicas move"),
        pytest.param((4, 5, 6, 1, 2, 3), (1, 2, 3, 5, 6), 3, id="a move is nearly over"),
    ],
)
async def test_replicas_that_the_source_is_adding_do_not_count(source, orders, listed, isr, factor):
    orders.replicas, orders.isr = listed, isr
    assert (await source.client().metadata(None)).topics["orders"].replication_factor == factor


async def test_replicas_that_the_source_gains_are_noted(here, orders):
    await here.follow(1)
    orders.replicas = (1, 2)
    await asyncio.sleep(2)
    assert here.notes == "topic 'orders': 1 replica here and 2 at the source; see rk cluster replicate"
    assert (here.problems, await here.finish()) == ([], here.notes)


async def test_too_few_brokers_are_noted_with_what_that_means_for_writes(here, orders):
    orders.replicas, orders.configs = (1, 2, 3, 4), {"min.insync.replicas": "4"}
    await here.follow()
    assert here.notes == (
        "topic 'orders': 3 replicas here and 4 at the source, because this cluster has no more brokers; "
        "min.insync.replicas=4 counts as 3"
    )
    assert (here.problems, await here.finish()) == ([], here.notes)


# Configs


def withhold(source, way):
    orders = source.topics["orders"]
    if way == "hidden":
        orders.configs = dict.fromkeys(USUAL | orders.configs)
    elif way in (ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.POLICY_VIOLATION):
        orders.config_error = way
    else:
        source.faults["DescribeConfigs"] = way


WAYS = ["hidden", ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.UNSUPPORTED_VERSION, CLOSES, SILENT]


async def finish_without_configs(here, way):
    """The notes of a promotion. Unless the source itself says that it has no configs, it needs the operator's option."""
    if way not in ("hidden", ErrorCode.UNSUPPORTED_VERSION):
        with pytest.raises(ApiError, match="--exclude-topics"):
            await here.finish()
        await here.follow(1, excluded_topics=("orders",))
    return await here.finish()


@pytest.mark.long
@pytest.mark.parametrize("way", WAYS)
async def test_without_configs_a_mirror_keeps_all_records_until_they_are_told(here, source, orders, way):
    withhold(source, way)
    await here.follow(4)
    assert (here.topic().configs, here.problems) == (KEEPS_ALL, [])
    assert "retention.ms=-1 stand in" in here.notes
    assert "retention.ms=-1 stand in" in await finish_without_configs(here, way)
    source.faults, source.topics["orders"] = {}, Theirs(configs=COMPACTED)
    await asyncio.sleep(25)
    assert (here.topic().configs, here.notes) == (COMPACTED, "")


@pytest.mark.long
@pytest.mark.parametrize("way", WAYS)
async def test_configs_that_were_read_stay_and_are_called_outdated(here, source, orders, way):
    orders.configs = COMPACTED
    await here.follow(1)
    withhold(source, way)
    await asyncio.sleep(120)
    assert (here.topic().configs, here.problems) == (COMPACTED, [])
    assert "may be outdated" in await finish_without_configs(here, way)


async def test_only_a_hidden_value_gets_a_stand_in(here, orders):
    orders.configs = {**COMPACTED, "retention.ms": None}
    await here.follow(1)
    assert here.topic().configs == {**COMPACTED, "retention.ms": "-1"}
    assert "does not tell retention.ms" in here.notes


async def test_a_hidden_limit_is_noted_and_keeps_its_last_value(here, orders):
    orders.configs = COMPACTED
    await here.follow(1)
    orders.configs = {**COMPACTED, "max.message.bytes": None}
    await asyncio.sleep(5)
    assert here.topic().configs == COMPACTED
    assert "does not tell max.message.bytes" in here.notes


async def test_a_topic_that_is_taken_over_keeps_its_configs_if_the_source_tells_none(here, source, orders):
    here.create("orders", (1,), configs=COMPACTED)
    withhold(source, ErrorCode.POLICY_VIOLATION)
    await here.follow()
    assert here.topic().is_mirrored
    assert here.topic().configs == KEEPS_ALL | COMPACTED


async def test_a_missing_right_is_a_refusal(here, orders):
    orders.config_error = ErrorCode.TOPIC_AUTHORIZATION_FAILED
    await here.follow(1)
    assert here.topic() is None
    assert "TOPIC_AUTHORIZATION_FAILED" in here.problems[0]


async def test_a_passing_failure_holds_up_a_promotion(here, orders):
    await here.follow(1)
    orders.config_error = ErrorCode.REQUEST_TIMED_OUT
    with pytest.raises(ApiError, match="cannot read the configs"):
        await here.finish()


async def test_a_config_that_is_left_out_is_a_note_unless_it_has_an_effect_here(here, source, orders):
    orders.configs = {"remote.storage.enable": "true", "vendor.segment.bytes": "1"}
    source.topics["odd"] = Theirs(configs={"cleanup.policy": "archive", "retention.ms": "7"})
    await here.follow(1)
    assert [each.split(":")[0] for each in here.notes.splitlines()] == ["topic 'orders'"] * 2
    assert list(here.controller.topics.config_problems) == ["odd"]
    assert "'archive'" in await here.finish()


async def test_the_config_for_dead_letters_follows(here, orders):
    orders.configs = {"errors.deadletterqueue.group.enable": "true"}
    await here.follow()
    assert here.topic().configs == orders.configs


@pytest.mark.parametrize(("api", "kind"), [("DescribeAcls", "acls"), ("DescribeClientQuotas", "quotas")])
@pytest.mark.parametrize(
    "fault", [CLOSES, SILENT, ErrorCode.UNKNOWN_SERVER_ERROR, ErrorCode.CLUSTER_AUTHORIZATION_FAILED]
)
async def test_unread_rights_hold_up_a_promotion_until_the_link_does_without(here, source, orders, api, kind, fault):
    source.faults[api] = fault
    await here.follow(1, **{f"copies_{kind}": True})
    with pytest.raises(ApiError, match=f"--no-{kind}"):
        await here.finish()
    await here.follow(1)
    assert await here.finish() == ""


@pytest.mark.parametrize("code", [ErrorCode.UNSUPPORTED_VERSION, ErrorCode.SECURITY_DISABLED])
async def test_a_source_that_says_that_it_has_no_acls_is_promoted(here, source, orders, code):
    source.faults["DescribeAcls"] = code
    await here.follow(1, copies_acls=True)
    assert bool(await here.finish()) is (code is ErrorCode.UNSUPPORTED_VERSION)


# Requests that a source drops or ignores


async def code_of(request):
    try:
        await request
    except ApiError as error:
        return error.code
    return ErrorCode.NONE


@pytest.mark.parametrize("fault", [CLOSES, SILENT])
async def test_an_ignored_request_fails_and_delays_no_other(source, orders, fault):
    client, now = source.client(), asyncio.get_running_loop().time
    source.faults["DescribeAcls"], began = fault, now()
    acls = asyncio.ensure_future(code_of(client.acls("here")))
    await asyncio.sleep(0.005)
    await client.metadata(None)
    await client.configs(2, ["orders"])
    assert now() - began == pytest.approx(0.005)
    assert await acls is ErrorCode.REQUEST_TIMED_OUT
    client.close()


@pytest.mark.parametrize("fault", [CLOSES, SILENT])
async def test_a_broker_that_fails_all_requests_lacks_none(source, fault):
    client = source.client()
    source.faults = {"DescribeAcls": fault, "Metadata": fault}
    assert [await code_of(client.acls("here")) for _ in range(5)] == [ErrorCode.NETWORK_EXCEPTION] * 5
    client.close()


async def test_a_slow_answer_is_awaited_once_the_source_has_given_one(source):
    client = source.client()
    source.faults["DescribeAcls"] = 8.0
    assert await code_of(client.acls("here")) is ErrorCode.REQUEST_TIMED_OUT
    await asyncio.sleep(8)
    assert await code_of(client.acls("here")) is ErrorCode.NONE


async def test_one_lost_connection_of_a_served_request_is_a_passing_failure(source):
    client = source.client()
    await client.acls("here")
    source.faults["DescribeAcls"] = CLOSES
    assert await code_of(client.acls("here")) is ErrorCode.NETWORK_EXCEPTION


async def test_a_client_that_needs_answers_waits_for_them(source):
    source.faults["DescribeAcls"] = 8.0
    client = source.client()
    client.needs_answers = True
    assert await code_of(client.acls("here")) is ErrorCode.NONE
