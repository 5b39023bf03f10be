"""Decisions about the feature level of the metadata.

Pure. Every registered broker has to support a level before it takes effect. That includes fenced brokers, so
that they can rejoin. Source: KIP-584.
"""

from __future__ import annotations

from raftkafka.metadata.commands import SetFeatureLevel
from raftkafka.metadata.decide import Decision
from raftkafka.metadata.image import Image
from raftkafka.model.api.features import UpdateFeatures, UpdateFeaturesResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.features import KAFKA_FEATURES, METADATA_VERSION, FeatureRange


def decide_update_features(image: Image, request: UpdateFeatures, *, known: FeatureRange) -> Decision:
    """Raise the level, or with `validate_only` say whether that is possible. `known` are the controller's own levels."""
    refusal = _why_not(image, request, known)
    if refusal is not None:
        code, message = refusal
        return Decision(
            respond=lambda after: UpdateFeaturesResponse(
                error_code=code, error_message=message, level=after.feature_level
            )
        )
    level = _wanted(image, request)
    if request.validate_only or level == image.feature_level:
        return Decision(respond=lambda after: UpdateFeaturesResponse(level=after.feature_level))
    command = SetFeatureLevel(level=level, replaces=image.feature_level)
    return Decision(commands=(command,), respond=lambda after: _updated(after, level))


def _wanted(image: Image, request: UpdateFeatures) -> int:
    """The feature level after the request."""
    levels = (each.max_version_level for each in request.updates if each.feature == METADATA_VERSION)
    return next(levels, image.feature_level)


def _why_not(image: Image, request: UpdateFeatures, known: FeatureRange) -> tuple[ErrorCode, str] | None:
    names = [each.feature for each in request.updates]
    if not names or len(set(names)) < len(names) or not set(names) <= {METADATA_VERSION, *KAFKA_FEATURES}:
        return (
            ErrorCode.INVALID_REQUEST,
            f"name one or more of {METADATA_VERSION}, {', '.join(KAFKA_FEATURES)}, each once",
        )
    level = _wanted(image, request)
    for each in request.updates:
        feature = KAFKA_FEATURES.get(each.feature)
        if feature is not None and each.max_version_level != feature.at(level):
            told = f"{each.feature} follows {METADATA_VERSION}: it is {feature.at(level)} at level {level}"
            later = "" if feature.at(level) else f", and {feature.highest} from level {feature.since}"
            return ErrorCode.FEATURE_UPDATE_FAILED, told + later
    if level < image.feature_level:
        return (
            ErrorCode.INVALID_REQUEST,
            f"the feature level is {image.feature_level} and cannot be lowered: the metadata may hold data that level {level} does not support",
        )
    if level not in known:
        return ErrorCode.FEATURE_UPDATE_FAILED, f"the controller knows the levels {known}, not {level}"
    for _, broker in sorted(image.brokers.items()):
        if level not in broker.features:
            return (
                ErrorCode.FEATURE_UPDATE_FAILED,
                f"broker {broker.node_id} knows the levels {broker.features}, not {level}: upgrade it first",
            )
    return None


def _updated(image: Image, level: int) -> UpdateFeaturesResponse:
    if image.feature_level == level:
        return UpdateFeaturesResponse(level=level)
    return UpdateFeaturesResponse(
        error_code=ErrorCode.FEATURE_UPDATE_FAILED,
        error_message="a broker that does not know the level registered at the same time",
        level=image.feature_level,
    )
