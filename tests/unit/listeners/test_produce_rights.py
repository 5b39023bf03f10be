"""Every row of a Produce frame needs its rights now, whatever the connection was granted before (A1)."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.handlers.authorization.authorizer import Authorizer
from raftkafka.handlers.authorization.permits import Permits
from raftkafka.metadata.command_codec import encode
from raftkafka.metadata.commands import AddAcl, RemoveAcl
from raftkafka.model.api.produce import Produce
from raftkafka.model.errors import ApiError
from raftkafka.model.errors import ErrorCode as E
from raftkafka.model.schedules import TARGET_CONFIG
from raftkafka.record.build import encode_values
from raftkafka.settings.values import AuthorizerSettings, Settings
from tests.support.partitions.leading_node import TOPIC_ID, files_up_to, row, running
from tests.support.partitions.produce_frames import WAYS, Client, frame, in_transaction, plain, rows_of
from tests.support.rights.grants import Right

WRITES, USES_ID = Right("WRITE", "TOPIC", "orders"), Right("WRITE", "TRANSACTIONAL_ID", "billing")
HIDING = Right("DESCRIBE", "TOPIC", "orders", is_denied=True)
NO_TOPIC, NO_ID = E.TOPIC_AUTHORIZATION_FAILED, E.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
FOREIGN = b"foreign".ljust(16)


class Guard(Authorizer):
    """The rights of `ann`. Its ACLs and its topics change independently, so that each alone must end a grant."""

    def __init__(self):
        self._acl_store, self.store = MetadataStore(), SimpleNamespace()
        settings = AuthorizerSettings(super_users=("User:root",))
        super().__init__(settings=settings, store=self._acl_store, now=lambda: 0.0)
        self.audited, self.is_current = [], True
        self.change(AddAcl, WRITES, USES_ID)
        self.configure({})

    def change(self, command, *rights):
        commands = [command(acl=each.given_to("ann", "*")) for each in rights]
        self._acl_store.apply(self._acl_store.applied_index + 1, encode(commands))

    def configure(self, configs):
        orders, foreign = SimpleNamespace(name="orders", configs=configs), SimpleNamespace(name="foreign", configs={})
        self.store.image = SimpleNamespace(topics={TOPIC_ID: orders, FOREIGN: foreign})
        self.store.applied_index = getattr(self.store, "applied_index", 0) + 1

    def refused(self, context, operation, resource_type, name, *, api):
        self.audited.append(name)


@pytest.fixture
def guard():
    return Guard()


@pytest.fixture
async def node(guard):
    async with running(2) as node:
        known = {"store": guard.store, "settings": Settings(), "is_current": lambda: guard.is_current}
        node.use(permits=Permits(authorizer=guard, **known))
        yield node


@pytest.fixture(params=WAYS)
async def client(request, node):
    client = await Client.connect(node, way=request.param)
    client.context.principal = "ann"
    return client


async def codes(client, *rows, **fields):
    """Those of a frame that is sent twice. The second one meets what the connection remembers of the first."""
    log = client.node.partitions[0].log
    end = log.log_end_offset
    await client.send(frame(rows or plain(0), **fields) * 2)
    first, second = [[code for code, _ in each] for each in client.rows(fields.get("version", 9))]
    assert first == second
    assert E.NONE in first or log.log_end_offset == end
    return first


@pytest.mark.parametrize("version", [9, 13])
async def test_a_revoked_right_refuses_the_next_frame_and_each_refusal_is_audited(client, guard, version):
    assert await codes(client, version=version) == [E.NONE]
    guard.change(RemoveAcl, WRITES)
    assert (await codes(client, version=version), guard.audited) == ([NO_TOPIC], ["orders"] * 2)
    guard.change(AddAcl, WRITES)
    assert await codes(client, version=version) == [E.NONE]


async def test_another_user_of_the_connection_has_none_of_the_grants(client):
    assert await codes(client, in_transaction(0, 0), transactional_id="billing") == [E.NONE]
    client.context.principal = "bob"
    assert await codes(client) == [NO_TOPIC]
    assert await codes(client, in_transaction(0, 1), transactional_id="billing") == [NO_ID]


async def test_a_grant_is_used_without_a_new_decision(client, guard):
    await codes(client, in_transaction(0, 0), transactional_id="billing")
    guard.allows = None
    assert await codes(client, in_transaction(0, 1), transactional_id="billing") == [E.NONE]


async def test_a_write_to_a_schedule_needs_the_right_to_its_target(client, guard):
    assert await codes(client) == [E.NONE]
    guard.configure({TARGET_CONFIG: "mails"})
    assert (await codes(client), guard.audited) == ([NO_TOPIC], ["mails"] * 2)
    guard.change(AddAcl, Right("WRITE", "TOPIC", "mails"))
    assert await codes(client) == [E.NONE]


@pytest.mark.parametrize("name", [None, "other", "billing"])
async def test_a_transactional_batch_needs_the_right_to_its_id_and_refuses_all_rows(client, guard, name):
    assert await codes(client, *plain(1), in_transaction(0, 0), transactional_id="billing") == [E.NONE] * 2
    if name == "billing":
        guard.change(RemoveAcl, USES_ID)
    assert await codes(client, *plain(1), in_transaction(0, 1), transactional_id=name) == [NO_ID] * 2
    assert guard.audited == [name or ""] * 2


async def test_a_forbidden_id_without_a_transactional_batch_is_ignored_and_not_granted(client, guard):
    assert await codes(client, transactional_id="other", version=12) == [E.NONE]
    assert (client.node.coordinator.asked, guard.audited) == (0, [])
    assert await codes(client, in_transaction(0, 0), transactional_id="other") == [NO_ID]


async def test_a_forbidden_topic_joins_no_transaction(client, guard):
    guard.change(RemoveAcl, WRITES)
    assert await codes(client, in_transaction(0, 0), transactional_id="billing") == [NO_TOPIC]
    assert not client.node.coordinator.asked


async def test_a_refusal_closes_a_connection_without_acks(client, guard):
    guard.change(RemoveAcl, WRITES)
    await client.send(frame(plain(0), acks=0))
    assert (client.is_closed, client.node.partitions[0].log.log_end_offset) == (True, 2)


async def test_only_a_super_user_writes_before_the_node_has_read_the_acls(client, guard):
    guard.is_current = False
    assert await codes(client) == [E.NOT_LEADER_OR_FOLLOWER]
    with pytest.raises(ApiError, match="NOT_LEADER_OR_FOLLOWER"):
        client.node.handler(client.context, Produce(acks=1, timeout_ms=1, partitions=(row(*plain(0)[0]),)))
    client.context.principal = "root"
    assert await codes(client) == [E.NONE]


@pytest.mark.parametrize("is_hidden", [True, False])
async def test_errors_have_a_text_only_for_a_client_that_may_describe_the_topic(client, guard, is_hidden):
    await codes(client, *plain(0, value=bytes(5_000)))
    if is_hidden:
        guard.change(AddAcl, HIDING)
    assert await codes(client, version=13) == [E.NONE]
    failing, compacted = [each.log for each in client.node.partitions]
    compacted.reconfigure(replace(compacted.config, cleanup_policy="compact"))
    with files_up_to(failing.size_bytes):
        await client.send(frame(plain(0, 1), version=13))
    failed, keyless = rows_of(*client.responses(13))
    assert (failed.error_code, keyless.error_code) == (E.KAFKA_STORAGE_ERROR, E.INVALID_RECORD)
    assert list(map(bool, (failed.error_message, keyless.error_message, keyless.record_errors))) == [not is_hidden] * 3


# Request objects, whose rows may have any topic and several batches


def served(client, *rows, acks=1):
    response = client.node.handler(client.context, Produce(acks=acks, timeout_ms=1, partitions=rows))
    return response and [each.error_code for each in response.partitions]


def own_rows(count):
    return [row(*each) for each in plain(*[0] * count)]


@pytest.mark.parametrize("at", [0, 17, 39])
async def test_a_row_of_a_foreign_topic_is_refused_alone(client, at):
    for _ in range(2):
        rows = own_rows(40)
        rows[at] = replace(rows[at], topic_id=FOREIGN)
        assert served(client, *rows) == [E.NONE] * at + [NO_TOPIC] + [E.NONE] * (39 - at)


async def test_without_acks_the_permitted_rows_are_written_and_the_connection_learns_of_the_others(client):
    own, other = own_rows(2)
    assert served(client, replace(other, topic_id=FOREIGN), own, acks=0) is None
    assert (client.context.unanswered, client.node.partitions[0].log.log_end_offset) == (NO_TOPIC, 3)


async def test_a_transactional_batch_behind_an_ordinary_one_refuses_all_rows(client, guard):
    await codes(client)
    mixed = row(0, plain(0)[0][1] + in_transaction(0, 0)[1])
    assert (served(client, *own_rows(39), mixed), guard.audited) == ([NO_ID] * 40, [""])


@pytest.mark.parametrize(("topic_id", "passed_on"), [(b"new".ljust(16), [E.UNKNOWN_TOPIC_ID]), (FOREIGN, [])])
async def test_the_refusal_of_an_unknown_topic_is_noted_for_the_batch_behind(client, topic_id, passed_on):
    numbered = encode_values([b"v"], timestamp_ms=1, producer_id=1, producer_epoch=0, base_sequence=0)
    served(client, replace(row(0, numbered), topic_id=topic_id))
    assert list(client.context.refused_batches.behind.values()) == passed_on
