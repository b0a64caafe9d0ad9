"""The marketplace's pay run, under kills of its program and its node, and a cancellation.

ASSENT_PAY_RUN_PAYEES sets its size, and `-s` shows its figures.
"""

import os
import re
import socket
import subprocess
import sys
import time
import uuid
from collections import Counter
from contextlib import ExitStack, closing
from pathlib import Path
from urllib.parse import parse_qsl

import httpx
import pytest
from sqlalchemy import create_engine, make_url, text
from stage import service, until

from assent._node import _server_command

EXAMPLE = Path(__file__).parents[3] / "examples/marketplace/python"
PAYEES = int(os.environ.get("ASSENT_PAY_RUN_PAYEES", "300"))
PAGE_SIZE = min(1_000, PAYEES // 3)
CONCURRENCY = 10
GROWTH_MIB_MAX = 16
OWED = {f"acct_{at:06}": 100 + at for at in range(PAYEES)}
CLOSED = set(list(OWED)[::17])


class Bank:
    """It declines the closed accounts, and loses the first response for some others."""

    def __init__(self):
        self.transfers = {}
        self.keys = set()

    def respond(self, request):
        form, key = dict(parse_qsl(request.body)), request.headers["Idempotency-Key"]
        seller, cents, is_first = form["destination"], int(form["amount"]), key not in self.keys
        self.keys.add(key)
        if seller in CLOSED:
            return 400, {"error": {"code": "transfers_not_allowed"}}
        self.transfers[key] = seller, cents
        return (
            (503, {}) if is_first and cents % 50 == 0 else (200, {"id": key, "object": "transfer"})
        )

    def paid(self):
        sums = Counter()
        for seller, cents in self.transfers.values():
            sums[seller] += cents
        return sums


class Shop:
    """The example and its node. Both keep their ports when they restart."""

    def __init__(self, folder, env):
        self._socket = socket.create_server(("127.0.0.1", 0))
        with socket.create_server(("127.0.0.1", 0)) as http, socket.socket() as peer:
            peer.bind(("127.0.0.1", 0))
            ports = {"http": http.getsockname()[1], "peer": peer.getsockname()[1], "grpc": 0}
        # The kit's node does not start on the data of an earlier one.
        self._command = [*_server_command(), "--dev", f"--node.dataDir={folder}"]
        self._command += [f"--listen.{name}Port={port}" for name, port in ports.items()]
        self._node = subprocess.Popen(self._command)
        self._env = os.environ | env | {"ASSENT_URLS": f"http://127.0.0.1:{ports['http']}"}
        url = f"http://127.0.0.1:{self._socket.getsockname()[1]}"
        self._http = httpx.Client(base_url=url, timeout=120, trust_env=False)
        self._start()

    def _start(self):
        number = self._socket.fileno()
        words = f"-m uvicorn main:app --no-access-log --fd {number}".split()
        self._process = subprocess.Popen(
            [sys.executable, "-B", *words], cwd=EXAMPLE, env=self._env, pass_fds=[number]
        )

    def kill_program(self):
        self._process.kill()
        self._process.wait()
        self._start()

    def kill_node(self):
        self._node.kill()
        self._node.wait()
        self._node = subprocess.Popen(self._command)

    def request(self, method, key):
        return self._http.request(method, f"/pay-run/{key}").raise_for_status().json()

    def end_of(self, key):
        shown = self.request("GET", key)
        while shown["status"] not in ("succeed", "failed"):
            shown = self.change_of(key, shown)
        return shown

    def change_of(self, key, before):
        deadline = time.monotonic() + 600
        while (shown := self.request("GET", key)) == before:
            assert time.monotonic() < deadline, shown
            time.sleep(0.2)
        return shown

    def peak_mib(self):
        status = Path(f"/proc/{self._process.pid}/status").read_text()
        return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) / 1024

    def close(self):
        for process in (self._process, self._node):
            process.kill()
            process.wait()
        self._http.close()
        self._socket.close()


@pytest.fixture
def wallets():
    url = make_url(os.environ["ASSENT_TEST_POSTGRESQL"]).set(drivername="postgresql+psycopg")
    admin, name = create_engine(url, isolation_level="AUTOCOMMIT"), f"pay_{uuid.uuid4().hex}"
    with admin.connect() as connection:
        connection.execute(text(f"CREATE DATABASE {name}"))
    admin.dispose()
    engine = create_engine(url.set(database=name))
    with engine.begin() as connection:
        connection.execute(text("CREATE TABLE wallets (seller text PRIMARY KEY, cents bigint)"))
        rows = [{"seller": seller, "cents": cents} for seller, cents in OWED.items()]
        connection.execute(text("INSERT INTO wallets VALUES (:seller, :cents)"), rows)
    yield engine
    engine.dispose()


def check_books(wallets, bank):
    """Each seller has all of the money in one place."""
    with wallets.connect() as connection:
        left = dict(connection.execute(text("SELECT seller, cents FROM wallets")).all())
    paid = bank.paid()
    assert {one: sorted((left[one], paid[one])) for one in OWED} == {
        one: [0, cents] for one, cents in OWED.items()
    }


def test_a_pay_run_keeps_exact_books(wallets, tmp_path):
    bank, began = Bank(), time.monotonic()

    def reach(share):
        while (count := len(bank.keys)) < share * PAYEES:
            until(lambda: len(bank.keys) > count)

    with ExitStack() as stack:
        env = {
            "STRIPE_URL": stack.enter_context(service(bank.respond)),
            "STRIPE_KEY": "sk_test",
            "DATABASE_URL": wallets.url.render_as_string(hide_password=False),
            "PAGE_SIZE": str(PAGE_SIZE),
        }
        shop = stack.enter_context(closing(Shop(tmp_path / "node", env)))
        shop.request("PUT", "first")
        reach(0.1)
        shop.kill_program()
        reach(0.2)
        shop.kill_node()
        reach(0.3)
        shop.kill_program()
        reach(0.45)
        assert shop.request("DELETE", "first") == {"state": "pending"}
        at_cancellation = len(bank.keys)
        first = shop.end_of("first")
        late_count = len(bank.keys) - at_cancellation
        # Those that were under way, in the slice that runs and in one that has stalled.
        assert (first["status"], late_count <= 2 * CONCURRENCY) == ("failed", True)
        check_books(wallets, bank)
        assert first["progress"]["paid_cents"] == bank.paid().total()
        warm_mib = shop.peak_mib()

        shop.request("PUT", "second")
        second = shop.end_of("second")["result"]
        check_books(wallets, bank)
        assert bank.paid() == {one: cents for one, cents in OWED.items() if one not in CLOSED}
        assert first["progress"]["paid_cents"] + second["paid_cents"] == bank.paid().total()
        assert second["counts"]["none"] == len(CLOSED)
        print(
            f"{PAYEES} payees in {time.monotonic() - began:.0f} s, {len(bank.transfers)} transfers,"
            f" {late_count} after the cancellation. The program's peak was {warm_mib:.0f} MiB after"
            f" the first run, and {shop.peak_mib():.0f} MiB after the second"
        )
        assert shop.peak_mib() - warm_mib < GROWTH_MIB_MAX
