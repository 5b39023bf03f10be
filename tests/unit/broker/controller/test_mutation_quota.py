"""The buckets of `controller_mutation_rate`, and the way of a client's name to the controller that keeps them."""

from __future__ import annotations

from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.controller import mutation_quota
from raftkafka.broker.controller.mutation_quota import MutationQuota
from raftkafka.handlers.apis.envelope import EnvelopeHandler
from raftkafka.handlers.apis.metered_changes import forward_metered, metered_client
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.handlers.authorization.changes import ChangeRights
from raftkafka.handlers.requests.client_quotas import THROTTLE_MAX_S
from raftkafka.metadata.commands import AddAcl, AlterClientQuotas, InitializeCluster, TakeOffice
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import ANY_NAME, NO_NAME, Image, QuotaEntity
from raftkafka.metadata.quotas import CONTROLLER_MUTATION_RATE as KEY
from raftkafka.model.api.envelope import Envelope, EnvelopeResponse, Metering
from raftkafka.model.api.topics import CreateTopics, CreateTopicsResponse, NewTopic
from raftkafka.model.context import MeteredClient, RequestContext
from raftkafka.model.encoding.fields import INT32_MAX
from raftkafka.model.errors import ApiError
from raftkafka.model.errors import ErrorCode as E
from raftkafka.model.features import SUPPORTED
from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType
from raftkafka.settings.values import AuthorizerSettings
from raftkafka.wire.native import envelope

ANN = RequestContext(listener="SSL", client_address="10.0.0.1:1", principal="ann", client_id="app")
NODE = RequestContext(listener="SSL", client_address="10.0.0.2:1", node_id=2)
STRICT = MeteredClient(user="ann", client_id="app", is_strict=True)
REFUSED = E.THROTTLING_QUOTA_EXCEEDED

# The buckets


class Buckets:
    """Each holds ten seconds of its rate. The time stands still unless a test sets it."""

    def __init__(self, rates):
        self.now, self.throttles = 0.0, []
        self.set(rates)
        probe = SimpleNamespace(throttled=lambda *told: self.throttles.append(told))
        self.quota = MutationQuota(burst_s=10, now=lambda: self.now, probe=probe)

    def set(self, rates):
        self.image = replace(Image.empty(), client_quotas={QuotaEntity(*who): {KEY: rates[who]} for who in rates})

    def spend(self, partitions, **client):
        """Whether a topic passes, and the throttle time."""
        refusals = []

        def decide(image, request, charge=lambda _: None):
            try:
                charge(partitions)
            except ApiError as error:
                refusals.append(error)
            return Decision(respond=lambda _: CreateTopicsResponse(topics=()))

        decision = self.quota.decide(decide, self.image, None, replace(STRICT, **client))
        return not refusals, decision.respond(self.image).throttle_time_ms


def test_a_debt_refuses_until_the_rate_has_paid_it():
    buckets = Buckets({("ann", NO_NAME): 2.0})
    assert [buckets.spend(each) for each in (20, 6, 1, 1)] == [(True, 0), (True, 0), (False, 3_000), (False, 3_000)]
    buckets.now = 2.5
    assert buckets.spend(1) == (False, 500)
    buckets.now = 3.0
    assert buckets.spend(1) == (True, 0)
    assert buckets.throttles == [(KEY, 3.0), (KEY, 3.0), (KEY, 0.5)]


def test_an_idle_client_saves_only_one_burst():
    buckets = Buckets({("ann", NO_NAME): 2.0})
    buckets.spend(1)
    buckets.now = 1_000.0
    assert [buckets.spend(each, is_strict=False) for each in (20, 1, 1)] == [(True, 0), (True, 500), (True, 1_000)]


def test_a_new_rate_applies_to_an_old_debt_and_the_throttle_time_fits_its_field():
    buckets = Buckets({("ann", NO_NAME): 5e-324})
    assert buckets.spend(8, is_strict=False) == (True, INT32_MAX)
    buckets.set({("ann", NO_NAME): 4.0})
    assert buckets.spend(1) == (False, 2_000)
    buckets.set({})
    assert buckets.spend(1) == (True, 0)


@pytest.mark.parametrize(
    ("entity", "shared_with"),
    [
        (("ann", "app"), []),
        (("ann", NO_NAME), ["the user"]),
        ((ANY_NAME, NO_NAME), ["the user"]),
        ((ANY_NAME, ANY_NAME), []),
        ((NO_NAME, ANY_NAME), ["the client id"]),
    ],
)
def test_the_entity_decides_who_shares_a_bucket(entity, shared_with):
    buckets = Buckets({entity: 1.0})
    buckets.spend(11)
    others = {"the user": {"client_id": "other"}, "the client id": {"user": "bob"}}
    assert [name for name, client in others.items() if not buckets.spend(1, **client)[0]] == shared_with


def test_the_least_recently_used_bucket_is_evicted(monkeypatch):
    monkeypatch.setattr(mutation_quota, "BUCKETS_MAX", 2)
    buckets = Buckets({(NO_NAME, ANY_NAME): 1.0})
    assert [buckets.spend(11, client_id=each)[0] for each in "abacab"] == [True, True, False, True, False, True]


# The controller and the broker that forwards


@pytest.fixture
async def limited(world):
    """Node 1 is the controller. Every user may create one topic, and then has a debt for a day."""
    world.commit(
        InitializeCluster(cluster_id="cluster", feature_level=SUPPORTED.highest), TakeOffice(node_id=1, epoch=100)
    )
    world.start_brokers(1)
    world.commit(AlterClientQuotas(user=ANY_NAME, client_id=NO_NAME, quotas={KEY: 1e-5}))
    await elect(world, 1)
    return world


async def elect(world, node_id):
    world.consensus.elect(node_id)
    await world.until(lambda: world.controller.active == (node_id == 1))


def check_rights(world, *creatable):
    authorizer = Authorizer(settings=AuthorizerSettings(class_name="x"), store=world.store, now=lambda: 0.0)
    world.controller.guard = ChangeRights(authorizer=authorizer, settings=world.settings)
    right = {"resource_type": AclResourceType.TOPIC, "principal": "User:ann", "operation": AclOperation.CREATE}
    world.commit(*[AddAcl(acl=AclBinding(resource_name=name, **right)) for name in creatable])


def creation(*names):
    return CreateTopics(topics=tuple([NewTopic(name=name, num_partitions=1, replication_factor=1) for name in names]))


async def create(world, context, *names):
    response = await forward_metered(world.channel, world.store.image, context, creation(*names), timeout_ms=1_000)
    return [each.error_code for each in response.topics]


@pytest.mark.parametrize(
    ("version", "second", "muted_s"), [(5, E.NONE, THROTTLE_MAX_S), (6, REFUSED, THROTTLE_MAX_S), (-1, REFUSED, 0)]
)
async def test_the_version_decides_between_a_refusal_and_a_muted_connection(limited, version, second, muted_s):
    context = replace(ANN, kafka_version=version)
    assert await create(limited, context, "a") + await create(limited, context, "b") == [E.NONE, second]
    assert ("b" in limited.store.image.topic_ids, context.throttled_s) == (second is E.NONE, muted_s)


@pytest.mark.parametrize("context", [NODE, replace(ANN, is_operator=True)], ids=["node", "operator"])
async def test_a_holder_of_the_cluster_secret_has_no_quota(limited, context):
    assert await create(limited, context, "a") + await create(limited, context, "b") == [E.NONE, E.NONE]


async def test_a_topic_without_the_right_costs_nothing(limited):
    check_rights(limited, "a", "b")
    assert await create(limited, ANN, "foreign", "a", "b") == [E.TOPIC_AUTHORIZATION_FAILED, E.NONE, REFUSED]


async def test_a_new_term_begins_with_full_buckets(limited):
    assert await create(limited, ANN, "a", "b") == [E.NONE, REFUSED]
    await elect(limited, 2)
    await elect(limited, 1)
    assert await create(limited, ANN, "b") == [E.NONE]


async def forwarded(world, *names):
    """What this node sends to another controller, which has no authorizer."""
    await elect(world, 2)

    def answer(node, request):
        if not isinstance(request, Envelope):
            return CreateTopicsResponse(topics=())
        if not request.skips_rights:
            raise ApiError(E.SECURITY_DISABLED)
        return EnvelopeResponse(error_code=E.REQUEST_TIMED_OUT)

    world.peers.answer = answer
    await create(world, ANN, *names)
    return [request for _, request, _ in world.peers.asked if isinstance(request, Envelope | CreateTopics)]


async def test_without_a_quota_an_older_controller_gets_nothing_new(limited):
    limited.commit(AlterClientQuotas(user=ANY_NAME, client_id=NO_NAME, quotas={KEY: None}))
    check_rights(limited, "a")
    assert await forwarded(limited, "a") == [envelope.enclose_request(ANN, creation("a")), creation("a")]


async def test_only_permitted_rows_skip_the_check_of_the_controller(limited):
    check_rights(limited, "a")
    sent = await forwarded(limited, "a", "foreign")
    assert [(each.skips_rights, envelope.enclosed_request(each)[1]) for each in sent] == [
        (False, creation("a", "foreign")),
        (True, creation("a")),
    ]
    assert {(each.metering, each.client_id) for each in sent} == {(Metering.STRICT, "app")}


@pytest.mark.parametrize(
    ("skips_rights", "codes"), [(True, [E.NONE, REFUSED]), (False, [E.TOPIC_AUTHORIZATION_FAILED] * 2)]
)
async def test_a_metered_envelope_is_checked_unless_it_says_otherwise(limited, skips_rights, codes):
    check_rights(limited, "other")
    request = creation("a", "b")
    sealed = replace(envelope.enclose_request(ANN, request), metering=Metering.STRICT, skips_rights=skips_rights)
    answer = await EnvelopeHandler(controller=limited.controller, envelopes=envelope)(NODE, sealed)
    assert [each.error_code for each in envelope.enclosed_response(request, answer).topics] == codes


def test_a_long_client_id_fits_into_an_envelope_and_matches_no_name():
    context = replace(ANN, client_id="x" * 30_000)
    assert metered_client(Buckets({(NO_NAME, "x" * 255): 1.0}).image, context, is_strict=True) is None
    assert len(metered_client(Buckets({(NO_NAME, ANY_NAME): 1.0}).image, context, is_strict=True).client_id) == 256
