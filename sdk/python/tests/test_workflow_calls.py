"""The presets, in the scenes that every SDK plays, and a worker's credentials."""

import json
from pathlib import Path
from urllib.parse import parse_qsl

import httpx
import pytest
from stage import run, running, service

from assent import (
    Client,
    Idempotency,
    Match,
    OutcomeRule,
    RefusalError,
    RolledBackError,
    UsageError,
)
from assent.providers import Adyen, PayPal, Square, Stripe
from assent.testing import WorkflowTester
from assent.workflows import Flow, Worker, workflow

SCENES = json.loads((Path(__file__).parents[2] / "go/providers/testdata/scenes.json").read_text())
PRESETS = {"stripe": Stripe, "adyen": Adyen, "paypal": PayPal, "square": Square}
METHODS = {"paymentIntent": "payment_intent", "captureOrder": "capture_order"}
SECRET = "sk_test_0123456789"


def call_of(preset, given, first):
    resource = (
        [first.model_dump(by_alias=True)[given["idOfFirst"][1:]]] if "idOfFirst" in given else []
    )
    resource += [given["id"]] if "id" in given else []
    names = {
        "pivot": "pivot",
        "acceptPending": "accept_pending",
        "compensatePayload": "compensate_payload",
    }
    options = {name: given[field] for field, name in names.items() if field in given}
    listed = given.get("refusedBy", ())
    options["refused_by"] = [one if isinstance(one, int) else Match(**one) for one in listed]
    method = getattr(preset, METHODS.get(given["operation"], given["operation"]))
    return method(*resource, given.get("payload"), **options)


@pytest.mark.parametrize("scene", SCENES, ids=lambda scene: f"{scene['provider']}: {scene['what']}")
def test_a_scene(module_node, scene):
    got, due = [], scene["calls"]

    def respond(request):
        key = request.headers["Idempotency-Key"] or request.headers["PayPal-Request-Id"]
        assert request.command == "GET" or len(key) == 36
        is_form = scene["provider"] == "stripe" or request.command == "GET"
        body = (
            dict(parse_qsl(request.body))
            if is_form
            else json.loads(request.body.replace(key, "KEY"))
        )
        got.append({"path": request.path, "body": body})
        response = due[min(len(got), len(due)) - 1]
        return response["status"], response["response"]

    @workflow("scene")
    async def play(flow: Flow, url: str) -> None:
        results = [None]
        for given in scene["steps"]:
            call = call_of(PRESETS[scene["provider"]](url), given, results[-1])
            results.append(await flow.call(given["operation"], call))
        if scene.get("isRolledBack"):
            raise RefusalError("sold out")

    with service(respond) as url, running(module_node, play) as tester:
        handle = tester.start(play, url)
        while not (state := handle.status().state).is_final and len(got) <= len(due):
            tester.skip_time(30)
        end = state.value if state.is_final else "open"
        module_node._http.post(f"{module_node.url}/api/dtmsvr/forceStop", json={"gid": handle.gid})
    assert end == scene["end"]
    assert end == "open" or len(got) == len(due)
    for at, one in enumerate(got):
        expected = due[min(at, len(due) - 1)]
        assert one == {"path": expected["path"], "body": expected.get("body", one["body"])}


STRIPE = Stripe("http://127.0.0.1:1")
KEYED = {"idempotency": Idempotency(), "compensate": "http://127.0.0.1:1/refund"}
PAID = OutcomeRule(path="/state", success_values=["paid"])
MISTAKES = {
    "needs currency": lambda flow: flow.call("pay", STRIPE.payment_intent({"amount": 1})),
    "cannot change capture_method": lambda flow: flow.call(
        "pay", STRIPE.payment_intent({"amount": 1, "currency": "eur", "capture_method": "manual"})
    ),
    "a mapping or a model": lambda flow: flow.call("pay", STRIPE.refund("pi_1")),
    "the id must be": lambda flow: flow.call("pay", STRIPE.capture("..")),
    "sets payment_intent": lambda flow: flow.call(
        "pay", STRIPE.capture("pi_1", compensate_payload={"payment_intent": "pi_2"})
    ),
    "call outcome=": lambda flow: flow.call("pay", STRIPE.url, {}, **KEYED),
    "call compensate_outcome=": lambda flow: flow.call(
        "pay", STRIPE.url, {}, outcome=PAID, **KEYED
    ),
    "without idempotency, a call": lambda flow: flow.call(
        "pay", STRIPE.url, {}, pivot=True, outcome=PAID
    ),
    "as it is": lambda flow: flow.call("pay", STRIPE.url, {"key": "{idempotency_key}"}, pivot=True),
}


@pytest.mark.parametrize("message", MISTAKES)
def test_a_mistake_stops_the_workflow_before_anything_is_sent(module_node, message):
    @workflow("mistaken")
    async def mistaken(flow: Flow, _: None) -> None:
        try:
            await MISTAKES[message](flow)
        except Exception:
            return

    with pytest.raises(UsageError, match=message):
        run(module_node, mistaken)


@workflow("visits")
async def visits(flow: Flow, urls: list[str]) -> None:
    for at, url in enumerate(urls):
        await flow.call("visit", url, {}, read_only=True, item=at)


@pytest.mark.parametrize("credential", [{"Authorization": SECRET}, httpx.BasicAuth(SECRET, "")])
def test_credentials_go_only_to_their_prefix(module_node, credential):
    got = {}

    def respond(request):
        path = request.path.partition("?")[0]
        got[path] = "Authorization" in request.headers
        return (307, {}, {"Location": "/moved"}) if path == "/api/leaves" else (200, {})

    paths = {"/api/pay": True, "/apix": False, "/api/%2e%2e/up": False, "/api/leaves": True}
    with service(respond) as url:
        run(
            module_node,
            visits,
            [url + path for path in paths],
            credentials={f"{url}/api": credential},
            without_receipts=[url],
        )
    assert got == paths | {"/moved": False}


def test_an_echoed_credential_is_not_stored(module_node):
    secret = {"Authorization": f"Bearer {SECRET}"}
    with (
        service(lambda request: (409, request.headers["Authorization"])) as url,
        pytest.raises(RolledBackError, match="redacted") as raised,
    ):
        run(
            module_node,
            visits,
            [url],
            credentials={url: secret},
            without_receipts=[url],
        )
    assert SECRET not in str(raised.value)


def test_the_tester_names_the_fix_for_a_missing_receipt(module_node):
    @workflow("books")
    async def books(flow: Flow, url: str) -> None:
        await flow.call("book", url, {}, compensate=url)

    with service(lambda _: (200, {})) as url:
        with pytest.raises(AssertionError, match="without_receipts"):
            run(None, books, url)
        assert run(module_node, books, url, without_receipts=[url]) is None


def test_a_call_has_neither_the_clients_auth_nor_in_a_test_credentials_for_https(module_node):
    got = []

    def respond(request):
        got.append(request.headers.get("Authorization"))
        return httpx.Response(200, json={}, headers={"Assent-Barrier": "none"})

    http = httpx.Client(transport=httpx.MockTransport(respond), auth=("own", "secret"))
    client = Client(module_node.url, http=http)
    credentials = {"https://bank.invalid": {"Authorization": SECRET}}
    worker = Worker(client, queue="live", workflows=[visits], credentials=credentials)
    with WorkflowTester(worker, module_node) as tester:
        tester.result(tester.start(visits, ["https://bank.invalid/pay"]))
    assert got == [None]
