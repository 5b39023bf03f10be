"""`rk config set` does not repeat a secret, which a job's log would keep."""

from __future__ import annotations

import pytest

from raftkafka.cli.main import main


@pytest.mark.parametrize("options", [[], ["--json"]])
def test_a_secret_is_not_echoed(monkeypatch, capsys, options):
    monkeypatch.setattr("raftkafka.cli.commands.config.command.with_admin", lambda *_: None)
    pairs = ["listener.name.a.ssl.key.password=hunter2", "max.connections=9"]
    assert main(["config", "set", *pairs, "--broker", "1", "--yes", *options]) == 0
    printed = capsys.readouterr().out
    assert ("hunter2" in printed, "password=[hidden]" in printed, "max.connections=9" in printed) == (False, True, True)
