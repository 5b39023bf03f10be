"""Each route serves a caller with the rights of `tests/support/rights/route_table.py`, and no caller that lacks one of them."""

import re

import pytest

from raftkafka.console.api.table import ROUTES
from raftkafka.model.topics import OFFSETS_TOPIC
from tests.support.rights import grants
from tests.support.rights.route_table import CALLS, set_scene
from tests.unit.handlers.authorization.simulated_node import REGISTRY_PORT, SimulatedNode

pytestmark = pytest.mark.long

WITHOUT_LOGIN = {"GET /session", "POST /login", "GET /openapi.json"}


@pytest.fixture(scope="module")
def node():
    node = SimulatedNode(has_http=True)
    set_scene(node)
    yield node
    node.close()


def called(node, route, call, rights):
    """The status, the body, and what has changed."""
    user = None if rights is None else node.user_with((*rights, *grants.exactly(*call.given)))
    before = node.state()
    status, body = node.http(f"{route.split()[0]} /api/v1{call.target}", user, call.body)
    return status, body, [key for key, now in node.state().items() if now != before.get(key)]


@pytest.mark.core
def test_every_route_has_a_row():
    assert set(CALLS) == {f"{each.method} {each.path}" for each in ROUTES}


@pytest.mark.parametrize("route", CALLS)
def test_the_rights_of_a_route(node, route):
    for call in CALLS[route]:
        if call.prepare is not None:
            call.prepare(node)
        for need, without in call.needs.items():
            for rights in (grants.without(call.needs, need), grants.all_but(call.needs, need), grants.denied(need)):
                status, body, changed = called(node, route, call, rights)
                assert set(changed) <= ({(OFFSETS_TOPIC, 0)} if call.locks else set()), rights
                if isinstance(without, str):
                    assert (status, re.search(without, body)) == (200, None), (rights, body)
                else:
                    assert status == without, (rights, body)
        status, body, changed = called(node, route, call, grants.exactly(*call.needs))
        assert status == call.status if call.status else status < 300, body
        assert all(re.search(each, body) for each in call.needs.values() if isinstance(each, str)), body
        assert not call.locks or ("__retry.workers.orders", 0) in changed, (
            "a refused redrive has passed over its dead letter"
        )
        if changed:
            node.settle(2.5 if "reassignments" in route else 0.05)  # a throttle is removed in the background


def test_only_the_routes_of_a_login_serve_a_caller_without_one(node):
    for route, (call, *_) in CALLS.items():
        if route != "GET /openapi.json":
            status, _, changed = called(node, route, call, None)
            assert (status == 401, changed) == (route not in WITHOUT_LOGIN, []), route


def test_the_metrics_need_describe_on_the_cluster_and_the_health_checks_nothing(node):
    need = "DESCRIBE CLUSTER"
    users = [None, node.user_with(grants.all_but([need], need)), node.user_with(grants.exactly(need))]
    assert [node.http("GET /metrics", each)[0] for each in users] == [401, 403, 200]
    assert [node.http(f"GET /health/{each}", None)[0] for each in ("live", "serving", "ready")] == [200] * 3


def test_the_port_of_the_registry_asks_as_the_user_who_has_logged_in(node):
    need = "READ TOPIC _schemas:orders-value"
    users = [None, node.user_with(grants.all_but([need], need)), node.user_with(grants.exactly(need))]
    assert [node.http("GET /schemas/ids/1", each, port=REGISTRY_PORT)[0] for each in users] == [401, 403, 200]
