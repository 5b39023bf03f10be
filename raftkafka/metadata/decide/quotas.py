"""Decisions and answers about client quotas: AlterClientQuotas and DescribeClientQuotas (KIP-546).

Pure. Each entity of a request is decided independently. Codes and messages are Kafka's where tools may read
them.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from raftkafka.metadata.commands import AlterClientQuotas as Alter
from raftkafka.metadata.commands import SetIpRate
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import ANY_NAME, NO_NAME, Image, QuotaEntity
from raftkafka.metadata.ip_rates import ADDRESSES_MAX, EVERY_ADDRESS, KEY, why_not_rate
from raftkafka.metadata.links import cluster_of
from raftkafka.metadata.origins import copies_of, founded_ms, inherited_quotas
from raftkafka.metadata.quotas import ENTITIES_MAX, KEYS, NAME_CHARS_MAX, why_not_entity, why_not_value
from raftkafka.metadata.user_names import why_misleading_entity
from raftkafka.model.api import quotas as api
from raftkafka.model.encoding.shape import STRING_MAX_CHARS
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import sliced

ENTRIES_PER_REQUEST_MAX: Final = 1_000


def decide_alter_quotas(
    image: Image, request: api.AlterClientQuotas, *, is_copy: bool = False
) -> Decision[api.AlterClientQuotasResponse]:
    """Set and remove quotas, or with `validate_only` say whether that is possible.

    A link's copy may name any user, as its copies of ACLs do.
    """
    commands: list[Alter | SetIpRate] = []
    answers: list[api.AlteredQuota] = []
    seen: set[QuotaEntity | str] = set()
    addresses, known = len(image.ip_rates), len(image.client_quotas)
    for entry in sliced(request.entries):
        code, message = ErrorCode.NONE, None
        try:
            if len(request.entries) > ENTRIES_PER_REQUEST_MAX:
                raise ApiError(
                    ErrorCode.INVALID_REQUEST,
                    f"One request may alter the quotas of at most {ENTRIES_PER_REQUEST_MAX} entities.",
                )
            if any(part.entity_type == api.IP for part in entry.entity):
                rate = _ip_rate(entry)
                if rate is None:
                    continue
                if rate.address in seen:
                    raise ApiError(ErrorCode.INVALID_REQUEST, "Each entity must appear at most once.")
                seen.add(rate.address)
                addresses += rate.rate is not None and rate.address not in image.ip_rates
                if addresses > ADDRESSES_MAX:
                    raise ApiError(ErrorCode.POLICY_VIOLATION, f"At most {ADDRESSES_MAX} addresses may have quotas.")
                commands.append(rate)
                continue
            command = _command(entry)
            entity = QuotaEntity(command.user, command.client_id)
            if entity in seen:
                raise ApiError(ErrorCode.INVALID_REQUEST, "Each entity must appear at most once.")
            seen.add(entity)
            if any(value is not None for value in command.quotas.values()):
                if not is_copy and (why := why_misleading_entity(image, entity)):
                    raise ApiError(ErrorCode.INVALID_REQUEST, why)
                known += entity not in image.client_quotas
            if known > ENTITIES_MAX:
                raise ApiError(
                    ErrorCode.POLICY_VIOLATION, f"At most {ENTITIES_MAX} users and client ids may have quotas."
                )
            if command.quotas:
                commands.append(command)
        except ApiError as refusal:
            code, message = refusal.code, refusal.message
        finally:
            answers.append(api.AlteredQuota(entity=entry.entity, error_code=code, error_message=message))
    return Decision(
        commands=() if request.validate_only else tuple(commands),
        respond=lambda _: api.AlterClientQuotasResponse(entries=tuple(answers)),
    )


def _ip_rate(entry: api.QuotaAlteration) -> SetIpRate | None:
    """None where the entry changes nothing."""
    if len(entry.entity) > 1:
        raise ApiError(ErrorCode.INVALID_REQUEST, "Invalid quota entity combination: an ip must be alone")
    address = entry.entity[0].entity_name
    if address == EVERY_ADDRESS:
        raise ApiError(ErrorCode.INVALID_REQUEST, "Empty ip not supported")
    address = address or EVERY_ADDRESS
    operations = [each for each in entry.operations if each.key == KEY or not each.remove]
    if any(each.key != KEY for each in operations):
        raise ApiError(ErrorCode.INVALID_REQUEST, f"Unknown quota of an ip: only {KEY} is supported")
    if len(operations) != 1:
        if operations:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"Quota {KEY} is named twice.")
        return None
    (operation,) = operations
    # The scope of an IPv6 address can be any text. A long one that an earlier release has stored can be removed.
    if len(address) > (STRING_MAX_CHARS if operation.remove else NAME_CHARS_MAX):
        raise ApiError(ErrorCode.INVALID_REQUEST, f"An IP address has at most {NAME_CHARS_MAX} characters.")
    wrong = why_not_rate(address, 0.0 if operation.remove else operation.value)
    if wrong is not None:
        raise ApiError(ErrorCode.INVALID_REQUEST, wrong)
    return SetIpRate(address=address, rate=None if operation.remove else operation.value)


def _command(entry: api.QuotaAlteration) -> Alter:
    entity = entity_of(entry.entity)
    quotas: dict[str, float | None] = {}
    for each in entry.operations:
        if each.key in quotas:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"Quota {each.key} is named twice.")
        # Removing an unknown quota is allowed and has no effect.
        wrong = None if each.remove else why_not_value(each.key, each.value)
        if wrong is not None:
            raise ApiError(ErrorCode.INVALID_REQUEST, wrong)
        quotas[each.key] = None if each.remove else each.value
    known = {key: value for key, value in quotas.items() if key in KEYS}
    return Alter(user=entity.user, client_id=entity.client_id, quotas=known)


def entity_of(parts: Iterable[api.QuotaEntityPart]) -> QuotaEntity:
    """The entity that these components name; raises ApiError if they are invalid."""
    names: dict[str, str] = {}
    for part in parts:
        if part.entity_type not in (api.USER, api.CLIENT_ID):
            raise ApiError(
                ErrorCode.INVALID_REQUEST,
                f"Unhandled client quota entity type: {part.entity_type}; supported types are user, client-id and ip",
            )
        if part.entity_type in names:
            raise ApiError(
                ErrorCode.INVALID_REQUEST, f"Invalid client quota entity: {part.entity_type} is named twice."
            )
        if part.entity_name == "":
            raise ApiError(ErrorCode.INVALID_REQUEST, f"Empty {part.entity_type} not supported")
        names[part.entity_type] = ANY_NAME if part.entity_name is None else part.entity_name
    entity = QuotaEntity(names.get(api.USER, NO_NAME), names.get(api.CLIENT_ID, NO_NAME))
    wrong = why_not_entity(entity)
    if wrong is not None:
        raise ApiError(ErrorCode.INVALID_REQUEST, f"Invalid client quota entity: {wrong}")
    return entity


def parts_of(entity: QuotaEntity) -> tuple[api.QuotaEntityPart, ...]:
    """The components of an entity as they are written in answers."""
    named = ((api.USER, entity.user), (api.CLIENT_ID, entity.client_id))
    return tuple(
        [api.QuotaEntityPart(entity_type=kind, entity_name=name or None) for kind, name in named if name is not NO_NAME]
    )


def describe_quotas(image: Image, request: api.DescribeClientQuotas) -> api.DescribeClientQuotasResponse:
    """The quotas that the request asks for, in the order of their entities; raises ApiError for an invalid filter."""
    filters: dict[str, api.QuotaFilter] = {}
    for each in request.components:
        if each.entity_type not in (api.USER, api.CLIENT_ID, api.IP):
            raise ApiError(ErrorCode.UNSUPPORTED_VERSION, f"Custom entity type '{each.entity_type}' not supported")
        if each.entity_type in filters:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"Duplicate filter component: {each.entity_type}")
        is_exact = each.match_type == api.QuotaMatch.EXACT
        if each.match_type not in tuple(api.QuotaMatch) or is_exact != (each.match is not None):
            raise ApiError(
                ErrorCode.INVALID_REQUEST,
                f"{each.entity_type}: an exact match requires a name, and other match types take none",
            )
        filters[each.entity_type] = each
    if api.IP in filters and len(filters) > 1:
        raise ApiError(
            ErrorCode.INVALID_REQUEST,
            "Invalid entity filter component combination, IP filter component should not be used with user or clientId filter component.",
        )
    rates = _rates(image, filters.get(api.IP)) if api.IP in filters or not (filters or request.strict) else ()
    if api.IP in filters:
        return api.DescribeClientQuotasResponse(entries=rates)
    found = {
        (entity.user or "", entity.client_id or "", entity.user is None, entity.client_id is None): entity
        for entity in sliced(_candidates(image, filters, strict=request.strict))
        if _meets(entity, filters, strict=request.strict)
    }
    entries = [
        api.DescribedQuota(entity=parts_of(found[each]), values=_values(image.client_quotas[found[each]]))
        for each in sliced(sorted(found))
    ]
    if not request.follower:
        return api.DescribeClientQuotasResponse(entries=(*entries, *rates))
    return api.DescribeClientQuotasResponse(
        entries=(*entries, *rates),
        copies=tuple([each for each in copies_of(image, request.follower) if isinstance(each, tuple)]),
        inherited=tuple(inherited_quotas(image, cluster_of(request.follower))),
        founded_ms=founded_ms(image),
    )


def _candidates(image: Image, filters: Mapping[str, api.QuotaFilter], *, strict: bool) -> Iterable[QuotaEntity]:
    """Filters that name one entity need no scan."""
    if any(each.match_type == api.QuotaMatch.ANY for each in filters.values()) or not (strict or len(filters) == 2):
        return image.client_quotas
    entity = QuotaEntity(
        *[filters[kind].match or ANY_NAME if kind in filters else NO_NAME for kind in (api.USER, api.CLIENT_ID)]
    )
    return [entity] if entity in image.client_quotas else []


def _rates(image: Image, wanted: api.QuotaFilter | None) -> tuple[api.DescribedQuota, ...]:
    any_ = wanted is None or wanted.match_type == api.QuotaMatch.ANY
    name = EVERY_ADDRESS if wanted is None or wanted.match is None else wanted.match
    return tuple(
        [
            api.DescribedQuota(
                entity=(api.QuotaEntityPart(entity_type=api.IP, entity_name=address or None),),
                values=(api.QuotaValue(key=KEY, value=rate),),
            )
            for address in sliced(sorted(image.ip_rates) if any_ else [name])
            if (rate := image.ip_rates.get(address)) is not None
        ]
    )


def _meets(entity: QuotaEntity, filters: Mapping[str, api.QuotaFilter], *, strict: bool) -> bool:
    for kind, name in ((api.USER, entity.user), (api.CLIENT_ID, entity.client_id)):
        wanted = filters.get(kind)
        if wanted is None:
            if strict and name is not NO_NAME:
                return False
        elif (
            name is NO_NAME
            or (wanted.match_type == api.QuotaMatch.EXACT and name != wanted.match)
            or (wanted.match_type == api.QuotaMatch.DEFAULT and name != ANY_NAME)
        ):
            return False
    return True


def _values(quotas: Mapping[str, float]) -> tuple[api.QuotaValue, ...]:
    return tuple([api.QuotaValue(key=key, value=value) for key, value in sorted(quotas.items())])
