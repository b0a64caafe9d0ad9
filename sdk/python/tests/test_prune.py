"""The barrier's table, from its migration to its pruning."""

import os
import subprocess
import sys
from contextlib import nullcontext

import httpx
import pytest
from alembic.migration import MigrationContext
from alembic.operations import Operations
from sqlalchemy import text

from assent import AssentError, Client, PruneResult, State, Step, barrier_schema
from assent.sqlalchemy import Barrier

CLOSED = "http://127.0.0.1:1"


def add_rows(engine, table, rows):
    with engine.begin() as connection:
        for gid, days in rows:
            values = f":gid, '{days}', now() - INTERVAL '{days}' DAY"
            connection.execute(
                text(f"INSERT INTO {table} (gid, op, create_time) VALUES ({values})"), {"gid": gid}
            )


def gids_in(engine, table):
    with engine.connect() as connection:
        return sorted(connection.scalars(text(f"SELECT gid FROM {table}")))


@pytest.fixture
def table(database):
    with database[1].begin() as connection:
        op = Operations(MigrationContext.configure(connection))
        op.execute("DROP TABLE IF EXISTS pruned")
        for statement in barrier_schema(op.get_context().dialect.name, "pruned"):
            op.execute(statement)
    return "pruned"


def client_of(on_query=lambda _: None, **changed):
    responses = {
        "whoami": {"gidPrefix": None, "permissions": ["txn:read"]},
        "members": {"clusterId": "c"},
        "overview": {"stale": False, "cluster": {"quarantined": False}},
        "query": {"transaction": None},
        **changed,
    }

    def respond(request):
        route = request.url.path.rpartition("/")[2]
        if route == "query":
            on_query(responses)
        return httpx.Response(200, json=responses[route])

    return Client(CLOSED, http=httpx.Client(transport=httpx.MockTransport(respond)))


def test_it_goes_on_in_any_collation_and_keeps_a_gids_rows_together(database, table):
    engine = database[1]
    add_rows(
        engine,
        table,
        [(f"{'aB'[at % 2]}:'%{at}", 100) for at in range(300)] + [("z", 100), ("z", 1)],
    )
    barrier, client = Barrier(engine, table=table), client_of()
    first = client.prune_barrier(barrier, cluster_id="c", gids_max=250)
    assert client.prune_barrier(barrier, cluster_id="c", after=first.next) == PruneResult(
        50, 0, None
    )
    assert gids_in(engine, table) == ["z", "z"]


def test_an_id_that_waits_for_a_repair_is_kept(database, table):
    engine = database[1]
    add_rows(engine, table, [("broken", 100), ("ended", 100)])
    with engine.begin() as connection:
        reason = "CASE gid WHEN 'broken' THEN 'incomplete:a' ELSE 'b' END"
        connection.execute(text(f"UPDATE {table} SET barrier_id = '01-sent', reason = {reason}"))
    client_of().prune_barrier(Barrier(engine, table=table), cluster_id="c")
    assert gids_in(engine, table) == ["broken"]


@pytest.mark.parametrize(
    "changed",
    [
        {"whoami": {"gidPrefix": "shop-", "permissions": ["txn:read"]}},
        {"members": {"clusterId": "restored"}},
        {"overview": {"stale": True, "cluster": {"quarantined": False}}},
        {"overview": {"stale": False, "cluster": {"quarantined": True}}},
        {"query": {"transaction": {"expired": True, "status": "failed", "outcome": "unknown"}}},
        {"on_query": lambda responses: responses.update(members={"clusterId": "restored"})},
        {"query": {"transaction": {"status": "aborting", "outcome": "none"}}},
        {"query": {"message": "a proxy's"}},
    ],
)
def test_weak_evidence_deletes_nothing(database, table, changed):
    add_rows(database[1], table, [("old", 100)])
    with nullcontext() if "query" in changed else pytest.raises(AssentError):
        client_of(**changed).prune_barrier(Barrier(database[1], table=table), cluster_id="c")
    assert gids_in(database[1], table) == ["old"]


def test_a_row_that_arrives_during_the_pruning_stays(database, table):
    engine = database[1]
    add_rows(engine, table, [("reused", 100)])
    client = client_of(lambda _: add_rows(engine, table, [("reused", 0)]))
    client.prune_barrier(Barrier(engine, table=table), cluster_id="c")
    assert gids_in(engine, table) == ["reused"]


def test_ninety_seconds_are_too_young_to_prune(database, table):
    with pytest.raises(ValueError, match="at least a day"):
        client_of().prune_barrier(Barrier(database[1], table=table), cluster_id="c", older_than=90)


def test_django_migrates_and_prunes_around_an_open_compensation(
    database, assent_node, gid, tmp_path
):
    engine, url = database[1], database[1].url
    default = {
        "ENGINE": f"django.db.backends.{engine.name}",
        "NAME": url.database,
        "USER": url.username,
        "PASSWORD": url.password,
        "HOST": url.host,
        "PORT": url.port,
    }
    (tmp_path / "settings.py").write_text(
        "import pymysql; pymysql.install_as_MySQLdb()\n"
        f"INSTALLED_APPS = ['assent.django_app']\nDATABASES = {{'default': {default!r}}}\n"
    )

    def manage(*words):
        env = {**os.environ, "DJANGO_SETTINGS_MODULE": "settings"}
        return subprocess.check_output(
            [sys.executable, "-m", "django", *words], cwd=tmp_path, env=env, text=True
        )

    # A test database without migrations has only what the model declares.
    (tmp_path / "from_models.py").write_text(
        "from settings import *\nMIGRATION_MODULES = {'assent': None}\n"
    )
    barrier = Barrier(engine, table="assent_barrier")
    manage("migrate", "--run-syncdb", "--settings=from_models")
    assert [barrier.once("job", id) for _ in range(2)] == [True, False]
    with engine.begin() as connection:
        connection.exec_driver_sql("DROP TABLE assent_barrier")

    manage("migrate")
    manage("makemigrations", "--check")
    assert [barrier.once(key, id) for key in ("job", "Job", "job")] == [True, True, False]
    add_rows(engine, "assent_barrier", [(one, 100) for one in (gid, f"{gid}~child", "gone")])
    with Client(assent_node.url) as client:
        client.submit_saga(gid, [Step(CLOSED, {}, compensate=CLOSED)])
        httpx.post(
            f"{assent_node.url}/v1/transactions/{gid}/abort", json={"reason": "test"}
        ).raise_for_status()
        assert client.query(gid).state is State.ROLLING_BACK
    cluster_id = httpx.get(f"{assent_node.url}/v1/members").json()["clusterId"]
    assert "Deleted 1 rows" in manage(
        "prune_barrier", "--endpoints", assent_node.url, "--cluster-id", cluster_id
    )
    assert set(gids_in(engine, "assent_barrier")) == {"Job", "job", gid, f"{gid}~child"}
