"""Reloads a listener's keystore and truststore when a client sets their configs on this broker (KIP-226).

Invariant: these configs never reach the metadata. It holds no secrets, and a node needs its stores before it can read
the metadata. A value must therefore be the one that is in force, and any other is refused.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path

from raftkafka.metadata.decide.configs import broker_of
from raftkafka.metadata.image import ALL_BROKERS
from raftkafka.model.api.configs import AlterableConfig, AlterConfigsResource, AlterOperation, ResourceType
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode
from raftkafka.model.slices import sliced
from raftkafka.ports.tls import Tls
from raftkafka.settings.tls import KEYS, TlsSettings, store_config
from raftkafka.settings.values import Settings


def without_stores(resource: AlterConfigsResource) -> AlterConfigsResource:
    """The part of a resource that the controller decides."""
    if resource.resource_type != ResourceType.BROKER:
        return resource
    return replace(resource, configs=tuple([each for each in resource.configs if store_config(each.name) is None]))


def names_stores(resources: Iterable[AlterConfigsResource]) -> bool:
    """May pause."""
    brokers = [each for each in sliced(resources) if each.resource_type == ResourceType.BROKER]
    return any(store_config(config.name) for each in sliced(brokers) for config in sliced(each.configs))


class StoreReload:
    """Reloads key stores and trust stores on request. `tls` is by the names of the listeners."""

    def __init__(self, settings: Settings, tls: Mapping[str, Tls]) -> None:
        self._node_id = settings.node_id
        self._given = dict(settings.given)
        self._settings = {name.lower(): each for name, each in settings.tls}
        self._tls = {name.lower(): each for name, each in tls.items()}

    def run(self, resource: AlterConfigsResource, *, validate_only: bool) -> None:
        """Reload the listeners whose store configs this resource sets. Raises ApiError, with Kafka's codes."""
        configs = [each for each in resource.configs if store_config(each.name) is not None]
        # A deletion finds nothing to delete, whichever broker or listener it names.
        written = [each for each in configs if each.operation != AlterOperation.DELETE]
        if resource.resource_type != ResourceType.BROKER or not written:
            return
        names = sorted({each.name for each in configs})
        node_id = broker_of(resource.resource_name)
        if node_id == ALL_BROKERS:
            raise _invalid(
                f"Cannot update these configs at default cluster level, broker id must be specified: {', '.join(names)}"
            )
        if node_id != self._node_id:
            raise _invalid(f"Unexpected broker id, expected {self._node_id}, but received {resource.resource_name}")
        if len(names) < len(configs):
            raise _invalid("Error due to duplicate config keys")
        for listener in dict.fromkeys([self._listener_of(each) for each in written]):
            try:
                self._tls[listener].reload(validate_only=validate_only)
            except ConfigurationError as error:
                raise _invalid(
                    f"The keystore and truststore of the listener {listener.upper()} are not reloaded: {error}"
                ) from error

    def _listener_of(self, config: AlterableConfig) -> str:
        """The listener to reload."""
        name = config.name
        listener, key = store_config(name) or ("", "")
        if not listener:
            raise _invalid(
                f"These security configs can be dynamically updated only per-listener using the listener prefix: {name}"
            )
        if config.operation != AlterOperation.SET:
            raise ApiError(ErrorCode.INVALID_CONFIG, f"{name} can only be set or deleted: its type is not LIST.")
        if config.value is None:
            raise _invalid(f"Null value not supported for : {name}")
        if listener not in self._tls:
            raise _invalid(f"{name}: broker {self._node_id} has no listener {listener.upper()} with TLS")
        # The file's own text may be a placeholder of a config provider.
        if config.value.strip() != self._given.get(name, self._given.get(key)):
            _check_unchanged(name, key, config.value.strip(), self._settings[listener])
        return listener


def _check_unchanged(name: str, key: str, value: str, settings: TlsSettings) -> None:
    """Messages never show a value other than a path."""
    store = settings.truststore if key.startswith("ssl.truststore.") else settings.keystore
    remedy = "change it in the broker's settings file and restart the broker"
    if key.endswith(".type"):
        try:
            KEYS[key](value)
        except ValueError as error:
            raise _invalid(f"{name}: {error}") from error
        return
    if key.endswith(".location"):
        same = store.location is not None and Path(value).absolute() == store.location.absolute()
        if store.location is not None:
            remedy = f"move the new file over {store.location} and set that path, or {remedy}"
    elif key == "ssl.key.password":
        same = value == (settings.key_password or store.password)
    else:
        same = key.endswith(".password") and value == store.password
    if not same:
        raise _invalid(f"{name} cannot get a new value while the broker runs: {remedy}")


def _invalid(message: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_REQUEST, message)
