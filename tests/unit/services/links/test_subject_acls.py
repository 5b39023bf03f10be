"""The ACLs of subjects follow with the topic of the schemas."""

from unittest.mock import Mock

import pytest

from raftkafka.model.rights import AclBinding, AclOperation, AclResourceType
from raftkafka.model.topics import SCHEMAS_TOPIC, SUBJECT_PREFIX
from raftkafka.services.links.controller.metadata.acls_and_quotas import AclsAndQuotas
from raftkafka.services.links.controller.selection import Selection

OF_SUBJECT = AclBinding(
    resource_type=AclResourceType.TOPIC,
    resource_name=f"{SUBJECT_PREFIX}orders-value",
    principal="User:shop",
    operation=AclOperation.READ,
)


@pytest.mark.parametrize(
    ("pattern", "mirrored_by", "follows"),
    [(SCHEMAS_TOPIC, None, True), ("orders", "move", True), ("orders", "another", False), ("orders", None, False)],
)
async def test_they_follow_while_the_link_selects_or_mirrors_that_topic(pattern, mirrored_by, follows):
    topics = {} if mirrored_by is None else {SCHEMAS_TOPIC: Mock(mirror=Mock(link=mirrored_by))}
    context, remote = Mock(), Mock()
    context.store.image.topic_by_name = topics.get
    remote.link.name = "move"
    selection = Selection(Mock(topics=(pattern,), excluded_topics=()))
    assert AclsAndQuotas(context, remote, selection)._is_selected(OF_SUBJECT) == follows
