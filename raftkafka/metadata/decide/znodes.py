"""Decisions for ZooKeeper clients: opening, moving and ending sessions. Tree changes are passed through.

Pure. A change is evaluated when it is applied (`metadata.znodes.operations`). This module only ensures that it
fits in a Raft entry and addresses the node that the client means.
"""

from __future__ import annotations

from dataclasses import replace
from hmac import compare_digest

from raftkafka.metadata.command_codec import encode
from raftkafka.metadata.commands import ChangeKafkaNodes, Command
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.decide.kafka_znodes import Rules, command_for
from raftkafka.metadata.image import Image
from raftkafka.metadata.znodes import commands
from raftkafka.metadata.znodes.tree import SESSIONS_MAX
from raftkafka.model.api import znodes as api
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import RaftIndex
from raftkafka.model.zookeeper.ops import Create, Multi, Operation, SetData, SingleOp
from raftkafka.model.zookeeper.sessions import PASSWORD_BYTES


def decide_alter_session(image: Image, request: api.AlterZkSession) -> Decision:
    """Answers with RESOURCE_NOT_FOUND, SASL_AUTHENTICATION_FAILED, DUPLICATE_RESOURCE, POLICY_VIOLATION and INVALID_REQUEST."""
    sessions = image.znodes.sessions
    known = sessions.get(request.session_id)
    if request.step is api.SessionStep.CREATE:
        if known is not None:
            return _refused(ErrorCode.DUPLICATE_RESOURCE)
        if len(sessions) >= SESSIONS_MAX:
            return _refused(ErrorCode.POLICY_VIOLATION)
        if request.session_id <= 0 or request.timeout_ms <= 0 or len(request.password) != PASSWORD_BYTES:
            return _refused(ErrorCode.INVALID_REQUEST)
    elif known is None:
        return _refused(ErrorCode.RESOURCE_NOT_FOUND)
    elif not compare_digest(known.password, request.password):
        return _refused(ErrorCode.SASL_AUTHENTICATION_FAILED)
    elif request.step is api.SessionStep.END:
        end = commands.EndZkSession(session_id=known.session_id, attached=known.attached)
        return Decision(commands=(end,), respond=lambda after: _after_end(after, request))
    elif request.timeout_ms <= 0:
        return _refused(ErrorCode.INVALID_REQUEST)
    return Decision(commands=(_attach(request),), respond=lambda after: _after_attach(after, request))


def _attach(request: api.AlterZkSession) -> Command:
    kind = commands.CreateZkSession if request.step is api.SessionStep.CREATE else commands.MoveZkSession
    return kind(
        session_id=request.session_id,
        password=request.password,
        timeout_ms=request.timeout_ms,
        node_id=request.broker_id,
    )


def _after_attach(after: Image, request: api.AlterZkSession) -> api.AlterZkSessionResponse:
    session = after.znodes.sessions.get(request.session_id)
    if session is None or session.node_id != request.broker_id:
        # The session has ended, or has already moved to another node.
        return api.AlterZkSessionResponse(error_code=ErrorCode.RESOURCE_NOT_FOUND)
    return api.AlterZkSessionResponse(attached=session.attached)


def _after_end(after: Image, request: api.AlterZkSession) -> api.AlterZkSessionResponse:
    if request.session_id in after.znodes.sessions:
        return api.AlterZkSessionResponse(error_code=ErrorCode.INVALID_UPDATE_VERSION)
    return api.AlterZkSessionResponse(attached=RaftIndex(-1))


def _refused(code: ErrorCode) -> Decision:
    return Decision(respond=lambda _: api.AlterZkSessionResponse(error_code=code))


def decide_change_znodes(image: Image, request: api.ChangeZnodes, rules: Rules) -> Decision:
    """Answers with MESSAGE_TOO_LARGE and INVALID_REQUEST."""
    if request.session_id < 0:
        return Decision(respond=lambda _: api.ChangeZnodesResponse(error_code=ErrorCode.INVALID_REQUEST))
    change = commands.ChangeZnodes(
        session_id=request.session_id,
        cxid=request.cxid,
        node_id=request.broker_id,
        identities=request.identities,
        operation=_to_the_letter(request.change),
    )
    command = command_for(image, change, rules)
    if isinstance(command, ChangeKafkaNodes) and not command.stored:
        command = replace(command, change=replace(change, operation=_without_data(change.operation)))
    if len(encode((command,))) > commands.OPERATION_BYTES_MAX:
        return Decision(respond=lambda _: api.ChangeZnodesResponse(error_code=ErrorCode.MESSAGE_TOO_LARGE))
    return Decision(commands=(command,), respond=lambda _: api.ChangeZnodesResponse())


def _to_the_letter(operation: Operation) -> Operation:
    """Replace each path that starts with two slashes by one that cannot exist.

    ZooKeeper looks up paths literally and finds no node "//a". `apply` treats "//a" as "/a" and must keep doing so,
    because all versions must build the same tree from an entry. A control character in the path produces the right
    error.
    """
    if isinstance(operation, Multi):
        return replace(operation, operations=tuple([_single_to_the_letter(each) for each in operation.operations]))
    return _single_to_the_letter(operation)


def _single_to_the_letter(operation: SingleOp) -> SingleOp:
    if not operation.path.startswith("//"):
        return operation
    return replace(operation, path=f"/\1{operation.path[2:]}")


def _without_data(operation: Operation) -> Operation:
    """Strip data that the effects already carry or that is not needed, to keep the entry small."""
    match operation:
        case Create():
            return replace(operation, data=None, acl=())
        case SetData():
            return replace(operation, data=None)
    return operation
