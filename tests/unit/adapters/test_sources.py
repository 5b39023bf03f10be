"""The credentials of a link in the metadata."""

from __future__ import annotations

import pytest

from raftkafka.adapters.peers.sources import KafkaSources
from raftkafka.model.api.links import SourceAccess
from raftkafka.model.errors import ApiError

ACCESS = SourceAccess(sasl_mechanism="PLAIN", user="mover", password="correct horse")
SERVERS = "source.invalid:9092"


def test_the_password_is_neither_stored_nor_printed():
    sealed = KafkaSources(b"one").seal(ACCESS)
    assert b"horse" not in sealed
    assert "horse" not in repr(ACCESS)
    assert sealed == KafkaSources(b"one").seal(ACCESS) != KafkaSources(b"two").seal(ACCESS)


async def test_another_cluster_secret_cannot_read_them():
    with pytest.raises(ApiError, match="rk link alter"):
        await KafkaSources(b"two").open(SERVERS, KafkaSources(b"one").seal(ACCESS))


def test_a_single_node_still_reads_them_after_it_has_got_a_secret():
    assert KafkaSources(b"new")._unsealed(KafkaSources(b"").seal(ACCESS)) == ACCESS
