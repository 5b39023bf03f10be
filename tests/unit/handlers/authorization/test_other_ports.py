"""The rights that the ZooKeeper port and the view of the console check by themselves."""

from types import SimpleNamespace

import pytest

from raftkafka.handlers.caller_view import View
from raftkafka.metadata.changes import Changes
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.services.zookeeper.guard import ZooKeeperGuard
from tests.support.rights import grants
from tests.support.rights.api_table import FIRST, SECOND, id_of
from tests.support.rights.checked import HOST, SETTINGS, USER, NotingAuthorizer, caller, image
from tests.support.rights.grants import exactly

ZNODES = [
    (lambda guard: guard.may(USER, HOST, change=False), "DESCRIBE CLUSTER"),
    (lambda guard: guard.may(USER, HOST, change=True), "ALTER CLUSTER"),
    (lambda guard: guard.may_get_data(USER, HOST, "/config/topics/orders"), "DESCRIBE_CONFIGS TOPIC orders"),
    *[
        (lambda guard, path=f"/config/{each}/1": guard.may_get_data(USER, HOST, path), "DESCRIBE_CONFIGS CLUSTER")
        for each in ("brokers", "users", "clients", "ips")
    ],
]


def test_the_zookeeper_port_needs_the_rights_of_the_same_data_in_kafkas_protocol():
    def verdict(ask, rights):
        authorizer = NotingAuthorizer(rights)
        return ask(ZooKeeperGuard(authorizer=authorizer, passwords=None, listener="ZOOKEEPER")), authorizer.audited

    for ask, need in ZNODES:
        assert verdict(ask, exactly(need)) == (True, [])
        for rights in (grants.all_but([need], need), grants.denied(need)):
            assert verdict(ask, rights) == (False, [(*exactly(need), "ZOOKEEPER")])
    assert verdict(lambda guard: guard.may_get_data(USER, HOST, "/brokers/ids/1"), ()) == (True, [])


def view_of(rights, user=USER, *, is_current=True, shown=None):
    store = SimpleNamespace(image=shown or image(), applied_index=7)
    views = SimpleNamespace(
        services=SimpleNamespace(store=store, settings=SETTINGS),
        authorizer=NotingAuthorizer(rights, super_users=("User:root",)),
        is_current=lambda: is_current,
        watchers=[],
    )
    return View(views, caller(user)), views


@pytest.mark.parametrize(
    ("method", "arguments", "need"),
    [
        ("cluster", (), "DESCRIBE CLUSTER"),
        ("risks", (None, {}), "DESCRIBE CLUSTER"),
        ("traffic", (), "DESCRIBE CLUSTER"),
        ("moving", (), "DESCRIBE CLUSTER"),
        ("broker_configs", ((),), "DESCRIBE_CONFIGS CLUSTER"),
    ],
)
def test_each_figure_of_the_cluster_has_its_own_check(method, arguments, need):
    view, views = view_of(grants.all_but([need], need))
    with pytest.raises(ApiError, match="CLUSTER_AUTHORIZATION_FAILED"):
        getattr(view, method)(*arguments)
    assert [right for right, _ in views.authorizer.audited] == [*exactly(need)]


def test_a_starting_node_shows_something_only_to_a_super_user():
    """It may still hold ACLs that have been removed."""
    view, _ = view_of(grants.EVERYTHING, is_current=False)
    assert not view.offers(AclOperation.DESCRIBE, AclResourceType.CLUSTER)
    with pytest.raises(ApiError) as refused:
        view.moving()
    assert refused.value.code is ErrorCode.BROKER_NOT_AVAILABLE
    view, _ = view_of((), "root", is_current=False)
    assert (view.offers(AclOperation.DESCRIBE, AclResourceType.CLUSTER), view.moving()) == (True, [])


def test_only_a_visible_topic_shows_its_link():
    topic = SimpleNamespace(mirror=SimpleNamespace(is_promoted=False, link="standby"))
    view, _ = view_of(exactly(f"DESCRIBE TOPIC {FIRST}"), shown=SimpleNamespace(topic_by_name=lambda name: topic))
    assert [view.mirrored_by(each) for each in (FIRST, SECOND)] == ["standby", None]


def test_a_change_names_only_visible_topics():
    (view, views), told = view_of(exactly(f"DESCRIBE TOPIC {FIRST}")), []
    view.watch(told.append)
    [on_change] = views.watchers
    for names in ((SECOND,), (FIRST, SECOND)):
        on_change(image(), Changes(configs=frozenset(map(id_of, names))))
    on_change(image(), Changes(configs=frozenset([id_of(SECOND)]), acls=True))
    assert [(each.topics, each.rights) for each in told] == [({FIRST}, False), (None, True)]
