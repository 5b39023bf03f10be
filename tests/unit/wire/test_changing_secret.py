"""Nodes authenticate each other in every step of a change of the cluster's secret."""

from __future__ import annotations

from itertools import product

import pytest

from raftkafka.adapters.peers.sources import KafkaSources
from raftkafka.model.cluster_secret import ChangingSecret
from raftkafka.model.errors import ProtocolError
from raftkafka.wire.node_auth import NodeAuthClient, NodeAuthServer, address_check_nonce, history_nonce

OLD, NEW = b"old" * 8, b"new" * 8
STEPS = [OLD, ChangingSecret(OLD, NEW), ChangingSecret(NEW, OLD), NEW]
NEIGHBOURS = [(one, two) for one, two in product(range(4), repeat=2) if abs(one - two) <= 1]


def meet(dialling, accepting, mark=history_nonce):
    client = NodeAuthClient(secret=dialling, node_id=1, nonce=mark(dialling, b"c" * 16))
    server = NodeAuthServer(secret=accepting, node_id=2, nonce=history_nonce(accepting, b"s" * 16))
    peer, proof = client.on_challenge(server.on_first(client.first()))
    assert (peer, server.on_proof(proof)) == (2, 1)
    return client, server


@pytest.mark.parametrize(("one", "two"), NEIGHBOURS)
def test_nodes_that_are_one_step_apart_meet_and_keep_their_marks(one, two):
    assert [each.compares_histories for each in meet(STEPS[one], STEPS[two])] == [True, True]
    assert [each.compares_histories for each in meet(STEPS[one], STEPS[two], lambda _, nonce: nonce)] == [False, False]
    assert meet(STEPS[one], STEPS[two], address_check_nonce)[1].is_address_check


def test_both_ends_agree_on_histories_if_a_step_was_skipped():
    assert [each.compares_histories for each in meet(STEPS[2], OLD)] == [False, False]


@pytest.mark.parametrize("pair", [(OLD, NEW), (STEPS[1], b"other" * 4), (b"other" * 4, STEPS[2]), (b"", STEPS[1])])
def test_other_secrets_are_refused(pair):
    with pytest.raises(ProtocolError, match="does not know"):
        meet(*pair)


def test_credentials_of_links_can_be_read_until_their_secret_is_dropped():
    sealed = KafkaSources(OLD).encrypt(b"password")
    assert [KafkaSources(each).decrypt(sealed) for each in STEPS] == [b"password"] * 3 + [None]
    assert KafkaSources(NEW).decrypt(KafkaSources(STEPS[2]).encrypt(b"password")) == b"password"
