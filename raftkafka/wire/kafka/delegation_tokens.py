"""CreateDelegationToken (38), RenewDelegationToken (39), ExpireDelegationToken (40), DescribeDelegationToken (41).

They are announced and refused, as Apache Kafka does with tokens off. Tools that derive a broker's version from
its APIs would otherwise take it for Kafka 1.0.
"""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api.delegation_tokens import DescribeDelegationToken, DescribeDelegationTokenResponse
from raftkafka.wire.kafka.api import Api, TopicNames
from raftkafka.wire.kafka.layout import BYTES, ERROR, INT64, STRING, THROTTLE, Field, Structure, array, rows

_USER: Final = "User"
_PRINCIPALS: Final = array(Structure(dict, Field("principal_type", STRING), Field("principal_name", STRING)).kind)
_EXPIRY: Final = Field("expiry_timestamp_ms", INT64, default=-1)
_TOKEN: Final = (
    Field("principal_type", STRING, default=_USER),
    Field("principal_name", STRING),
    Field("requester_type", STRING, since=3, default=_USER),
    Field("requester", STRING, since=3),
    Field("issue_timestamp_ms", INT64, default=-1),
    _EXPIRY,
    Field("max_timestamp_ms", INT64, default=-1),
    Field("token_id", STRING),
    Field("hmac", BYTES),
)


def _ask(asked: dict[str, Any], names: TopicNames, version: int) -> DescribeDelegationToken:
    return DescribeDelegationToken()


def _not_created(
    asked: dict[str, Any], response: DescribeDelegationTokenResponse, names: TopicNames, version: int
) -> dict[str, Any]:
    """The owner of a token is the requester, unless the request names another."""
    named = bool(asked["owner_name"])
    return {
        "error_code": response.error_code,
        "principal_type": (asked["owner_type"] or _USER) if named else _USER,
        "principal_name": asked["owner_name"] if named else response.requester,
        "requester": response.requester,
        "throttle_time_ms": response.throttle_time_ms,
    }


CREATE_DELEGATION_TOKEN: Final = Api(
    low=0,
    high=3,
    flexible=2,
    request=Structure(
        dict,
        Field("owner_type", STRING, since=3, nullable=3),
        Field("owner_name", STRING, since=3, nullable=3),
        Field("renewers", _PRINCIPALS),
        Field("max_lifetime_ms", INT64),
    ),
    response=Structure(dict, Field("error_code", ERROR), *_TOKEN, THROTTLE),
    asks=_ask,
    answers=_not_created,
)
CHANGE_EXPIRY: Final = Api(
    low=0,
    high=2,
    flexible=2,
    request=Structure(dict, Field("hmac", BYTES), Field("period_ms", INT64)),
    response=Structure(dict, Field("error_code", ERROR), _EXPIRY, THROTTLE),
    asks=_ask,
)
"""RenewDelegationToken and ExpireDelegationToken have the same layouts."""
DESCRIBE_DELEGATION_TOKEN: Final = Api(
    low=0,
    high=3,
    flexible=2,
    request=Structure(dict, Field("owners", _PRINCIPALS, nullable=0)),
    response=Structure(
        dict,
        Field("error_code", ERROR),
        rows("tokens", dict, *_TOKEN, Field("renewers", _PRINCIPALS)),
        THROTTLE,
    ),
    asks=_ask,
)
