"""Applies ZooKeeper commands: session changes and tree operations.

Pure. Total, like `metadata.apply`. A failed operation does not fail its command: its result or error becomes
an outcome for the client. A session and its ephemeral nodes are removed in one step.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from hmac import compare_digest
from typing import TYPE_CHECKING, Final

from raftkafka.metadata.image import Image
from raftkafka.metadata.znodes import ownership, permissions, view
from raftkafka.metadata.znodes.commands import ChangeZnodes, CreateZkSession, EndZkSession, MoveZkSession
from raftkafka.metadata.znodes.draft import Noted, Outcome
from raftkafka.metadata.znodes.operations import Caller, perform
from raftkafka.metadata.znodes.permissions import SUPER
from raftkafka.metadata.znodes.tree import SESSIONS_MAX, Session
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import RaftIndex
from raftkafka.model.slices import sliced
from raftkafka.model.zookeeper import acl as permission
from raftkafka.model.zookeeper import ops
from raftkafka.model.zookeeper.acl import Identity
from raftkafka.model.zookeeper.errors import ZkError, ZkErrorCode
from raftkafka.model.zookeeper.sessions import NO_SESSION, PASSWORD_BYTES

if TYPE_CHECKING:
    from raftkafka.metadata.applying.draft import Draft

NOWHERE: Final = -1
Result = ops.OperationResult | ops.SingleOp | tuple[ops.SingleResult | ops.SingleOp, ...]

_THE_CLUSTER: Final = (Identity(scheme=SUPER, id=""),)


def create_session(draft: Draft, index: RaftIndex, command: CreateZkSession) -> ErrorCode:
    tree = draft.znodes
    if len(command.password) != PASSWORD_BYTES or command.timeout_ms <= 0 or command.session_id <= NO_SESSION:
        return ErrorCode.INVALID_REQUEST
    if command.session_id in tree.sessions:
        return ErrorCode.DUPLICATE_RESOURCE
    if len(tree.sessions) >= SESSIONS_MAX:
        return ErrorCode.POLICY_VIOLATION
    tree.put_session(
        Session(
            session_id=command.session_id,
            password=command.password,
            timeout_ms=command.timeout_ms,
            node_id=command.node_id,
            attached=index,
        )
    )
    return ErrorCode.NONE


def move_session(draft: Draft, index: RaftIndex, command: MoveZkSession) -> ErrorCode:
    tree = draft.znodes
    known = tree.sessions.get(command.session_id)
    if known is None:
        return ErrorCode.RESOURCE_NOT_FOUND
    if not compare_digest(known.password, command.password):
        return ErrorCode.SASL_AUTHENTICATION_FAILED
    if command.timeout_ms <= 0:
        return ErrorCode.INVALID_REQUEST
    tree.put_session(replace(known, timeout_ms=command.timeout_ms, node_id=command.node_id, attached=index))
    return ErrorCode.NONE


def end_session(draft: Draft, index: RaftIndex, command: EndZkSession) -> ErrorCode:
    tree = draft.znodes
    known = tree.sessions.get(command.session_id)
    if known is None:
        return ErrorCode.RESOURCE_NOT_FOUND
    if known.attached != command.attached:
        return ErrorCode.INVALID_UPDATE_VERSION
    tree.end_session(command.session_id, index)
    return ErrorCode.NONE


def change_znodes(draft: Draft, index: RaftIndex, command: ChangeZnodes) -> ErrorCode:
    carried_out(draft, index, command)
    return ErrorCode.NONE


def carried_out(
    draft: Draft,
    index: RaftIndex,
    command: ChangeZnodes,
    *,
    rendered_at: int = NOWHERE,
    effect: Callable[[], ErrorCode] = lambda: ErrorCode.NONE,
) -> bool:
    """Execute the operation, record its outcome, and return whether it changed the tree.

    In a Multi, the operation at `rendered_at` targets a rendered node. `effect` executes it last; if that fails, the
    whole Multi fails.
    """
    refused = why_not(draft, command)
    if refused:
        answer(draft, command, refused)
        return False
    tree, operation = draft.znodes, command.operation
    own = command.session_id == NO_SESSION

    def elsewhere(at: int, single: ops.SingleOp) -> ops.SingleResult | None:
        if at == rendered_at:
            check_version(draft, single)
            return ops.CheckResult()
        if isinstance(single, ops.Check) and single.path.startswith(view.RENDERED) and tree.get(single.path) is None:
            return _checked(draft, single, command.identities)
        return None

    caller = Caller(
        session_id=command.session_id,
        identities=_THE_CLUSTER if own else command.identities,
        zxid=index,
        time_ms=draft.time_ms,
        rule=ownership.cluster_rule if own else ownership.rule(draft.topic_ids),
        elsewhere=elsewhere,
    )
    mark = tree.mark()
    result: Result = perform(tree, caller, operation)
    failed = isinstance(result, ops.ErrorResult) or (isinstance(result, ops.MultiResult) and result.failed)
    if isinstance(operation, ops.Multi) and 0 <= rendered_at < len(operation.operations) and not failed:
        assert isinstance(result, ops.MultiResult)
        refused = as_zookeepers(effect())
        if refused:
            tree.back_to(mark)
            result, failed = ops.failed_multi(len(operation.operations), rendered_at, _code(refused)), True
        else:
            rendered = operation.operations[rendered_at]
            result = (*result.results[:rendered_at], rendered, *result.results[rendered_at + 1 :])
    tree.outcomes.append(Noted(command.session_id, command.cxid, result))
    return not failed


def _checked(draft: Draft, wanted: ops.Check, identities: tuple[Identity, ...]) -> ops.CheckResult:
    """Raises ZkError if the rendered node is missing, is not readable, or has changed its version."""
    found = view.find(draft.look(), wanted.path)
    if found is None:
        raise ZkError(ZkErrorCode.NONODE, wanted.path)
    permissions.check(found.acl, permission.READ, identities, wanted.path)
    if wanted.version not in (ops.ANY_VERSION, found.stat.version):
        raise ZkError(ZkErrorCode.BADVERSION, wanted.path)
    return ops.CheckResult()


def check_version(draft: Draft, wanted: ops.SingleOp) -> None:
    """Recheck the version for a write to a rendered node, which was decided before earlier writes were applied.

    Raises:
        ZkError: NONODE or BADVERSION if the node was deleted or changed since.
    """
    if isinstance(wanted, ops.SetData | ops.Delete) and wanted.version != ops.ANY_VERSION:
        found = view.find(draft.look(), wanted.path)
        if found is None:
            raise ZkError(ZkErrorCode.NONODE, wanted.path)
        if wanted.version != found.stat.version:
            raise ZkError(ZkErrorCode.BADVERSION, wanted.path)


def why_not(draft: Draft, command: ChangeZnodes) -> int:
    """The `ZkErrorCode` if the session has ended or moved to another broker, otherwise 0."""
    if command.session_id == NO_SESSION:
        return 0
    session = draft.znodes.sessions.get(command.session_id)
    if session is None:
        return ZkErrorCode.SESSIONEXPIRED
    # A request sent through the previous broker must not take effect after those sent through the new one.
    return 0 if session.node_id == command.node_id else ZkErrorCode.SESSIONMOVED


def as_zookeepers(error: ErrorCode) -> int:
    """The ZooKeeper error code for a command's result; 0 for success."""
    return 0 if error is ErrorCode.NONE else _ERRORS.get(error, ZkErrorCode.BADARGUMENTS)


def answer(draft: Draft, command: ChangeZnodes, refused: int, at: int = 0) -> None:
    """Record that the operation was refused, or that it takes effect with this entry."""
    operation = command.operation
    result: ops.OperationResult | ops.SingleOp
    if isinstance(operation, ops.Multi):
        result = ops.failed_multi(len(operation.operations), at, _code(refused)) if operation.operations else _NOTHING
    else:
        result = ops.ErrorResult(code=_code(refused)) if refused else operation
    draft.znodes.outcomes.append(Noted(command.session_id, command.cxid, result))


def told(image: Image, outcome: Noted) -> Outcome:
    """Complete an outcome, taking the results for rendered nodes from the `image` after the entry."""
    noted = outcome.result
    result: ops.OperationResult
    if isinstance(noted, tuple):
        result = ops.MultiResult(results=tuple([_told(image, each) for each in sliced(noted)]))
    elif isinstance(noted, ops.MultiResult):
        result = noted
    else:
        result = _told(image, noted)
    return Outcome(outcome.session_id, outcome.cxid, result)


def _told(image: Image, noted: ops.SingleResult | ops.SingleOp) -> ops.SingleResult:
    match noted:
        case ops.Create(path=path, with_stat=with_stat):
            found = view.find(image, path)
            return ops.CreateResult(path=path, stat=found.stat if found and with_stat else None)
        case ops.SetData(path=path):
            found = view.find(image, path)
            return ops.ErrorResult(code=ZkErrorCode.NONODE) if found is None else ops.SetDataResult(stat=found.stat)
        case ops.SetAcl(path=path):
            found = view.find(image, path)
            return ops.ErrorResult(code=ZkErrorCode.NONODE) if found is None else ops.SetAclResult(stat=found.stat)
        case ops.Delete():
            return ops.DeleteResult()
        case ops.Check():
            return ops.CheckResult()
        case known:
            return known


def _code(refused: int) -> ZkErrorCode:
    return ZkErrorCode(refused) if refused in _CODES else ZkErrorCode.SYSTEMERROR


_NOTHING: Final = ops.MultiResult(results=())
_CODES: Final = frozenset(code.value for code in ZkErrorCode)
_ERRORS: Final = {
    ErrorCode.TOPIC_ALREADY_EXISTS: ZkErrorCode.NODEEXISTS,
    ErrorCode.UNKNOWN_TOPIC_ID: ZkErrorCode.NONODE,
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: ZkErrorCode.NONODE,
    ErrorCode.INVALID_UPDATE_VERSION: ZkErrorCode.BADVERSION,
    ErrorCode.POLICY_VIOLATION: ZkErrorCode.QUOTAEXCEEDED,
}
