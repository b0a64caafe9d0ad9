"""Payments that a provider decides later, and its webhooks."""

import hmac
import json
from base64 import b64encode
from datetime import timedelta

import httpx
import pytest
from stage import running, service

from assent import (
    AsyncClient,
    Client,
    Fallback,
    Follow,
    Idempotency,
    Match,
    OutcomeRule,
    OutcomeUnknownError,
    RefusalError,
    RejectedError,
    RolledBackError,
    SignatureError,
    State,
    Step,
)
from assent._verdict import Response, Rule, Verdict
from assent.providers import Adyen, PayPal, Square, Stripe
from assent.testing import WebhookSigner
from assent.workflows import Flow, Retry, step, workflow
from assent.workflows._calls import task_of_preset

NOWHERE = "http://127.0.0.1:1"
# The test vectors of Adyen/adyen-node-api-library and square/square-nodejs-sdk.
ADYEN_KEY = "DFB1EB5485895CFA84146406857104ABB4CBCABDC8AAF103A624C8F6A3EAAB00"
ITEM = {
    "pspReference": "pspReference",
    "originalReference": "originalReference",
    "merchantAccountCode": "merchantAccount",
    "merchantReference": "reference",
    "amount": {"value": 1000, "currency": "EUR"},
    "eventCode": "REPORT_AVAILABLE",
    "success": "true",
    "additionalData": {"hmacSignature": "ZNBPtI+oDyyRrLyD1XirkKnQgIAlFc07Vj27TeHsDRE="},
}
SQUARE = {
    "provider": Square(NOWHERE),
    "headers": {"x-square-hmacsha256-signature": "Cxt7+aTi4rKgcA0bC4g9EHdVtLSDWdqccmL5MvihU4U="},
    "body": '{"data":{"type":"webhooks","id":">id<"}}',
    "secret": "signature-key",
    "url": "https://webhook.site/webhooks",
}
PAID = '{"type":"payment_intent.succeeded","data":{"object":{"id":"pi_1","description":"Grüße"}}}'
BANK = {
    "name": "bank",
    "signature": {"header": "X-Signature", "signed": "{body}", "encoding": "hex"},
    "type": "/event",
    "events": [
        {"types": ["settled"], "id": "/id", "result": "success"},
        {"types": ["bounced"], "id": "/id", "result": "failure"},
    ],
}
LATE = OutcomeRule(
    path="/state", success_values=["done"], refusal_values=["bounced"], ongoing_values=["sent"]
)
REFUND = {"amount": {"value": 900, "currency": "EUR"}, "merchantAccount": "Shop"}


def items(*events):
    return {"notificationItems": [{"NotificationRequestItem": one} for one in events]}


def adyen(*events, secret=ADYEN_KEY):
    body = json.dumps(items(*events))
    return {"provider": Adyen(NOWHERE), "headers": {}, "body": body, "secret": secret}


def v1(secret):
    return "v1=" + hmac.digest(secret.encode(), f"17.{PAID}".encode(), "sha256").hex()


def stripe(signature, body=PAID, secret="new"):
    headers = {"Stripe-Signature": signature}
    return {"provider": Stripe(NOWHERE), "headers": headers, "body": body, "secret": secret}


class Recorder:
    """A client whose requests go no further."""

    def __init__(self, certificate=""):
        self.reports, self.fetched = [], []

        def respond(request):
            if request.method == "GET":
                self.fetched.append(str(request.url))
                return httpx.Response(200 if certificate else 404, text=certificate)
            self.reports.append(json.loads(request.content))
            return httpx.Response(200, json={"dtm_result": "SUCCESS"})

        self.transport = httpx.MockTransport(respond)
        self.forward = Client(NOWHERE, http=httpx.Client(transport=self.transport)).forward_webhook


def empty_key_signature():
    signed = b"pspReference:originalReference:merchantAccount:reference:1000:EUR:REFUND:true"
    return {"hmacSignature": b64encode(hmac.digest(b"", signed, "sha256")).decode()}


FORGED = {
    "another amount": adyen(ITEM | {"amount": {"value": 1, "currency": "EUR"}}),
    "an unsigned second item": adyen(ITEM, ITEM | {"additionalData": {}}),
    "no items": adyen(),
    "another URL": SQUARE | {"url": "https://webhook.site/other"},
    "no header": SQUARE | {"headers": {}},
    "a signature that is not ASCII": SQUARE | {"headers": {"x-square-hmacsha256-signature": "é"}},
    "another secret": stripe(f"t=17,{v1('other')}"),
    "another time": stripe(f"t=18,{v1('new')}"),
    "another body": stripe(f"t=17,{v1('new')}", PAID.replace("pi_1", "pi_2")),
    "another scheme": stripe(f"t=17,{v1('new').replace('v1', 'v0')}"),
    "a short signature": stripe(f"t=17,{v1('new')[:-2]}"),
    "an empty signature": stripe("t=17,v1="),
    "no JSON": stripe(f"t=17,{v1('new')}", b"\xff"),
    "deep JSON": stripe(f"t=17,{v1('new')}", "[" * 200_000),
}


@pytest.mark.parametrize("what", FORGED)
def test_a_forged_webhook_reports_nothing(what):
    recorder = Recorder()
    with pytest.raises(SignatureError):
        recorder.forward(**FORGED[what])
    assert recorder.reports == []


MISTAKES = {
    "signing secret": stripe(f"t=17,{v1('')}", secret=" "),
    "or a list of such": stripe(f"t=17,{v1('')}", secret=None),
    "must be hex": adyen(
        ITEM | {"eventCode": "REFUND", "additionalData": empty_key_signature()}, secret="zz"
    ),
    "parsed body": stripe(f"t=17,{v1('new')}", json.loads(PAID)),
    "url=": SQUARE | {"url": None},
    "a preset such as": SQUARE | {"provider": Square},
}


@pytest.mark.parametrize("message", MISTAKES)
def test_a_mistake_in_forwarding_reports_nothing(message):
    recorder = Recorder()
    with pytest.raises((TypeError, ValueError), match=message):
        recorder.forward(**MISTAKES[message])
    assert recorder.reports == []


@pytest.mark.anyio
async def test_only_the_result_of_a_genuine_webhook_reaches_the_cluster():
    recorder = Recorder()
    for ignored in (adyen(ITEM), SQUARE):
        recorder.forward(**ignored)
    recorder.forward(**stripe(f"t=17,{v1('other')},{v1('old')},v0=00", secret=["new", "old\n"]))
    async with httpx.AsyncClient(transport=recorder.transport) as http:
        client = AsyncClient(NOWHERE, http=http)
        await client.forward_webhook(**stripe(f"t=17,{v1('new')}", PAID.encode()))
    event = {"id": "pi_1", "result": "success", "type": "payment_intent.succeeded"}
    assert recorder.reports == [{"provider": "stripe", "events": [event]}] * 2


def test_many_events_are_reported_in_parts():
    recorder, provider = Recorder(), Adyen(NOWHERE)
    events = [ITEM | {"eventCode": "REFUND", "pspReference": f"R{at}"} for at in range(33)]
    webhook = WebhookSigner(provider, secret=ADYEN_KEY).sign(items(*events))
    recorder.forward(provider, *webhook, secret=ADYEN_KEY)
    assert [len(report["events"]) for report in recorder.reports] == [32, 1]


def test_a_response_that_is_not_the_clusters_loses_no_webhook():
    http = httpx.Client(transport=httpx.MockTransport(lambda _: httpx.Response(200, json={})))
    with pytest.raises(OutcomeUnknownError):
        Client(NOWHERE, http=http).forward_webhook(**stripe(f"t=17,{v1('new')}"))


def test_paypals_webhook_needs_its_certificate_and_its_id():
    paypal = PayPal(NOWHERE)
    signer = WebhookSigner(paypal, secret="WH-1")
    links = [{"href": f"{NOWHERE}/v2/payments/captures/C1"}]
    content = {"event_type": "PAYMENT.CAPTURE.REVERSED", "resource": {"links": links}}
    headers, body = signer.sign(content)
    recorder, url = Recorder(signer.certificate), headers["paypal-cert-url"]
    for other in (url.replace(":1/", ":12/"), f"{url}/../../own", f"{url}?own", f"{url}\n"):
        with pytest.raises(SignatureError, match="no certificate"):
            recorder.forward(paypal, headers | {"paypal-cert-url": other}, body, secret="WH-1")
    assert recorder.fetched == []
    stranger = WebhookSigner(paypal, secret="WH-1").sign(content)[0] | {"paypal-cert-url": url}
    for *webhook, secret in (
        (stranger, body, "WH-1"),
        (headers, body + b" ", "WH-1"),
        (headers, body, "WH-2"),
    ):
        with pytest.raises(SignatureError, match="does not match"):
            recorder.forward(paypal, *webhook, secret=secret)
    with pytest.raises(RejectedError, match="404"):
        Recorder().forward(paypal, headers, body, secret="WH-1")
    recorder.forward(paypal, headers, body, secret="WH-1")
    event = {"id": "C1", "result": "reversal", "type": "PAYMENT.CAPTURE.REVERSED"}
    assert (recorder.fetched, recorder.reports) == (
        [url],
        [{"provider": "paypal", "events": [event]}],
    )


@pytest.mark.parametrize("on_exhausted", ["roll_back", "raise"])
@pytest.mark.parametrize("success", ["true", "false"])
def test_a_pending_refund_is_no_success_and_is_sent_once(module_node, gid, success, on_exhausted):
    got = []

    def respond(request):
        got.append(request.path)
        return 201, {"pspReference": gid, "status": "received"}

    @workflow("refunds")
    async def refunds(flow: Flow, url: str) -> str:
        retry = Retry(max_attempts=1, on_exhausted=on_exhausted)
        return (
            await flow.call("refund", Adyen(url).refund("P1", REFUND), retry=retry)
        ).psp_reference

    with service(respond) as url, running(module_node, refunds) as tester:
        handle = tester.start(refunds, url)
        tester.skip_time(timedelta(hours=1))
        assert [(one.kind, one.name) for one in handle.status().pending] == [("provider", "refund")]
        # The key lasts for 7 days.
        tester.skip_time(timedelta(days=8))
        assert "overdue" in handle.status().error
        event = ITEM | {"eventCode": "REFUND", "pspReference": gid, "success": success}
        webhook = WebhookSigner(Adyen(url), secret=ADYEN_KEY).sign(items(event))
        tester.client.forward_webhook(Adyen(url), *webhook, secret=ADYEN_KEY)
        if success == "true":
            assert tester.result(handle) == gid
        else:
            with pytest.raises(RolledBackError):
                tester.result(handle)
    assert got == ["/v72/payments/P1/refunds"]


def late_bank(gid, got):
    """It accepts a payout, cannot cancel it, and accepts its recall."""

    def respond(request):
        got.append((request.path, request.body))
        return {
            "/payouts": (200, {"id": gid, "state": "sent", "fee": 5}),
            "/cancel": (400, {"code": "too_late"}),
            "/recalls": (200, {"id": "r1", "state": "sent"}),
            "/recalls/r1": (200, {"id": "r1", "state": "done"}),
        }.get(request.path, (409, {}))

    return service(respond)


def payout_options(url):
    recall = Fallback(
        when=[Match(400, "/code", ["too_late"])],
        url=f"{url}/recalls",
        inputs={"payout": "/id"},
        outcome=LATE,
        follow=Follow(id="/id", url=f"{url}/recalls/{{payment}}"),
        implied={"/fee": {"with_fee": True}},
    )
    key = Idempotency(
        follow=Follow(id="/id", webhooks="bank", overdue_after=timedelta(days=2)),
        compensate_implied={"/fee": {"fee_too": True}},
        compensate_fallback=recall,
    )
    undo = {"compensate": f"{url}/cancel", "compensate_outcome": LATE}
    return {"idempotency": key, "outcome": LATE, **undo}


@pytest.mark.parametrize("pattern", ["workflow", "saga"])
def test_a_provider_without_a_preset_is_followed_through_a_rollback(module_node, gid, pattern):
    got = []

    @workflow("pays")
    async def pays(flow: Flow, url: str) -> None:
        await flow.call("payout", f"{url}/payouts", {}, **payout_options(url))
        raise RefusalError("sold out")

    with late_bank(gid, got) as url, running(module_node, pays) as tester:
        if pattern == "workflow":
            tester.start(pays, url, gid=gid)
        else:
            refused = Step(f"{url}/ship", {}, read_only=True, require_receipt=False)
            payout = Step(f"{url}/payouts", {}, **payout_options(url))
            tester.client.submit_saga(gid, [payout, refused])
        tester.skip_time(600)
        assert [path for path, _ in got] == ["/payouts"]
        webhook = WebhookSigner(BANK, secret="s").sign({"event": "settled", "id": gid})
        tester.client.forward_webhook(BANK, *webhook, secret="s")
        tester.skip_time(600)
        assert tester.client.query(gid).state is State.FAILED
    assert [(path, json.loads(body or "{}")) for path, body in got[1:] if "ship" not in path] == [
        ("/cancel", {"fee_too": True}),
        ("/recalls", {"payout": gid, "with_fee": True}),
        ("/recalls/r1", {}),
    ]


@pytest.mark.parametrize(
    ("states", "verdict"),
    [
        (["done", "done"], Verdict.SUCCESS),
        (["bounced", "bounced"], Verdict.REFUSAL),
        (["bounced", "sent"], Verdict.ONGOING),
        (["done", "bounced"], Verdict.UNKNOWN),
        (["done", None], Verdict.UNKNOWN),
        ([], Verdict.UNKNOWN),
    ],
)
def test_the_values_of_a_wildcard_must_agree(states, verdict):
    field = {"path": "/*/state", "success": ["done"], "failure": ["bounced"], "ongoing": ["sent"]}
    body = json.dumps([{"state": one} if one else {} for one in states])
    assert Rule(is_provider=True, field=field).judge(Response(200, body)) is verdict


ORDER = {"amount": 900, "currency": "eur"}
RC5_FINGERPRINTS = {
    "call+key:Mn_FFZwdYF": Stripe(NOWHERE).payment_intent(
        ORDER | {"transfer_data": {"destination": "acct_1"}}
    ),
    "call+key:jOeeEcnyWW": Stripe(NOWHERE).authorize(ORDER),
    "call+key:ENSS8MHLFS": Stripe(NOWHERE).capture("pi_1"),
    "call+key:xvE9RFGpM9": Adyen(NOWHERE).refund("P1", REFUND),
    "call+key:gKP-oqrhMf": PayPal(NOWHERE).capture_order("O1"),
    "call+key:8Q_JFNH_qJ": Square(NOWHERE).payment(
        {"source_id": "s", "amount_money": {"amount": 900}}
    ),
}


@pytest.mark.parametrize("recorded", RC5_FINGERPRINTS)
def test_a_preset_keeps_the_fingerprint_that_rc5_has_recorded(recorded):
    assert str(task_of_preset("pay", RC5_FINGERPRINTS[recorded], {}).fingerprint) == recorded


def test_the_clusters_calls_get_their_steps_timeout(module_node):
    sent = {}

    def note(request):
        for event in json.loads(request.content or "{}").get("events", ()):
            if "fingerprint" in event:
                sent[event["name"]] = event.get("timeout_ms")

    @step(compensate=NOWHERE, idempotent=True, timeout=40)
    def code(_: None) -> None:
        pass

    @workflow("timed")
    async def timed(flow: Flow, url: str) -> None:
        await flow.call("read", url, {}, read_only=True, timeout=20)
        await flow.call("slow", url, {}, compensate=url, timeout=30)
        await flow.run(code, None)
        await flow.call("pivot", url, {}, pivot=True)

    receipt = {"Assent-Barrier": "none"}
    with service(lambda _: (200, {}, receipt)) as url, running(module_node, timed) as tester:
        tester.client._given_http[1].event_hooks["request"].append(note)
        tester.result(tester.start(timed, url))
    assert sent == {"read": None, "slow": 30_000, "code": 40_000, "pivot": 10_000}


ANY_2XX = OutcomeRule(success=["2xx"])


def keyed(**options):
    return [Step(NOWHERE, {}, idempotency=Idempotency(), **options)]


@pytest.mark.parametrize(
    ("method", "steps", "option"),
    [
        ("send_message", keyed(), "outcome"),
        ("submit_saga", keyed(pivot=True), "outcome"),
        ("submit_saga", keyed(pivot=True, outcome=OutcomeRule(path="/state")), "outcome"),
        ("submit_saga", keyed(compensate=NOWHERE, outcome=LATE), "compensate_outcome"),
    ],
)
def test_a_step_with_a_key_must_say_what_its_success_looks_like(method, steps, option):
    recorder = Recorder()
    client = Client(NOWHERE, http=httpx.Client(transport=recorder.transport))
    with pytest.raises(ValueError, match=f"call {option}="):
        getattr(client, method)("g", steps)
    assert recorder.reports == []


def test_any_2xx_stays_off_the_wire():
    recorder = Recorder()
    client = Client(NOWHERE, http=httpx.Client(transport=recorder.transport))
    client.submit_saga("g", keyed(compensate=NOWHERE, outcome=ANY_2XX, compensate_outcome=ANY_2XX))
    step = {"action": NOWHERE, "compensate": NOWHERE, "idempotency": {}}
    assert recorder.reports[0]["steps"] == [step]
