"""Configs, quotas and disks: DescribeConfigs (32), AlterConfigs (33), DescribeLogDirs (35), IncrementalAlterConfigs (44), DescribeClientQuotas (48),
AlterClientQuotas (49), ListConfigResources (74)."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api import configs
from raftkafka.model.api.log_dirs import DescribeLogDirs, DescribeLogDirsResponse, LogDirPartition
from raftkafka.model.api.quotas import (
    AlterClientQuotas,
    AlterClientQuotasResponse,
    AlteredQuota,
    DescribeClientQuotas,
    DescribeClientQuotasResponse,
    DescribedQuota,
    QuotaAlteration,
    QuotaEntityPart,
    QuotaFilter,
    QuotaOperation,
    QuotaValue,
)
from raftkafka.model.slices import sliced
from raftkafka.wire.kafka.api import Api, TopicNames, without_rows
from raftkafka.wire.kafka.layout import (
    BOOL,
    ERROR,
    FLOAT64,
    INT8,
    INT32,
    INT64,
    OUTCOME,
    OWN_TAG,
    STRING,
    THROTTLE,
    Field,
    Structure,
    array,
    rows,
    shared_array,
)

_RESOURCE: Final = (Field("resource_type", INT8), Field("resource_name", STRING))
_ALTERED: Final = Structure(configs.AlteredResource, *OUTCOME, *_RESOURCE)
ALTER_CONFIGS: Final = Api(
    low=0,
    high=2,
    flexible=2,
    request=Structure(
        configs.AlterConfigs,
        rows(
            "resources",
            configs.AlterConfigsResource,
            *_RESOURCE,
            rows("configs", configs.AlterableConfig, Field("name", STRING), Field("value", STRING, nullable=0)),
        ),
        Field("validate_only", BOOL),
    ),
    response=Structure(configs.AlterConfigsResponse, THROTTLE, Field("resources", array(_ALTERED.kind))),
    refuse=without_rows,
)
INCREMENTAL_ALTER_CONFIGS: Final = Api(
    low=0,
    high=1,
    flexible=1,
    request=Structure(
        configs.IncrementalAlterConfigs,
        rows(
            "resources",
            configs.AlterConfigsResource,
            *_RESOURCE,
            rows(
                "configs",
                configs.AlterableConfig,
                Field("name", STRING),
                Field("operation", INT8),
                Field("value", STRING, nullable=0),
            ),
        ),
        Field("validate_only", BOOL),
    ),
    response=Structure(configs.IncrementalAlterConfigsResponse, THROTTLE, Field("resources", array(_ALTERED.kind))),
    refuse=without_rows,
)


def _describe(asked: dict[str, Any], names: TopicNames, version: int) -> configs.DescribeConfigs:
    """A null or empty list of keys requests all configs."""
    return configs.DescribeConfigs(
        resources=tuple(
            [
                configs.DescribeConfigsResource(
                    resource_type=each["resource_type"],
                    resource_name=each["resource_name"],
                    configuration_keys=each["configuration_keys"] or None,
                )
                for each in sliced(asked["resources"])
            ]
        ),
        include_synonyms=asked["include_synonyms"],
        include_documentation=asked["include_documentation"],
    )


_CONFIG: Final = Structure(
    configs.DescribedConfig,
    Field("name", STRING),
    Field("value", STRING, nullable=0),
    Field("read_only", BOOL),
    Field("source", INT8, since=1),
    Field("is_default", BOOL, until=0),
    Field("is_sensitive", BOOL),
    rows(
        "synonyms",
        configs.ConfigSynonym,
        Field("name", STRING),
        Field("value", STRING, nullable=0),
        Field("source", INT8),
        since=1,
    ),
    Field("config_type", INT8, since=3),
    Field("documentation", STRING, since=3, nullable=0),
)
DESCRIBE_CONFIGS: Final = Api(
    low=0,
    high=4,
    flexible=4,
    request=Structure(
        dict,
        rows("resources", dict, *_RESOURCE, Field("configuration_keys", array(STRING), nullable=0)),
        Field("include_synonyms", BOOL, since=1, default=False),
        Field("include_documentation", BOOL, since=3, default=False),
    ),
    response=Structure(
        configs.DescribeConfigsResponse,
        THROTTLE,
        rows(
            "resources", configs.DescribedResource, *OUTCOME, *_RESOURCE, Field("configs", shared_array(_CONFIG.kind))
        ),
    ),
    asks=_describe,
    refuse=without_rows,
)

_ENTITY: Final = rows("entity", QuotaEntityPart, Field("entity_type", STRING), Field("entity_name", STRING, nullable=0))
DESCRIBE_CLIENT_QUOTAS: Final = Api(
    low=0,
    high=1,
    flexible=1,
    request=Structure(
        DescribeClientQuotas,
        rows(
            "components",
            QuotaFilter,
            Field("entity_type", STRING),
            Field("match_type", INT8),
            Field("match", STRING, nullable=0),
        ),
        Field("strict", BOOL),
        Field("follower", STRING, since=1, tag=OWN_TAG, default=""),
    ),
    response=Structure(
        DescribeClientQuotasResponse,
        THROTTLE,
        *OUTCOME,
        rows(
            "entries",
            DescribedQuota,
            _ENTITY,
            rows("values", QuotaValue, Field("key", STRING), Field("value", FLOAT64)),
            nullable=0,
        ),
        Field("copies", array(_ENTITY.kind), since=1, tag=OWN_TAG, default=()),
        Field("inherited", array(_ENTITY.kind), since=1, tag=OWN_TAG + 1, default=()),
        Field("founded_ms", INT64, since=1, tag=OWN_TAG + 2, default=0),
    ),
)
ALTER_CLIENT_QUOTAS: Final = Api(
    low=0,
    high=1,
    flexible=1,
    request=Structure(
        AlterClientQuotas,
        rows(
            "entries",
            QuotaAlteration,
            _ENTITY,
            rows("operations", QuotaOperation, Field("key", STRING), Field("value", FLOAT64), Field("remove", BOOL)),
        ),
        Field("validate_only", BOOL),
    ),
    response=Structure(AlterClientQuotasResponse, THROTTLE, rows("entries", AlteredQuota, *OUTCOME, _ENTITY)),
)


def _log_dirs(
    asked: dict[str, Any], response: DescribeLogDirsResponse, names: TopicNames, version: int
) -> dict[str, Any]:
    wanted = (
        None if asked["topics"] is None else {each["name"]: set(each["partitions"]) for each in sliced(asked["topics"])}
    )

    def topics(partitions: Any) -> tuple[dict[str, Any], ...]:
        found: dict[str, list[Any]] = {}
        for each in sliced(partitions):
            if wanted is None or each.partition in wanted.get(each.topic, ()):
                found.setdefault(each.topic, []).append(each)
        return tuple([{"name": name, "partitions": tuple(held)} for name, held in sliced(found.items())])

    return {
        "throttle_time_ms": response.throttle_time_ms,
        "error_code": response.error_code,
        "log_dirs": tuple(
            [
                {
                    "error_code": each.error_code,
                    "log_dir": each.log_dir,
                    "topics": topics(each.partitions),
                    "total_bytes": each.total_bytes,
                    "usable_bytes": each.usable_bytes,
                }
                for each in response.log_dirs
            ]
        ),
    }


DESCRIBE_LOG_DIRS: Final = Api(
    low=0,
    high=5,
    flexible=2,
    request=Structure(dict, rows("topics", dict, Field("name", STRING), Field("partitions", array(INT32)), nullable=0)),
    response=Structure(
        dict,
        THROTTLE,
        Field("error_code", ERROR, since=3),
        rows(
            "log_dirs",
            dict,
            Field("error_code", ERROR),
            Field("log_dir", STRING),
            rows(
                "topics",
                dict,
                Field("name", STRING),
                rows(
                    "partitions",
                    LogDirPartition,
                    Field("partition", INT32),
                    Field("size_bytes", INT64),
                    Field("offset_lag", INT64),
                    Field("is_future_key", BOOL, default=False),
                ),
            ),
            Field("total_bytes", INT64, since=4),
            Field("usable_bytes", INT64, since=4),
            Field("is_cordoned", BOOL, since=5, default=False),
            default=(),
        ),
    ),
    asks=lambda asked, names, version: DescribeLogDirs(
        topics=None if asked["topics"] is None else tuple([each["name"] for each in asked["topics"]])
    ),
    answers=_log_dirs,
)

_CLIENT_METRICS: Final = 16
LIST_CONFIG_RESOURCES: Final = Api(
    low=0,
    high=1,
    flexible=0,
    request=Structure(
        configs.ListConfigResources, Field("resource_types", array(INT8), since=1, default=(_CLIENT_METRICS,))
    ),
    response=Structure(
        configs.ListConfigResourcesResponse,
        Field("throttle_time_ms", INT32, default=0),
        Field("error_code", ERROR),
        rows(
            "resources",
            configs.ListedConfigResource,
            Field("resource_name", STRING),
            Field("resource_type", INT8, since=1),
            default=(),
        ),
    ),
)
