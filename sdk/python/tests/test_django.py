"""Handlers and messages in Django's atomic block."""

import asyncio
import os
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from decimal import Decimal
from urllib.parse import urlencode
from wsgiref.simple_server import make_server

import django
import httpx
import pymysql
import pytest
from bank import amounts, ids, without_scans
from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.db import IntegrityError, connections, models, transaction
from django.http import Http404, JsonResponse
from django.test import Client as Browser
from django.test import TestCase, modify_settings, override_settings
from django.urls import clear_url_caches, path
from django.views.decorators.csrf import csrf_exempt
from sqlalchemy import make_url
from stage import until, worker_of

from assent import (
    UNVERIFIED,
    AlreadyCommittedError,
    AssentError,
    Call,
    Client,
    RefusalError,
    RejectedError,
    RolledBackError,
    Step,
    UsageError,
)
from assent.django import Barrier, Handlers
from assent.testing import check_handler
from assent.workflows import Flow, step, workflow


def settings_of(name, engine):
    url = make_url(os.environ[f"ASSENT_TEST_{name}"])
    return {
        "ENGINE": f"django.db.backends.{engine}",
        "NAME": url.database,
        "USER": url.username,
        "PASSWORD": url.password,
        "HOST": url.host,
        "PORT": url.port,
        "ATOMIC_REQUESTS": True,
    }


pymysql.install_as_MySQLdb()
settings.configure(
    DATABASES={
        "default": settings_of("POSTGRESQL", "postgresql"),
        "other": settings_of("MARIADB", "mysql"),
    },
    MIDDLEWARE=["django.middleware.csrf.CsrfViewMiddleware"],
    ROOT_URLCONF=__name__,
    SECRET_KEY="test",
    ALLOWED_HOSTS=["*"],
)
django.setup()
urlpatterns = []


class Entry(models.Model):
    id = models.AutoField(primary_key=True)
    gid = models.CharField(max_length=100)
    amount = models.DecimalField(max_digits=50, decimal_places=24)

    class Meta:
        app_label = "bank"
        db_table = "entry"


def route(**views):
    urlpatterns[:] = [path(name, view) for name, view in views.items()]
    clear_url_caches()


class Site:
    def __init__(self, database, gid):
        name, self.observer, _ = database
        self.gid = gid
        self.alias = "default" if name == "POSTGRESQL" else "other"
        self.barrier = Barrier(self.alias)
        self.handlers = Handlers(verifier=UNVERIFIED, barrier=self.barrier)

    def book(self, amount: Decimal | None = 1) -> None:
        Entry.objects.using(self.alias).create(gid=self.gid, amount=amount)

    def execute(self, statement):
        with connections[self.alias].cursor() as cursor:
            cursor.execute(statement)

    def amounts(self):
        return amounts(self.observer, self.gid)

    def send(self, view, op="action", body="1"):
        route(step=view)
        browser = Browser(enforce_csrf_checks=True)
        return browser.post(f"/step?{urlencode(ids(self.gid, op))}", body, "application/json")

    def call(self, function, op="action", body="1"):
        return self.send(self.handlers.handler(function), op, body)


@pytest.fixture
def site(database, gid):
    return Site(database, gid)


def test_repeats_and_late_calls_take_no_effect(site):
    long = "12345678901234567.123456789012345678901"
    for op in ["action", "action", "compensate", "compensate"]:
        assert site.call(site.book, op, long).status_code == 200
    assert site.call(site.book, "action", long).status_code == 409
    assert site.amounts() == [Decimal(long)] * 2


def test_statements_use_the_index(site):
    with without_scans(site.observer):
        for op in ["action", "action", "compensate", "compensate", "cancel"]:
            assert site.call(site.book, op).status_code == 200


def request_log(following):
    def middleware(request):
        response = following(request)
        HOOKS.append((request.body, response.status_code))
        return response

    return middleware


HOOKS = []


def test_a_function_does_the_same_as_a_view_and_as_a_handler(site):
    def note(hook):
        HOOKS.append((hook, site.amounts()))

    def debit(amount: int) -> dict[str, int]:
        transaction.on_commit(lambda: note("on_commit"), site.alias)
        site.book(amount)
        return {"paid": amount}

    def saved(**_):
        note("post_save")

    def observe(view):
        site.gid += "+"
        HOOKS.clear()
        with modify_settings(MIDDLEWARE={"append": f"{__name__}.request_log"}):
            response = site.send(view, body="3")
        return response.json(), site.amounts(), HOOKS.copy()

    models.signals.post_save.connect(saved)
    expected = observe(csrf_exempt(lambda request: JsonResponse(debit(int(request.body)))))
    assert expected == ({"paid": 3}, [3], [("post_save", []), ("on_commit", [3]), (b"3", 200)])
    assert observe(site.handlers.handler(debit)) == expected


def test_a_body_may_exceed_djangos_limit(site):
    with override_settings(DATA_UPLOAD_MAX_MEMORY_SIZE=2):
        assert site.call(site.book, body="12345").status_code == 200
    assert site.amounts() == [12345]


def test_the_kit_calls_through_the_application(site):
    def book(call: Call) -> None:
        site.book(call.path_params["amount"])

    route(**{"<int:amount>": site.handlers.handler(book)})
    reset = Entry.objects.using(site.alias).filter(gid=site.gid).delete
    app = get_wsgi_application()
    check_handler("/7", None, app=app, reset=reset, state=site.amounts, expected=[7])


def test_a_refusal_is_stored(site):
    def refuse():
        site.book()
        raise RefusalError("no funds")

    assert [site.call(one).status_code for one in (refuse, site.book)] == [409, 409]
    assert site.call(site.book, "compensate").status_code == 200
    assert site.amounts() == []


def test_inner_blocks_and_commit_hooks_work(site):
    seen = []

    def work():
        site.book(1)
        with suppress(IntegrityError), transaction.atomic(site.alias):
            site.book(None)
        transaction.on_commit(lambda: seen.append(site.amounts()), site.alias)

    assert site.call(work).status_code == 200
    assert seen == [[1]]


def swallow_error(site):
    with suppress(IntegrityError):
        site.book(None)


def not_found(_):
    raise Http404


@pytest.mark.parametrize(
    ("mistake", "message"),
    [
        (lambda site: transaction.commit(site.alias), "TransactionManagementError"),
        (lambda site: transaction.rollback(site.alias), "TransactionManagementError"),
        (lambda site: transaction.set_autocommit(True, site.alias), "TransactionManagementError"),
        (lambda site: transaction.set_rollback(True, site.alias), "was rolled back"),
        (lambda site: site.execute("COMMIT"), "would end"),
        (swallow_error, "was rolled back"),
        (not_found, "Http404"),
    ],
)
def test_a_mistake_is_rolled_back_and_retried(site, mistake, message):
    def work():
        site.book()
        mistake(site)

    response = site.call(work)
    assert (response.status_code, site.amounts()) == (500, [])
    assert message in response.json()["message"]
    assert (site.call(site.book).status_code, site.amounts()) == (200, [1])


def test_a_thread_may_use_any_gid_after_a_success_without_a_barrier(site):
    has_ended, jobs = threading.Event(), []
    answer = httpx.MockTransport(lambda _: httpx.Response(200, json={"dtm_result": "SUCCESS"}))
    client = Client("http://127.0.0.1:1", http=httpx.Client(transport=answer))

    def send():
        has_ended.wait(30)
        client.send_message("receipt-991", [Step("http://127.0.0.1:1", {})])

    with ThreadPoolExecutor() as pool:
        view = site.handlers.handler_without_barrier(lambda: jobs.append(pool.submit(send)))
        response = site.send(view)
        has_ended.set()
    assert (response.status_code, jobs[0].exception()) == (200, None)


def test_a_try_without_a_barrier_is_confirmed_once(site):
    assert site.call(site.book, "confirm").status_code == 500
    view = site.handlers.handler(site.book, try_has_barrier=False)
    assert [site.send(view, "confirm").status_code for _ in range(2)] == [200, 200]
    assert site.amounts() == [1]


def test_the_transaction_of_a_test_case_is_accepted(site):
    class Case(TestCase):
        databases = frozenset({site.alias})

    Case.setUpClass()
    try:
        assert site.call(site.book).status_code == 200
    finally:
        Case.tearDownClass()
        Case.doClassCleanups()
    assert site.amounts() == []


def test_a_surrounding_transaction_is_rejected(site):
    with transaction.atomic(site.alias):
        response = site.call(site.book)
    assert (response.status_code, site.amounts()) == (500, [])
    assert "one is active" in response.json()["message"]


@pytest.fixture
def origin():
    with make_server("127.0.0.1", 0, get_wsgi_application()) as server:
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()


def test_a_signed_saga_is_compensated(site, origin, assent_node):
    handlers = Handlers(verifier=assent_node.verifier(origin), barrier=site.barrier)

    def refuse():
        raise RefusalError("no funds")

    route(book=handlers.handler(site.book), refuse=handlers.handler(refuse))
    steps = [
        Step(f"{origin}/{name}", Decimal("0.10"), compensate=f"{origin}/book")
        for name in ("book", "refuse")
    ]
    site.gid += " é/?&"
    with Client(assent_node.url) as client, pytest.raises(RolledBackError, match="no funds"):
        client.run_saga(site.gid, steps)
    assert site.amounts() == [Decimal("0.1")] * 2
    assert site.send(handlers.handler(site.book)).status_code == 401


def test_a_message_follows_the_outermost_transaction(site, origin, assent_node):
    route(deliver=site.handlers.handler(site.book))
    with Client(assent_node.url) as client:

        def save(_):
            site.book(1)
            return [Step(f"{origin}/deliver", 2)]

        def place():
            client.send_on_commit(site.gid, save, barrier=site.barrier, check_back=origin)

        with suppress(RuntimeError), transaction.atomic(site.alias):
            place()
            raise RuntimeError("over the limit")
        with transaction.atomic(site.alias), transaction.atomic(site.alias):
            place()
            assert site.amounts() == []
        # A repeat commits nothing around the call, even if the block goes on.
        with transaction.atomic(site.alias):
            site.book(7)
            with pytest.raises(AlreadyCommittedError):
                place()
        until(lambda: len(site.amounts()) == 2)
    assert site.amounts() == [1, 2]
    assert site.send(site.handlers.check_back(), "msg").status_code == 409


def test_a_message_on_commit_can_be_retried(site, assent_node):
    def save(_):
        site.book(1)
        return [Step("http://127.0.0.1:1", 2)]

    def crash(_):
        site.book(9)
        raise RuntimeError("deadlock")

    options = {"barrier": site.barrier, "check_back": "http://127.0.0.1:1"}
    with Client(assent_node.url) as client:
        with transaction.atomic(site.alias), pytest.raises(RuntimeError):
            client.send_on_commit(site.gid, crash, **options)
        with pytest.raises(RuntimeError):
            client.send_on_commit(site.gid, crash, **options)
        sent = [client.send_on_commit(site.gid, work, **options) for work in (save, crash)]
    assert (sent, site.amounts()) == ([True, False], [1])


def test_an_id_that_a_block_uses_twice_sends_nothing(site, origin, assent_node):
    route(deliver=site.handlers.handler(site.book))

    def save(_):
        site.book()
        return [Step(f"{origin}/deliver", 2)]

    routes, options = [], {"barrier": site.barrier, "check_back": origin}
    hooks = {"request": [lambda request: routes.append(request.url.path.rpartition("/")[2])]}
    with httpx.Client(event_hooks=hooks) as http, Client(assent_node.url, http=http) as client:
        with transaction.atomic(site.alias):
            assert client.send_on_commit(site.gid, save, **options)
            with pytest.raises(AssentError) as caught:
                client.send_on_commit(site.gid, save, **options)
        assert (routes, caught.type, site.amounts()) == (["prepare"], UsageError, [])


@pytest.mark.parametrize("commits", [True, False])
def test_a_start_in_an_atomic_block_has_a_handle_after_it(site, origin, assent_node, commits):
    route(deliver=site.handlers.handler(site.book))
    steps = [Step(f"{origin}/deliver", 2, compensate=f"{origin}/deliver")]
    options = {"barrier": site.barrier, "check_back": origin}
    with Client(assent_node.url) as client:
        with transaction.atomic(site.alias):
            saga = client.start_saga_on_commit(site.gid, lambda _: steps, **options)
            with pytest.raises(UsageError, match="cannot wait"):
                saga.result()
            transaction.set_rollback(not commits, site.alias)
        if commits:
            saga.result()
        else:
            with pytest.raises(RejectedError, match="was not started"):
                saga.result()
    assert site.amounts() == [2] * commits


def test_async_steps_share_no_connection(site, assent_node):
    has_begun, may_end = threading.Event(), threading.Event()

    @step(read_only=True)
    async def read(waits: bool) -> int:
        count = 0
        async for _ in Entry.objects.using(site.alias).filter(gid=site.gid).aiterator(1):
            count += 1
            if waits:
                has_begun.set()
                await asyncio.to_thread(may_end.wait, 60)
        return count

    @workflow("reads")
    async def reads(flow: Flow, waits: bool) -> int:
        return await flow.run(read, waits)

    for _ in range(3):
        site.book()
    errors = []
    worker = worker_of(reads, url=assent_node.url, queue=site.gid)
    worker._observer.on_step_error = lambda _, error: errors.append(error)
    with worker, Client(assent_node.url) as client:
        slow = client.start_workflow(reads, site.gid, True, queue=site.gid)
        assert has_begun.wait(60)
        assert client.start_workflow(reads, f"{site.gid}-b", False, queue=site.gid).result() == 3
        may_end.set()
        assert (slow.result(), errors) == (3, [])


def test_a_start_follows_its_handler_and_its_savepoint(site, origin, assent_node):
    handles = []

    def save(_):
        site.book(1)
        return [Step(f"{origin}/deliver", 2, compensate=f"{origin}/deliver")]

    def place() -> None:
        options = {"barrier": site.barrier, "check_back": origin}
        with suppress(RuntimeError), transaction.atomic(site.alias):
            handles.append(client.start_saga_on_commit(gid, save, **options))
            raise RuntimeError("undone")
        handles.append(client.start_saga_on_commit(gid, save, **options))
        assert client.query(gid) is None

    gid = f"{site.gid}-saga"
    route(place=site.handlers.handler(place), deliver=site.handlers.handler(site.book))
    with Client(assent_node.url) as client:
        assert Browser().get("/place", ids(site.gid)).status_code == 200
        with pytest.raises(RejectedError, match="was not started"):
            handles[0].result()
        handles[1].result()
    assert site.amounts() == [1, 2]


def test_a_check_back_does_not_wait_for_an_open_transaction(site):
    row = f"'{site.gid}', '00', 'msg', '01', 'msg'"
    with site.observer.begin() as open_one:
        open_one.exec_driver_sql(
            "INSERT INTO dtm_barrier.barrier (gid, branch_id, op, barrier_id, reason)"
            f" VALUES ({row})"
        )
        assert site.send(site.handlers.check_back(), "msg").status_code == 425
    assert site.send(site.handlers.check_back(), "msg").status_code == 200


def test_a_handler_may_use_another_database_and_its_path(site):
    def work(call: Call) -> None:
        with connections["other" if site.alias == "default" else "default"].cursor() as cursor:
            cursor.execute("SELECT 1")
        site.book(call.path_params["amount"])

    view = site.handlers.handler(work)
    route(**{"<int:amount>": view})
    assert Browser().get("/7", ids(site.gid)).status_code == 200
    assert (site.amounts(), view.__wrapped__) == ([7], work)
