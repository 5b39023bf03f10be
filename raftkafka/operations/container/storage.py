"""`kafka-storage.sh` in the image, where start scripts format the logs before they start a node.

`format` does not check the file, because variables may complete it. It keeps the users of `--add-scram` in the home
directory, and the next start creates them.
"""

from __future__ import annotations

import json
import os
import re
import sys
from collections.abc import Mapping
from typing import Final

from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.terminal.ending import complain, guarded, open_standard_streams

_USERS: Final = ".raftkafka-users"
_OPTION: Final = re.compile(r"(?:--add-scram|-S)(?:=|\0|$)([^\0]*)")
_CREDENTIAL: Final = re.compile(r"SCRAM-SHA-(?:256|512)=\[(.*)\]")


def stored_users(environment: Mapping[str, str]) -> dict[str, str]:
    """The password of each user that `format` was given."""
    path = os.path.join(environment.get("HOME", "/"), _USERS)
    if not os.path.exists(path):
        return {}
    with open(path, encoding="utf-8") as file:
        return dict(json.loads(line) for line in file)


def main(arguments: list[str]) -> int:
    if arguments[:1] != ["format"] or {"--help", "-h"}.intersection(arguments):
        from raftkafka.operations.kafka_scripts.storage import run

        run()
    if users := [_user(each) for each in _OPTION.findall("\0".join(arguments))]:
        path = os.path.join(os.environ.get("HOME", "/"), _USERS)
        with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600), "w", encoding="utf-8") as file:
            file.writelines(json.dumps(each) + "\n" for each in users)
    print("Nothing needs formatting: a node creates its log directories when it starts.")
    return 0


def _user(credential: str) -> tuple[str, str]:
    found = _CREDENTIAL.fullmatch(credential)
    pairs = (each.partition("=") for each in found[1].split(",")) if found else ()
    fields = {key.strip(): value.strip().strip('"') for key, _, value in pairs}
    if fields.keys() != {"name", "password"} or not all(fields.values()):
        raise ConfigurationError("--add-scram: write SCRAM-SHA-256=[name=NAME,password=PASSWORD], without other fields")
    return fields["name"], fields["password"]


if __name__ == "__main__":
    open_standard_streams()
    sys.exit(guarded(lambda: main(sys.argv[1:]), complain))
