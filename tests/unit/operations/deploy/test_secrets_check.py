"""An older copy of `secrets/` changes no host."""

from __future__ import annotations

import hashlib
import json
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.deploy.remote.secrets_check import check_passwords, check_store_secret
from raftkafka.operations.deploy.remote.session import Finished, HostError
from tests.unit.operations.deploy.fake_hosts import DOWN, Site

DIRECTORY = Path("cluster")
UPDATE = SimpleNamespace(client_settings=lambda node, user: user.encode())


def logins(**passwords):
    return {"logins.json": json.dumps([{"user": user, "salted": each} for user, each in passwords.items()]).encode()}


def tried(answer, **facts):
    """The users whose passwords are tried, if the directory differs in that of Prometheus."""
    site, users = Site(), []
    for host in site.hosts:
        host.change(files=logins(admin="same", prometheus="new"), **facts)
        host.session = SimpleNamespace(
            put=lambda files: users.extend(files.values()),
            run=lambda *_: Finished(code=int(bool(answer)), out="", reason=answer),
            output=lambda *_: "",
        )
    bundle = logins(admin="same", prometheus="old")
    check_passwords(DIRECTORY, UPDATE, [replace(each, bundle=bundle) for each in site.works(files=["logins.json"])])
    return users


def test_only_a_changed_password_is_tried_and_only_while_a_node_serves():
    assert tried("") == [b"prometheus"]
    assert tried("", **DOWN) == []


def test_a_password_that_the_cluster_refuses_or_cannot_judge_ends_the_run():
    with pytest.raises(ConfigurationError, match=r"refuses the password in cluster/secrets/prometheus\.password"):
        tried("SASL_AUTHENTICATION_FAILED: wrong")
    with pytest.raises(HostError, match="could not be tried: timed out"):
        tried("timed out")


def test_a_key_that_one_host_has_given_up_is_refused():
    site = Site()
    site.hosts[2].change(earlier_store_secrets=[hashlib.sha256(b"old").hexdigest()])

    def works(key, files):
        return [replace(each, bundle={"store.secret": key}) for each in site.works(files=files)]

    check_store_secret(DIRECTORY, works(b"new", ["store.secret"]))
    check_store_secret(DIRECTORY, works(b"old", []))  # the hosts have gone back to it
    with pytest.raises(ConfigurationError, match="an older key than host-3 has"):
        check_store_secret(DIRECTORY, works(b"old", ["store.secret"]))
