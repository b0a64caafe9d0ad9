"""What the conformance suite does not reach: Python's own idioms, against a node."""

import asyncio
import json
import pickle
import threading
from dataclasses import dataclass
from datetime import datetime, timedelta
from decimal import Decimal
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import httpx
import pytest
from bank import Entry, amounts
from pydantic import BaseModel
from sqlalchemy import create_engine, event
from sqlalchemy.orm import Session
from stage import until, worker_of

import assent
from assent import (
    AsyncClient,
    Client,
    Idempotency,
    Match,
    OutcomeRule,
    RejectedError,
    State,
    Step,
    UsageError,
    Workflow,
)
from assent.sqlalchemy import Barrier
from assent.workflows import Flow, workflow


class Service(ThreadingHTTPServer):
    """Refuses at /refuse, and succeeds elsewhere. Only /bare sends no receipt."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Responder)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.calls = []
        self.branch = {"confirm": f"{self.url}/confirm", "cancel": f"{self.url}/cancel"}

    @property
    def paths(self):
        return [path for path, _, _ in self.calls]


class Responder(BaseHTTPRequestHandler):
    def do_POST(self):
        path = self.path.partition("?")[0]
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.server.calls.append((path, self.headers, body))
        self.send_response(409 if path == "/refuse" else 200)
        if path != "/bare":
            self.send_header("Assent-Barrier", "none")
        self.end_headers()
        self.wfile.write(b'{"id":7,"state":"paid"}')


@pytest.fixture
def service():
    with Service() as server:
        threading.Thread(target=server.serve_forever, args=[0.02], daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def client(assent_node):
    with Client(assent_node.url) as one:
        yield one


def recording(requests, response):
    def respond(request):
        requests.append(json.loads(request.content))
        return httpx.Response(200, json=response)

    return Client("http://127.0.0.1:1", http=httpx.Client(transport=httpx.MockTransport(respond)))


@dataclass
class Hold:
    id: int


class Money(BaseModel):
    amount: Decimal
    rate: float = 1.0


def test_every_option_of_a_step_is_accepted(client, service, gid):
    declined = Match(422, "/code", ["declined"])
    key = Idempotency(
        refused_by=[402, declined],
        already_undone=[declined],
        header="Request-Id",
        lifetime=timedelta(hours=1),
        method="POST",
        compensate_method="POST",
        compensate_payload={"key": "{idempotency_key}"},
        lookup_url=f"{service.url}/find?key={{idempotency_key}}",
        lookup_result="/data/0",
    )
    rule = OutcomeRule(
        success=["2xx"], path="/state", success_values=["paid"], refusal_values=["no"]
    )
    steps = [
        Step(f"{service.url}/read", {}, read_only=True, outcome=rule, headers={"X-Own": "1"}),
        Step(
            f"{service.url}/charge",
            Money(amount=Decimal("0.10")),
            compensate=f"{service.url}/refund",
            idempotency=key,
            outcome=rule,
            compensate_outcome=OutcomeRule(success=["2xx"]),
        ),
        Step(f"{service.url}/refuse", {}, pivot=True, uses_barrier=True, name="ship"),
    ]
    with pytest.raises(assent.RolledBackError) as caught:
        client.run_saga(gid, steps, concurrency_key=f"{gid}é", gid_retention=timedelta(days=30))
    assert caught.value.failure.step == "ship"
    assert service.paths == ["/read", "/charge", "/refuse", "/refund"]
    (_, read, _), (_, _, charge), _, (_, refund, refund_body) = service.calls
    assert (read["X-Own"], charge) == ("1", '{"amount":"0.10","rate":1}')
    assert json.loads(refund_body) == {"key": refund["Request-Id"]}


def test_a_step_that_stands_is_no_rollback(client, service, gid):
    steps = [
        Step(service.url + path, {}, compensate=assent.NO_COMPENSATION)
        for path in ("/mail", "/refuse")
    ]
    with pytest.raises(assent.EffectsRemainError) as caught:
        client.run_saga(gid, steps)
    copy = pickle.loads(pickle.dumps(caught.value))
    assert copy.failure.effects == (assent.Effect(gid, "01", "done"),)
    assert str(copy) == str(caught.value)


URL = "http://127.0.0.1:1"
STEP = Step(URL, {}, compensate=URL)
ORDER = assent.Workflow("order", input=Hold)


@pytest.mark.parametrize(
    "mistake",
    [
        lambda client: client.submit_saga("g", [Step(URL, {})]),
        lambda client: client.submit_saga("g", [Step(URL, {}, compensate="")]),
        lambda client: client.submit_saga("g", [Step(URL, {}, compensate=URL, after=["other"])]),
        lambda client: client.submit_saga("g", [Step(URL, float("nan"), compensate=URL)]),
        lambda client: client.submit_saga(
            "g", [Step(URL, Money(amount=1, rate="inf"), compensate=URL)]
        ),
        lambda client: client.submit_saga("a;b", [STEP]),
        lambda client: client.submit_saga("g", [STEP], concurrency_key=None),
        lambda client: client.submit_saga("g", [STEP], concurrencyKey="k"),
        lambda client: client.submit_saga("g", [STEP], on_conflict="refuse"),
        lambda client: client.tcc("g", concurrency_key="k").__enter__(),
        lambda client: client.send_message("g", [STEP]),
        lambda client: client.send_message(
            "g", [Step(URL, {})], deliver_at=datetime.fromisoformat("2030-01-01")
        ),
        lambda client: client.start_workflow(ORDER, "g", {"other": 1}, callback=URL),
        lambda client: client.start_workflow(ORDER, "g", Hold(7)),
        lambda client: client.start_workflow(ORDER, "g", Hold(7), queue="shop", callback=URL),
        lambda client: client.start_workflow(ORDER, "g", Hold(7), queue="shop?barrier=db"),
        lambda client: client.start_workflow(ORDER, "g", Hold(7), queue="8080"),
        lambda client: client.workflow(ORDER, "g").signal(assent.Signal("go"), 2**53 + 1),
    ],
)
def test_a_mistake_sends_nothing(mistake):
    requests = []
    with pytest.raises((TypeError, ValueError)):
        mistake(recording(requests, {"dtm_result": "SUCCESS", "status": "prepared"}))
    assert requests == []


def test_a_blocking_tcc_returns_typed_responses(client, service, gid):
    with client.tcc(gid, wait_for_branches=True) as tcc:
        assert tcc.call(f"{service.url}/try?own=%2F", {}, **service.branch, returns=Hold) == Hold(7)
    assert service.paths == ["/try", "/confirm"]
    with pytest.raises(UsageError, match="has ended"):
        tcc.call(f"{service.url}/try", {}, **service.branch)


@pytest.mark.anyio
@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
@pytest.mark.parametrize("how", ["try", "cancellation"])
async def test_an_unfinished_tcc_is_cancelled(assent_node, service, gid, how):
    async def reserve(tcc):
        await tcc.call(f"{service.url}/try", {}, **service.branch)

    async def book(client):
        async with client.tcc(gid, wait_for_branches=True) as tcc:
            await reserve(tcc)
            if how == "try":
                _kept = tcc.call(f"{service.url}/try", {}, **service.branch)
            else:
                asyncio.current_task().cancel()
                await asyncio.Event().wait()

    async with AsyncClient(assent_node.url) as client:
        with pytest.raises(asyncio.CancelledError if how == "cancellation" else UsageError):
            await asyncio.create_task(book(client))
        assert (await client.query(gid)).state in (State.ROLLING_BACK, State.FAILED)
    assert "/confirm" not in service.paths


class Shop:
    def __init__(self, client, service, engine, gid):
        self.client, self.service, self.engine, self.gid = client, service, engine, gid

    def place(self, then=lambda session: None, **options):
        def save(session):
            session.add(Entry(gid=self.gid, amount=1))
            session.commit()
            then(session)
            return [Step(f"{self.service.url}/deliver", {})]

        options = {"barrier": Barrier(self.engine), "check_back": URL, **options}
        return self.client.send_on_commit(self.gid, save, **options)

    def effects(self):
        """Waits for the delivery."""
        return amounts(self.engine, self.gid), until(lambda: self.service.paths)


@pytest.fixture
def shop(client, service, database, gid):
    return Shop(client, service, database[1], gid)


def test_a_message_is_rolled_back_with_its_work_and_is_sent_once(shop):
    with pytest.raises(UsageError, match="was rolled back"):
        shop.place(lambda session: (session.add(Entry()), session.rollback()))
    assert (shop.place(), shop.place()) == (True, False)
    assert shop.effects() == ([1], ["/deliver"])


def test_a_commit_whose_response_is_lost_sends_the_message(shop):
    def commit_and_fail(connection):
        connection.connection.commit()
        raise ConnectionResetError

    assert shop.place(lambda session: event.listen(session.connection(), "commit", commit_and_fail))
    assert shop.effects() == ([1], ["/deliver"])


def test_a_message_continues_the_requests_session_on_its_one_connection(shop):
    engine = create_engine(shop.engine.url, pool_size=1, max_overflow=0, pool_timeout=1)

    def request(then=lambda session: None):
        with Session(engine) as own:
            own.add(Entry(gid=shop.gid, amount=2))
            own.flush()
            try:
                return shop.place(then, barrier=Barrier(engine), session=own)
            finally:
                own.commit()

    with pytest.raises(ZeroDivisionError):
        request(lambda _: 1 / 0)
    assert (request(), request()) == (True, False)
    assert shop.effects() == ([2, 1], ["/deliver"])
    engine.dispose()


def test_a_workflow_is_due_in_its_queue(client, assent_node, gid):
    client.start_workflow(ORDER, gid, Hold(7), queue="shop")
    poll = {"queue": "shop", "worker": "w", "seq": 1, "workflows": [ORDER.name], "room": 1}
    response = httpx.post(f"{assent_node.url}/api/dtmsvr/pollQueue", json=poll)
    assert [item["gid"] for item in response.json()["work"]] == [gid]
    client.workflow(ORDER, gid).cancel()


def test_skipped_time_ends_a_workflow(client, assent_node, gid):
    @workflow("waits")
    async def waits(flow: Flow, _: None) -> None:
        await flow.wait_for(assent.Signal("never"))

    # The rollback of a workflow that has not begun waits for a worker.
    with worker_of(waits, url=assent_node.url) as worker:
        handle = client.start_workflow(waits, gid, None, queue=worker.queue, timeout=3_600)
        with pytest.raises(assent.OutcomeUnknownError, match="has not ended"):
            handle.result(wait=0.05)
        assent_node.skip_time(3_601)
        with pytest.raises(assent.RolledBackError) as caught:
            list(handle.watch_progress())
    assert caught.value.failure.kind == "timeout"


def book(client, service, gid, path="/try"):
    with client.tcc(gid, wait_for_branches=True) as tcc:
        tcc.call(service.url + path, {}, **service.branch)


def test_a_repeated_tcc_tells_that_it_has_succeeded(client, service, gid):
    book(client, service, gid)
    with pytest.raises(assent.DuplicateTccError) as caught:
        book(client, service, gid)
    assert not isinstance(caught.value, assent.RejectedError | assent.RolledBackError)
    assert service.paths == ["/try", "/confirm"]


def test_a_repeated_tcc_tells_that_it_was_rolled_back(client, service, gid):
    with pytest.raises(assent.RefusalError):
        book(client, service, gid, "/refuse")
    with pytest.raises(assent.RolledBackError):
        book(client, service, gid)
    assert "/try" not in service.paths


def meanwhile(node, gid, route):
    body = {"gid": gid, "trans_type": "tcc"}
    httpx.post(f"{node.url}/api/dtmsvr/{route}", json=body).raise_for_status()


@pytest.mark.parametrize("before", ["prepare", "registration", "submit"])
def test_an_aborted_tcc_has_one_error(client, service, assent_node, gid, before):
    def run(at):
        with client.tcc(gid) as tcc:
            tcc.call(f"{service.url}/try", {}, **service.branch)
            meanwhile(assent_node, gid, "abort")
            if at == "registration":
                tcc.call(f"{service.url}/try", {}, **service.branch)

    if before == "prepare":
        with pytest.raises(assent.AssentError):
            run("submit")
    with pytest.raises(assent.RolledBackError) as caught:
        run(before)
    copy = pickle.loads(pickle.dumps(caught.value))
    assert isinstance(copy, assent.RejectedError)
    assert (copy.reason, copy.failure.gid) == (assent.Reason.WRONG_STATE, gid)


def test_a_try_after_another_calls_submit_is_no_rejection(client, service, assent_node, gid):
    errors = []

    def run():
        with client.tcc(gid) as tcc:
            meanwhile(assent_node, gid, "submit")
            try:
                tcc.call(f"{service.url}/try", {}, **service.branch)
            except assent.AssentError as error:
                errors.append(type(error))

    with pytest.raises(assent.OutcomeUnknownError):
        run()
    assert errors == [assent.OutcomeUnknownError]


def test_a_repeated_tcc_that_waits_is_no_success_before_its_confirms(client, service, gid):
    with client.tcc(gid) as tcc:
        tcc.call(f"{service.url}/try", {}, confirm=f"{service.url}/refuse", cancel=service.url)
    with pytest.raises(assent.OutcomeUnknownError):
        book(client, service, gid)


def test_a_taken_gid_is_no_rejection(client, service, gid):
    def pay(amount):
        client.run_saga(gid, [Step(f"{service.url}/pay", Decimal(amount), compensate=URL)])

    pay("10.10")
    with pytest.raises(assent.GidTakenError) as caught:
        pay("10.1")
    assert not isinstance(caught.value, assent.RejectedError | assent.RolledBackError)
    assert pickle.loads(pickle.dumps(caught.value)).state is State.SUCCEEDED


@pytest.mark.parametrize("branch_id", ["02", "0101"])
def test_a_tcc_confirms_no_branch_of_an_earlier_run(client, service, assent_node, gid, branch_id):
    ids = {"gid": gid, "trans_type": "tcc"}
    branch = {"branch_id": branch_id, "data": "{}", **service.branch}
    for route, body in [("prepare", ids), ("registerBranch", ids | branch)]:
        httpx.post(f"{assent_node.url}/api/dtmsvr/{route}", json=body).raise_for_status()
    with pytest.raises(assent.RolledBackError, match="from another attempt"):
        book(client, service, gid)
    assert client.query(gid).state in (State.ROLLING_BACK, State.FAILED)
    assert "/confirm" not in service.paths


@pytest.mark.parametrize("adopt", [Session.add, Session.merge])
def test_a_detached_object_may_join_the_barriers_session(shop, adopt):
    with Session(shop.engine, expire_on_commit=False) as other, other.begin():
        other.add(entry := Entry(gid=shop.gid, amount=100))
    shop.place(lambda session: (setattr(entry, "amount", 70), adopt(session, entry)))
    assert shop.effects() == ([70, 1], ["/deliver"])


def test_a_client_opens_again_for_each_lifespan(assent_node, gid):
    blocking, asynchronous = Client(assent_node.url), AsyncClient(assent_node.url)

    async def lifespan():
        async with asynchronous:
            return await asynchronous.query(gid)

    for _ in range(2):
        with blocking:
            assert (blocking.query(gid), asyncio.run(lifespan())) == (None, None)


def test_an_unknown_gid_is_explained(module_node, gid):
    with Client(module_node.url) as client:
        handle = client.workflow(Workflow("absent"), gid)
        for ask in (handle.status, handle.cancel, handle.result):
            with pytest.raises(RejectedError, match=f"has no transaction with the gid {gid}"):
                ask()
