"""`rk backup` without a cluster: its source, its list, and its wait for a restore."""

from __future__ import annotations

import asyncio
import io
import json
import sys
from dataclasses import replace

import pytest

from raftkafka.cli.commands.backup import command, following
from raftkafka.cli.commands.backup.source import source_of
from raftkafka.cli.commands.consume.times import Time
from raftkafka.cli.main import main
from raftkafka.client.admin import backup_admin
from raftkafka.metadata.decide.restores import SAVED_VALUE
from raftkafka.model.api import backup as api
from raftkafka.model.api import response_of
from raftkafka.model.backup import (
    ACLS_NOTE,
    REVOKED_ACLS_NOTE,
    REVOKED_USERS_NOTE,
    USERS_NOTE,
    RestoreReport,
    RestoreState,
)
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.services.backup.controller.point_choice import choose_point
from raftkafka.storage.backup.names import PointId

PLAN = RestoreReport(cluster_id="c", time_ms=1_700_000_000_123, topics=1, partitions=2, notes=("fewer replicas",))
RUNNING = api.DescribedRestore(restore_id="", state=RestoreState.RUNNING, topic="", new_name="", report=PLAN)
DONE = replace(RUNNING, state=RestoreState.DONE, report=replace(PLAN, groups=3))


class Controller(backup_admin.BackupAdministration):
    """Gives the `states` in turn, or raises them."""

    def __init__(self):
        self.states, self.backups, self.restore_id, self.requests = [], (), "", []
        self.plan = PLAN

    async def _read(self, request, error_of=None, *, work_s=0):
        kind = response_of(type(request))
        self.requests.append(request)
        if isinstance(request, api.ListBackups):
            return kind(backups=self.backups)
        if isinstance(request, api.RestoreBackup):
            self.restore_id = request.restore_id
            return kind(prefix="p", plan=self.plan)
        if isinstance(state := self.states.pop(0), BaseException):
            raise state
        return kind(restore=replace(state, restore_id=self.restore_id))

    @property
    def _router(self):
        return self

    def request_update(self):
        pass


@pytest.fixture
def controller(monkeypatch):
    made = Controller()

    def ask(servers, timeout_ms, call):
        try:
            return asyncio.run(call(made))
        except asyncio.CancelledError:
            raise KeyboardInterrupt from None

    monkeypatch.setattr(command, "ask", ask)
    monkeypatch.setattr(backup_admin, "_POLL_S", 0)
    return made


def test_a_restore_is_followed_through_outages(controller, monkeypatch, capsys):
    monkeypatch.setattr(following, "_PERSISTS_S", 0)
    outages = [ApiError(code, "down") for code in (ErrorCode.NOT_CONTROLLER, ErrorCode.BROKER_NOT_AVAILABLE)]
    controller.states = [RUNNING, *outages, *[replace(RUNNING, problem="t-0 has no leader")] * 3, DONE]
    assert main(["backup", "restore"]) == 0
    out, err = capsys.readouterr()
    assert out.startswith("plan: restore everything from the point 2023-11-14T22:13:20.123Z")
    assert ("3 groups" in out, out.count("fewer replicas")) == (True, 1)
    assert (err.count("down"), err.count("t-0 has no leader")) == (2, 1)


def test_a_problem_that_passes_is_not_shown(controller, monkeypatch, capsys):
    monkeypatch.setattr(following, "_PERSISTS_S", 3_600)
    controller.states = [replace(RUNNING, problem="t-0 has no leader"), DONE]
    assert main(["backup", "restore", "--json"]) == 0
    out, err = capsys.readouterr()
    assert (json.loads(out)["state"], json.loads(out)["report"]["groups"]) == ("done", 3)
    assert "leader" not in err


@pytest.mark.parametrize(
    ("end", "code"), [(asyncio.CancelledError(), 130), (ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "no"), 1)]
)
def test_a_command_that_cannot_follow_says_that_the_restore_goes_on(controller, capsys, end, code):
    controller.states = [RUNNING, end]
    assert main(["backup", "restore"]) == code
    (said,) = capsys.readouterr().err.splitlines()
    assert all(each in said for each in ("the restore goes on", "rk backup status --wait", "rk backup cancel"))


@pytest.mark.parametrize(("options", "code"), [([], 0), (["--wait"], 1)])
def test_only_the_wait_for_a_stuck_restore_fails(controller, capsys, options, code):
    controller.states = [replace(RUNNING, problem="x is damaged", is_stuck=True)] * 3
    assert main(["backup", "status", *options]) == code
    assert "the restore cannot go on: x is damaged" in capsys.readouterr().out


def test_accepted_expiry_sets_the_limits_that_no_config_sets(controller):
    assert main(["backup", "restore", "--no-wait"]) == 0
    assert controller.requests[-1].configs == ()
    assert main(["backup", "restore", "--no-wait", "--accept-expiry", "--config", "retention.ms=5"]) == 0
    assert dict(controller.requests[-1].configs) == {"retention.ms": "5", "retention.bytes": SAVED_VALUE}


WITH_USER = replace(PLAN, notes=(f"{USERS_NOTE}: mallory",))


def on_a_terminal(monkeypatch, typed, *, streams=("stdin", "stderr")):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(typed.encode())))
    for name in streams:
        monkeypatch.setattr(getattr(sys, name), "isatty", lambda: True)


def begun(controller):
    return [each for each in controller.requests if isinstance(each, api.RestoreBackup) and not each.is_plan]


@pytest.mark.parametrize("options", [[], ["--json"]])
@pytest.mark.parametrize(("typed", "code"), [("y\n", 0), ("Yes\n", 0), ("n\n", 1), ("\n", 1), ("", 1)])
def test_users_return_on_a_terminal_only_after_a_yes(controller, monkeypatch, capsys, options, typed, code):
    controller.plan = WITH_USER
    on_a_terminal(monkeypatch, typed)
    assert main(["backup", "restore", "--no-wait", *options]) == code
    out, err = capsys.readouterr()
    assert ("mallory" in (err if options else out), err.count("[y/N]")) == (True, 1)
    assert (len(begun(controller)), "--skip-users" in err) == (1 - code, bool(code))


@pytest.mark.parametrize(
    ("plan", "options", "streams"),
    [
        (PLAN, [], ("stdin", "stderr")),
        (WITH_USER, ["--yes"], ("stdin", "stderr")),
        (WITH_USER, ["--dry-run"], ("stdin", "stderr")),
        (WITH_USER, [], ("stdin",)),
        (WITH_USER, [], ("stderr",)),
    ],
)
def test_no_question_is_asked_without_a_terminal_or_a_reason(controller, monkeypatch, capsys, plan, options, streams):
    controller.plan = plan
    on_a_terminal(monkeypatch, "", streams=streams)
    assert main(["backup", "restore", "--no-wait", *options]) == 0
    assert ("[y/N]" in capsys.readouterr().err, len(begun(controller))) == (False, int("--dry-run" not in options))


def test_a_plan_that_gains_access_during_the_question_needs_another_answer(controller, monkeypatch, capsys):
    plans = [WITH_USER, replace(WITH_USER, notes=(*WITH_USER.notes, f"{ACLS_NOTE}: ALLOW User:eve"))]
    monkeypatch.setattr(Controller, "plan", property(lambda _: plans.pop(0)), raising=False)
    on_a_terminal(monkeypatch, "y\nn\n")
    assert main(["backup", "restore", "--no-wait"]) == 1
    assert ("User:eve" in capsys.readouterr().out, begun(controller)) == (True, [])


@pytest.mark.parametrize(("option", "skips"), [("--skip-users", (True, False)), ("--skip-acls", (False, True))])
def test_a_script_leaves_out_users_or_acls(controller, option, skips):
    assert main(["backup", "restore", "--no-wait", option]) == 0
    assert [(each.skips_users, each.skips_acls) for each in controller.requests] == [skips] * 2


@pytest.mark.parametrize("note", [REVOKED_USERS_NOTE, REVOKED_ACLS_NOTE])
def test_revoked_access_needs_its_option_even_if_the_controller_would_bring_it_back(controller, capsys, note):
    controller.plan = replace(PLAN, notes=(f"{note}: mallory",))
    assert main(["backup", "restore", "--no-wait", "--yes"]) == 1
    assert ("--include-revoked" in capsys.readouterr().err, begun(controller)) == (True, [])
    assert main(["backup", "restore", "--no-wait", "--include-revoked"]) == 0
    assert [each.includes_revoked for each in begun(controller)] == [True]


def test_a_restore_with_gaps_names_them_when_it_ends(controller, capsys):
    controller.states = [replace(DONE, report=replace(PLAN, is_complete=False, notes=("t-0 offsets 3 to 5",)))]
    assert main(["backup", "restore", "--partial"]) == 0
    out, err = capsys.readouterr()
    assert ("t-0 offsets 3 to 5" in out, "not complete" in err) == (True, True)


@pytest.mark.parametrize(
    ("at", "warns"), [("2024-05-31T13:30", True), ("2024-05-31T13:30+09:00", False), ("9m", False)]
)
def test_a_time_without_a_zone_is_pointed_out(controller, capsys, at, warns):
    assert main(["backup", "restore", "--dry-run", "--at", at]) == 0
    assert ("taken as UTC" in capsys.readouterr().err) == warns


def test_a_long_list_is_thinned_and_its_times_select_their_points(controller, capsys):
    times = [1_700_000_000_001 + 10_007 * each for each in range(500)]
    points = tuple(api.ListedPoint(time_ms=each, is_complete=each <= times[123]) for each in times)
    controller.backups = (api.ListedBackup(prefix="p", cluster_id="c", topics=1, size_bytes=1, points=points),)

    def listed(*options):
        assert main(["backup", "list", *options]) == 0
        rows = [each for each in capsys.readouterr().out.splitlines() if each.startswith("20")]
        return [Time().convert(each.split()[0], None, None) for each in rows]

    shown = listed()
    assert len(shown) < 25
    assert {times[0], times[123], *times[-10:]} <= set(shown)
    assert listed("--all") == times[::-1]


def test_the_files_of_a_source_are_read_here(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "key").write_text("made-up\n")
    (tmp_path / "ca").write_text("PEM")
    keys = "url=s3://b/p", "access.key=id", "secret.key.file=key", "ca.file=ca", "cache.bytes=2000000"
    (tmp_path / "node").write_text("\n".join(["node.id=1", *[f"object.store.{each}" for each in keys]]))
    access = api.StoreAccess(access_key="id", secret_key="made-up", authorities="PEM")
    assert source_of("", "node", "") == api.BackupSource(url="s3://b/p", access=access)
    assert source_of("s3://other", "node", "c") == api.BackupSource(url="s3://other", cluster="c", access=access)
    assert source_of("a/../b", "", "") == api.BackupSource(url=f"file://{tmp_path}/b")


@pytest.mark.parametrize(
    ("words", "content", "said"),
    [
        (["--topic", ""], "", "--topic"),
        (["--from", ""], "", "--from"),
        (["--as", "b"], "", "--as needs --topic"),
        (["--config", "retention.ms"], "", "is not KEY=VALUE"),
        (["--at", "noon"], "", "'noon' is not a time"),
        (["--from-config", "absent"], "", "absent: No such file"),
        (["--from-config", "file"], "url=s3://b", "has no object.store.* key"),
        (["--from-config", "file"], "object.store.secret=made-up", "file:1: object.store.secret: is not a setting"),
        (["--from-config", "file"], "object.store.secret.key.file=absent", "absent cannot be read"),
        (["--from-config", "file"], "object.store.secret.key.file=/dev/null", "is empty"),
    ],
)
def test_bad_input_gets_one_line_and_sends_nothing(controller, tmp_path, monkeypatch, capsys, words, content, said):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "file").write_text(content)
    assert main(["backup", "restore", *words]) in (1, 2)
    (line,) = capsys.readouterr().err.splitlines()
    assert said in line
    assert "made-up" not in line
    assert controller.requests == []


def test_the_newest_point_is_verified_whatever_its_time(controller, monkeypatch):
    asked = []

    async def verify_backup(source, *, at_ms, on_progress):
        asked.append(at_ms)
        return api.VerifyBackupResponse(is_done=True)

    monkeypatch.setattr(controller, "verify_backup", verify_backup)
    assert main(["backup", "verify", "--newest", "--at", "1s"]) == 2
    assert main(["backup", "verify", "--newest"]) == 0
    ids = [
        PointId(number=1, time_ms=900, token=0, is_complete=True),
        PointId(number=2, time_ms=500, token=0, is_complete=True),
        PointId(number=3, time_ms=950, token=0, is_complete=False),
    ]
    assert [choose_point(ids, each).number for each in asked] == [2]
