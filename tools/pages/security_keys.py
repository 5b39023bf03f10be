"""Generates the sections on security of `docs/reference/configuration.md` from the table of security keys."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import groupby
from typing import Final

from raftkafka.settings.security_keys import SECURITY_KEYS, Fate, Scope

_INTRODUCTION: Final = """\
## TLS and logins

`listener.security.protocol.map` assigns each listener a protocol: `PLAINTEXT`, `SSL`, `SASL_PLAINTEXT` or `SASL_SSL`. A listener named after its protocol needs
no entry.

The three tables list every security key of Kafka 4.4. As in Kafka, the prefix `listener.name.NAME.` applies a key to one listener, and
`listener.name.NAME.MECHANISM.` to one of its mechanisms. Both are in lower case, and the longest prefix wins.

| key | default | prefixes | meaning |
|---|---|---|---|
"""

_CHECKED: Final = """
A node cannot load Java classes. If a listener would use one of these keys, any value but those listed stops the start:

| key | prefixes | accepted values |
|---|---|---|
"""

_IDLE: Final = """
These keys have no effect in any form. The node says so when it starts:

| key | reason |
|---|---|
"""

_REST: Final = """
A misspelt security key stops the start. So does a wrong prefix that nearly matches a listener or mechanism, or that would drop a restriction such as
`ssl.client.auth`. Any other key that no listener reads gets a message.

### JAAS

Each enabled mechanism takes its login module from the first of these:

1. `listener.name.NAME.MECHANISM.sasl.jaas.config`
2. the section `NAME.KafkaServer` of the JAAS file, with the name in lower case
3. the section `KafkaServer`

Name the file with `KAFKA_OPTS=-Djava.security.auth.login.config=PATH`. Unlike in Kafka, a mechanism needs no module.

In `PlainLoginModule`, `user_alice="password"` defines a `PLAIN` user. In `OAuthBearerLoginModule`, the `ssl.*` options apply to the connection to the token issuer.
Options for a node's own login, such as `username`, `password` and `clientId`, have no effect. Nor do the options of `ScramLoginModule` and `Krb5LoginModule`.
An unknown module or option stops the start.

### Secrets outside the file

Any value may contain placeholders for Kafka's config providers. The node resolves them once, when it starts:

```properties
config.providers=file
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
ssl.keystore.password=${file:/etc/raftkafka/secrets.properties:keystore}
```

| class | placeholder | restriction, under `config.providers.NAME.param.` |
|---|---|---|
| `FileConfigProvider` | `${NAME:PROPERTIES-FILE:KEY}` | `allowed.paths`: absolute paths, separated by commas |
| `DirectoryConfigProvider` | `${NAME:DIRECTORY:FILE}` | `allowed.paths` |
| `EnvVarConfigProvider` | `${NAME:VARIABLE}` | `allowlist.pattern`: a regular expression for the whole name |

A placeholder that cannot be resolved stops the start, whereas Kafka would use its text. `rk lint` only warns about a missing file or variable, because it may
run on another machine. Messages and `rk lint --fix` never contain a provider's secrets, and DescribeConfigs hides passwords, keys and login modules.

"""


def security_sections() -> str:
    return "".join(
        (_INTRODUCTION, *_rows(Fate.APPLIED), _CHECKED, *_rows(Fate.CHECKED), _IDLE, *_rows(Fate.IDLE), _REST)
    )


def _rows(fate: Fate) -> Iterator[str]:
    keys = [key for key in SECURITY_KEYS.values() if key.fate is fate]
    for (default, scope, meaning), same in groupby(keys, lambda key: (key.default, key.scope, key.meaning)):
        cells = [", ".join([f"`{key.name}`" for key in same])]
        if fate is Fate.APPLIED:
            cells.append(default and f"`{default}`")
        if fate is not Fate.IDLE:
            cells.append("" if scope is Scope.NODE else scope.value)
        yield f"| {' | '.join([*cells, meaning])} |\n"
