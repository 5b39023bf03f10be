"""`rk up` begins an empty cluster in a used directory only with --found-again."""

import pytest

from raftkafka.model.errors import StartupError
from raftkafka.operations.local.layout import consecutive_ports, plan, prepare
from raftkafka.operations.local.lost_data import founding_order


@pytest.fixture
def places(tmp_path):
    planned = plan(tmp_path, consecutive_ports(3, 9092, 9644))
    prepare(tmp_path, planned)
    return planned


def stamp(place, cluster_id):
    place.directory.mkdir(exist_ok=True)
    (place.directory / "meta.properties").write_text(f"cluster.id={cluster_id}\nbroker.id={place.node_id}\n")


def test_a_first_start_that_has_failed_may_be_repeated(tmp_path, places):
    places[0].log.write_text("rk broker: port 9092 is in use\n")
    assert founding_order(tmp_path, places, founds_again=False) == []


@pytest.mark.parametrize(("name", "text"), [(".node-2.properties.joined-2", ""), ("node-2.log", "node 2 is ready\n")])
def test_a_directory_that_has_had_a_cluster_needs_data_or_the_order(tmp_path, places, name, text):
    (tmp_path / name).write_text(text)
    stamp(places[0], "")
    with pytest.raises(StartupError, match="add --found-again"):
        founding_order(tmp_path, places, founds_again=False)
    assert founding_order(tmp_path, places, founds_again=True)[0].startswith("cluster.found.again=")
    stamp(places[2], "shop")
    assert founding_order(tmp_path, places, founds_again=False) == []
    with pytest.raises(StartupError, match="node-3 has some"):
        founding_order(tmp_path, places, founds_again=True)


def test_hidden_files_alone_are_no_cluster(tmp_path):
    (mark := tmp_path / ".node-1.properties.joined-1").touch()
    assert founding_order(tmp_path, plan(tmp_path, consecutive_ports(1, 9092, 9644)), founds_again=False) == []
    assert not mark.exists()
