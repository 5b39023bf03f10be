"""The table of rights holds with the real handlers and the controller behind the rules."""

from dataclasses import replace

import pytest

from raftkafka.handlers.authorization import topics
from raftkafka.model.api import requests
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.committed_offsets import OffsetCommit
from raftkafka.model.api.node_files import CheckNodeFiles
from raftkafka.model.api.topics import CreateTopics, NewTopic
from raftkafka.model.errors import ErrorCode
from raftkafka.wire.native import envelope
from tests.simulation.network import CLIENTS
from tests.support.rights import grants
from tests.support.rights.api_table import CASES, FIRST, SECOND, TOPICS, commit_row, id_of
from tests.support.rights.checked import bare, caller, errors_in
from tests.support.rights.needs import NODES_ONLY
from tests.unit.handlers.authorization.simulated_node import ROOT, SimulatedNode

pytestmark = pytest.mark.long

REFUSALS = set(grants.CODES.values())


@pytest.fixture(scope="module")
def node():
    node = SimulatedNode()
    node.create(*TOPICS)
    # An error of a group would replace those of its topics.
    for api in ("OffsetCommit", "AlterShareGroupOffsets"):
        node.prepare(CASES[api][0].make(SECOND))
    node.settle()
    yield node
    node.close()


@pytest.mark.parametrize("api", CASES)
def test_a_refused_request_changes_nothing(node, api):
    def errors(case, rights):
        user = node.user_with(rights)
        if case.before is not None:
            node.prepare(case.before)
        before = node.state()
        return errors_in(node.ask(case.make(FIRST), user)), node.state() != before

    for case in CASES[api]:
        needs = case.needs()
        for need in needs:
            code = grants.CODES[grants.choices(need)[0].kind]
            found, has_changed = errors(case, grants.all_but(needs, need))
            assert (found & REFUSALS, has_changed) == ({code}, False), (case.make(FIRST), need, found)
        found, _ = errors(case, grants.exactly(*needs))
        assert not found & {*REFUSALS, ErrorCode.UNKNOWN_SERVER_ERROR}, case.make(FIRST)
        node.settle()


@pytest.mark.parametrize("api", sorted(NODES_ONLY))
def test_only_a_node_sends_a_request_between_nodes_and_only_with_its_own_id(node, api):
    [kind] = [each for each in requests().values() if each.__name__ == api]
    if api == "Envelope":
        request, senders = envelope.enclose_request(caller(ROOT), CASES["CreateAcls"][0].make()), [{}]
    else:
        request, senders = bare(kind, broker_id=1), [{}, {"node_id": 2}]
    before = node.state()
    for sender in senders:
        assert errors_in(node.ask(request, ROOT, **sender)) == {ErrorCode.CLUSTER_AUTHORIZATION_FAILED}
    assert node.state() == before


def test_not_even_a_super_user_fetches_as_a_replica(node):
    request = replace(CASES["Fetch"][0].make(FIRST), replica_id=1)
    for sender in ({}, {"node_id": 2}):
        assert errors_in(node.ask(request, ROOT, **sender)) == {ErrorCode.CLUSTER_AUTHORIZATION_FAILED}


def test_the_controller_judges_the_user_in_an_envelope_and_not_the_node(node):
    request, needs = CreateTopics(topics=(NewTopic(name="sent"),)), ["CREATE TOPIC sent or CREATE CLUSTER"]
    for rights, errors in (
        (grants.all_but(needs, needs[0]), {ErrorCode.TOPIC_AUTHORIZATION_FAILED}),
        (grants.exactly(*needs), set()),
    ):
        sealed = envelope.enclose_request(caller(node.user_with(rights), CLIENTS), request)
        assert errors_in(envelope.enclosed_response(request, node.ask(sealed, node_id=2))) == errors
        assert ("sent" in node.parts.store.image.topic_ids) == (not errors)
    node.settle()


def test_the_right_to_a_name_commits_no_offset_under_the_id_of_another_topic(node):
    user = node.user_with(grants.exactly("READ GROUP mixed", f"READ TOPIC {FIRST}"))
    before, row = node.state(), replace(commit_row(FIRST), topic_id=id_of(SECOND))
    assert errors_in(node.ask(OffsetCommit(group_id="mixed", topics=(row,)), user)) == {ErrorCode.UNKNOWN_TOPIC_ID}
    assert node.state() == before


def test_only_a_node_gets_the_hashes_of_the_cluster_secret(node):
    request = CheckNodeFiles(all_nodes=False)
    assert not node.ask(request, ROOT).trust.secrets
    assert node.ask(request, node_id=2).trust.secrets


def test_the_controller_checks_an_automatic_creation_again(node, monkeypatch):
    """The topic may have been deleted, or the right removed, since the broker has checked the request."""
    monkeypatch.setattr(topics, "why_not_create", lambda access, name: ErrorCode.NONE)
    user = node.user_with(grants.exactly("DESCRIBE TOPIC gone"))
    response = node.ask(Metadata(topics=("gone",), allow_auto_topic_creation=True), user)
    assert errors_in(response) == {ErrorCode.TOPIC_AUTHORIZATION_FAILED}
    assert "gone" not in node.parts.store.image.topic_ids
