"""A generated constructor does the same as its class."""

import pytest

from raftkafka.model.api.offsets import ListOffsetsPartition
from raftkafka.model.constructors import constructor_of


@pytest.mark.parametrize("optional", [{}, {"current_leader_epoch": 4}])
def test_it_makes_an_equal_value(optional):
    given = {"topic_id": b"t", "partition": 1, "timestamp": 2, **optional}
    assert constructor_of(ListOffsetsPartition)(**given) == ListOffsetsPartition(**given)


def test_a_field_without_a_default_is_required():
    with pytest.raises(TypeError, match="timestamp"):
        constructor_of(ListOffsetsPartition)(topic_id=b"t", partition=1)
