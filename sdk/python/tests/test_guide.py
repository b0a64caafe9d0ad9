"""Runs the programs of docs/workflows.md as they stand."""

import ast
import json
import os
import re
import signal
import socket
import subprocess
import sys
import uuid
from contextlib import contextmanager
from pathlib import Path

import httpx
import pytest
from sqlalchemy import create_engine, make_url, text
from stage import service, until

import assent
from assent import Client, Workflow
from assent.testing import Node

SDK = Path(__file__).parent.parent
GUIDE = Path(os.environ.get("ASSENT_PYTHON_PROGRAMS", SDK)) / "docs/workflows.md"
FILES = dict(re.findall(r"<!-- file: (.+) -->\n```\w+\n((?s:.*?))```", GUIDE.read_text()))
DJANGO_PROJECT = {
    "giftcards/__init__.py": "",
    "giftcards/tests.py": """
import sys
sys.modules["pytest"] = None
from django.test import TransactionTestCase
from assent import Client, UsageError
from assent.testing import WorkflowTester
from assent.workflows import Flow, Worker, step, workflow
from giftcards import workflows
from giftcards.models import GiftCard

@step(read_only=True)
async def count(_: None) -> int:
    return await GiftCard.objects.acount()

@workflow("counts")
async def counts(flow: Flow, directly: bool) -> int:
    return GiftCard.objects.count() if directly else await flow.run(count, None)

class Cards(TransactionTestCase):
    def test_the_view_starts_a_workflow(self):
        worker = Worker(workflows.client, queue="shop", workflows=[workflows.cash_out, counts])
        with WorkflowTester(worker) as tester:
            workflows.client = tester.client
            workflows.issue(None, "a")
            tester.skip_time()
            assert tester.result(tester.client.workflow(workflows.cash_out, "cash-out-a")) == 100
            assert tester.result(tester.start(counts, False)) == 1
            with self.assertRaisesRegex(UsageError, "into a step.*ORM"):
                tester.start(counts, True)
""",
    "settings.py": """
import os, sqlalchemy
url = sqlalchemy.make_url(os.environ["DATABASE_URL"])
INSTALLED_APPS = ["assent.django_app", "giftcards"]
DATABASES = {"default": {
    "ENGINE": "django.db.backends.postgresql", "NAME": url.database, "USER": url.username,
    "PASSWORD": url.password, "HOST": url.host, "PORT": url.port,
    "CONN_MAX_AGE": 600, "CONN_HEALTH_CHECKS": True, "OPTIONS": {"application_name": "worker"},
}}
""",
}


class Project:
    def __init__(self, folder, engine):
        self.folder, self.engine = folder, engine
        self.env = os.environ | {"DATABASE_URL": engine.url.render_as_string(False)}
        self.env["DJANGO_SETTINGS_MODULE"] = "settings"

    def run(self, *arguments):
        command = [sys.executable, "-m", *arguments]
        done = subprocess.run(
            command, cwd=self.folder, env=self.env, capture_output=True, text=True
        )
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    @contextmanager
    def serving(self, *arguments):
        command = [sys.executable, "-m", *arguments]
        with subprocess.Popen(
            command, cwd=self.folder, env=self.env, stderr=subprocess.PIPE, text=True
        ) as one:
            try:
                yield one
            finally:
                one.kill()

    def sql(self, statement):
        with self.engine.begin() as connection:
            result = connection.execute(text(statement))
            return result.scalars().all() if result.returns_rows else None


@pytest.fixture
def project(tmp_path):
    for name, content in (FILES | DJANGO_PROJECT).items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(content)
    url = make_url(os.environ["ASSENT_TEST_POSTGRESQL"]).set(drivername="postgresql+psycopg")
    server, name = create_engine(url, isolation_level="AUTOCOMMIT"), f"guide_{uuid.uuid4().hex}"
    with server.connect() as connection:
        connection.execute(text(f"CREATE DATABASE {name}"))
    engine = create_engine(url.set(database=name))
    yield Project(tmp_path, engine)
    engine.dispose()
    server.dispose()


def test_the_checkout_passes_its_test(project):
    assert "1 passed" in project.run("pytest", "test_checkout.py")


def test_the_checkout_charges_after_an_approval(project):
    charges = []

    def respond(request):
        charges.append((request.headers["Authorization"], re.findall(r"amount=\d+", request.body)))
        return 200, {"id": "pi_1", "status": "succeeded"}

    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with Node() as node, service(respond) as stripe, Client(node.url) as client:
        project.env |= {"ASSENT_URL": node.url, "STRIPE_URL": stripe, "STRIPE_KEY": "sk_test"}
        with project.serving("uvicorn", "shop:app", f"--port={port}") as shop:
            assert any("Uvicorn running" in line for line in shop.stderr)
            project.sql("INSERT INTO gift_card VALUES ('g', 1000)")
            order, url = (
                {"card": "g", "cents": 90_000, "payment_method": "pm"},
                f"http://127.0.0.1:{port}/orders/1",
            )
            for _ in range(2):
                httpx.put(url, json=order, timeout=60).raise_for_status()
            httpx.put(f"{url}/approval?approved=true", timeout=60).raise_for_status()
            assert client.workflow(Workflow("checkout"), "order-1").result(wait=60) == "pi_1"
    assert charges == [("Bearer sk_test", ["amount=89000"])]
    assert project.sql("SELECT cents FROM gift_card") == [0]


def test_the_django_worker_replaces_stale_connections_and_stops_at_sigterm(project):
    project.run("django", "migrate", "--run-syncdb")
    project.sql("INSERT INTO giftcards_giftcard VALUES ('a', 5), ('b', 7)")
    command = ("django", "run_worker", "giftcards.workflows.worker")
    of_worker = "FROM pg_stat_activity WHERE application_name = 'worker'"
    with Node() as node, Client(node.url) as client:
        project.env["ASSENT_URL"] = node.url
        assert "fits all 0" in project.run(*command, "--check-replay")
        with project.serving(*command) as worker:
            for card, cents in (("a", 5), ("b", 7)):
                handle = client.start_workflow(Workflow("cash-out"), card, card, queue="shop")
                assert handle.result(wait=60) == cents
                project.sql(f"SELECT pg_terminate_backend(pid) {of_worker}")
                until(lambda: not project.sql(f"SELECT pid {of_worker}"))
            worker.send_signal(signal.SIGTERM)
            assert (worker.stderr.read(), worker.wait(60)) == ("", 0)
    assert project.sql("SELECT cents FROM giftcards_giftcard") == [0, 0]


def test_djangos_runner_needs_no_pytest_and_can_drop_its_database(project):
    assert "Found 1 test" in project.run("django", "test", "--noinput", "giftcards")


def test_mypy_and_pyright_check_workflows_strictly(project):
    (project.folder / "typed_program.py").write_text((SDK / "tests/typed_program.py").read_text())
    files = ["typed_program.py", *(name for name in FILES if "/" not in name)]
    settings = {"strict": files, "include": files, "extraPaths": [str(SDK / "src")]}
    settings["reportUnnecessaryTypeIgnoreComment"] = True
    (project.folder / "pyrightconfig.json").write_text(json.dumps(settings))
    project.env |= {"MYPYPATH": str(SDK / "src"), "PYRIGHT_PYTHON_IGNORE_WARNINGS": "1"}
    assert "Success" in project.run("mypy", "--strict", "--follow-imports=silent", *files)
    assert "0 errors" in project.run("pyright", f"--pythonpath={sys.executable}")


def test_an_example_with_imports_has_all_of_the_sdk_s():
    """The check of the manual's blocks gives each of them `from assent import *`."""
    missing = []
    for page in (SDK / "README.md", *SDK.glob("docs/*.md")):
        for block in re.findall(r"^```python\n(.*?)^```", page.read_text(), re.M | re.S):
            nodes = list(ast.walk(ast.parse(block)))
            imported = {one.name for one in nodes if isinstance(one, ast.alias)}
            used = {one.id for one in nodes if isinstance(one, ast.Name)}
            if "from assent" in block:
                missing += [(page.name, name) for name in (used & set(assent.__all__)) - imported]
    assert missing == []
