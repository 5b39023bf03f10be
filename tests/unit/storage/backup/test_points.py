"""Points and names come back as they were, and a point has no secrets that a restore does not use."""

from dataclasses import replace

import pytest

from raftkafka.metadata.image import ALL_BROKERS, Image
from raftkafka.metadata.links import Link
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.errors import CorruptionError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.tiers import Head
from raftkafka.storage.backup import names, points
from raftkafka.storage.backup.names import PointId
from raftkafka.storage.backup.points import Departed, Ledger, Point
from raftkafka.storage.backup.trail import ROW, Trail
from tests.unit.storage.backup.trails import trail

A, B, C = [TopicIdPartition(b"t" * 16, each) for each in range(3)]
KEPT = [PointId(1, 1_000, 0, True), PointId(20, 2_000, (1 << 64) - 1, False)]
IMAGE = replace(Image.empty(), cluster_id="c", broker_configs={ALL_BROKERS: {"log.retention.ms": "1"}})
POINT = Point(3, KEPT, {b"d" * 16: Departed("gone", 1, True)}, [7], Ledger([(2, 9)]), {}, IMAGE)
NAME = POINT.id.name("prefix")


def test_names_are_parsed_and_sort_by_number():
    assert [names.parse_point(each.name("prefix")) for each in KEPT] == [("prefix", each) for each in KEPT]
    assert PointId(9, 9, 9, True).name("prefix") < PointId(10, 1, 1, True).name("prefix")
    for ending in (names.DATA, names.LEDGER):
        assert names.parse_object(names.name_of("prefix", (5, 6), ending)) == (5, 6)


@pytest.mark.parametrize("name", ["", "prefix/owner", f"{NAME}.tmp", f"other/{NAME}", "prefix/backup/1-2.data"])
def test_other_objects_are_not_taken_for_the_backups(name):
    assert (names.parse_point(name), names.parse_object(name)) == (None, None)


def test_trails_store_only_the_rows_that_the_ledger_lacks():
    base = {A: trail(0, 1_000), B: trail(0, 20)}
    trails = {A: trail(500, 1_010, head=Head(generation=1, manifest="m", end=500)), C: Trail(3, 4)}
    content = points.encode_trails(trails, base)
    assert points.decode_trails(content, base) == trails
    assert len(content) < 3 * ROW.size
    assert points.decode_trails(points.encode_trails(trails, {}), {}) == trails


def test_a_point_comes_back_as_it_was():
    assert points.decode(NAME, points.encode(NAME, POINT, b"trails")) == (POINT, b"trails")


def test_a_point_has_no_secrets_of_links_and_brokers():
    source = {"security_protocol": "SSL", "source_cluster_id": "far", "settings": LinkSettings(bootstrap_servers="far")}
    link = Link(name="east", sealed_access=b"secret", **source)
    configs = {**IMAGE.broker_configs, 1: {"ssl.key.password": "secret"}}
    point = POINT._replace(image=replace(POINT.image, links={"east": link}, broker_configs=configs))
    image = points.decode(NAME, points.encode(NAME, point, b""))[0].image
    assert image.links == {"east": replace(link, sealed_access=b"")}
    assert image.broker_configs == IMAGE.broker_configs


def test_damage_and_another_name_are_noticed():
    content = points.encode(NAME, POINT, b"trails")
    for name, found in (
        (NAME, content[:-1]),
        (NAME, content.replace(b"trails", b"trials")),
        (KEPT[0].name("prefix"), content),
    ):
        with pytest.raises(CorruptionError):
            points.decode(name, found)
