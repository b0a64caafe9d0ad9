"""A correct application (host/) under kills and repeats, on FastAPI and on Flask with gevent."""

import os
import signal
import socket
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path

import httpx
import pytest
from bank import ids
from sqlalchemy import create_engine, make_url, text

from assent import Client, State, Step
from assent.sqlalchemy import Barrier

ROUNDS = int(os.environ.get("ASSENT_HOST_ROUNDS", "3"))
TENANTS = ("acme", "zenith")
SERVERS = ("uvicorn on_fastapi:app --fd {}", "gunicorn on_flask:app -k gevent -b fd://{}")


def engine_of(name, driver):
    return create_engine(make_url(os.environ[f"ASSENT_TEST_{name}"]).set(drivername=driver))


def sql(engine, statement):
    with engine.begin() as connection:
        result = connection.execute(text(statement))
        return result.scalars().all() if result.returns_rows else None


def until(condition):
    deadline = time.monotonic() + 180
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


class Program:
    """Its socket outlives it, so that requests wait for its restart."""

    def __init__(self, command, env):
        self.socket = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.socket.getsockname()[1]}"
        self._words, self._env = command.format(self.socket.fileno()).split(), env
        self.start()

    def start(self):
        self._process = subprocess.Popen(
            [sys.executable, "-m", *self._words],
            cwd=Path(__file__).parent / "host",
            env=self._env,
            pass_fds=[self.socket.fileno()],
            start_new_session=True,
        )

    def kill(self):
        os.killpg(self._process.pid, signal.SIGKILL)
        self._process.wait()


@pytest.fixture
def host():
    shop, audit = (
        engine_of("POSTGRESQL", "postgresql+psycopg"),
        engine_of("MARIADB", "mysql+pymysql"),
    )
    sql(audit, "CREATE TABLE audit (line TEXT)")
    sql(shop, "CREATE TABLE receipt (id TEXT)")
    Barrier(shop).create_table()
    for tenant in TENANTS:
        Barrier(shop, table=f"{tenant}.tenant_barrier").create_table()
        sql(shop, f"CREATE TABLE {tenant}.account AS SELECT 'alice' AS id, 10000 AS cents")
    env = {
        **os.environ,
        "SHOP_URL": shop.url.render_as_string(False),
        "AUDIT_URL": audit.url.render_as_string(False),
    }
    with ExitStack() as stack:
        programs = [Program(one, env) for one in (*SERVERS, "celery -A shop.jobs worker -P solo")]
        for one in programs:
            stack.enter_context(one.socket)
            stack.callback(one.kill)
        # The worker creates the broker's tables.
        until(lambda: sql(shop, "SELECT to_regclass('kombu_message')") != [None])
        yield shop, audit, programs[:2]


def test_balances_are_exact_and_other_requests_unharmed(host, assent_node):
    shop, audit, servers = host
    moves = {}

    def visit():
        for server in servers:
            httpx.get(f"{server.url}/visit", timeout=180).raise_for_status()

    def step(at, tenant, account, cents):
        url = f"{servers[at % 2].url}/{tenant}/book"
        return Step(url, {"account": account, "cents": cents}, compensate=url)

    with Client(assent_node.url) as client:
        for turn in range(ROUNDS):
            visit()
            for at in range(12):
                payee = "nobody" if at % 3 == 0 else "alice"
                moves[gid := f"host-{turn}-{at}"] = State.SUCCEEDED if at % 3 else State.FAILED
                client.submit_saga(
                    gid,
                    [step(at, "acme", "alice", -10), step(at + 1, "zenith", payee, 10)],
                    retry_interval=1,
                )
            until(
                lambda turn=turn: sql(
                    audit, f"SELECT 1 FROM audit WHERE line LIKE '%host-{turn}-%'"
                )
            )
            for server in servers:
                server.kill()
                server.start()
        visit()
        until(lambda: all(client.query(gid).state.is_final for gid in moves))
        assert {gid: client.query(gid).state for gid in moves} == moves
    for at, gid in enumerate(moves):
        repeat = httpx.post(
            f"{servers[at % 2].url}/acme/book",
            params=ids(gid),
            json={"account": "alice", "cents": -10},
            timeout=60,
        )
        assert repeat.status_code == (200 if moves[gid] is State.SUCCEEDED else 409)

    balances = [sql(shop, f"SELECT cents FROM {tenant}.account") for tenant in TENANTS]
    assert balances == [[10000 - 80 * ROUNDS], [10000 + 80 * ROUNDS]]
    assert len(sql(audit, "SELECT 1 FROM audit WHERE line = 'visit'")) == 2 * (ROUNDS + 1)
    until(lambda: len(sql(shop, "SELECT DISTINCT id FROM receipt")) == 2 * len(moves))
    assert len(sql(shop, "SELECT id FROM receipt")) == 2 * len(moves)
