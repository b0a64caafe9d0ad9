"""A value comes back as it was, or the SDK stops before anything acts on it (docs/values.md)."""

import json
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from datetime import date, datetime, time, timedelta, timezone
from decimal import Decimal
from enum import Enum, IntFlag
from functools import cached_property
from ipaddress import IPv4Address
from pathlib import Path
from typing import Annotated, Any, Generic, Literal, NamedTuple, TypeVar
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from pydantic import (
    AfterValidator,
    BaseModel,
    BeforeValidator,
    Field,
    HttpUrl,
    PlainSerializer,
    PrivateAttr,
    RootModel,
    SecretStr,
    SerializeAsAny,
    computed_field,
    field_serializer,
    model_validator,
)
from stage import run, until, worker_of
from typing_extensions import TypedDict

from assent import ActionResult, Client, Signal, State, Step, Workflow, _values
from assent._declared import declared
from assent.providers import Stripe
from assent.workflows import Flow, IdempotencyKey, _fingerprints, _results, step, workflow

T = TypeVar("T")
BERLIN = ZoneInfo("Europe/Berlin")


@dataclass
class Approved:
    id: str


@dataclass
class Declined:
    id: str


class Payment(BaseModel):
    id: str


class Refunded(Payment):
    cents: int = 0


class Invoice(BaseModel):
    id: str = "i1"
    cents: Annotated[int, AfterValidator(lambda euros: 100 * euros)]


class InPlace(BaseModel):
    cents: int

    @model_validator(mode="after")
    def convert(self):
        self.cents *= 100
        return self


class Undone(BaseModel):
    cents: Annotated[
        int, AfterValidator(lambda euros: 100 * euros), PlainSerializer(lambda cents: cents // 100)
    ]


class Account(BaseModel):
    id: str
    iban: SecretStr


class Revealed(Account):
    @field_serializer("iban")
    def reveal(self, iban):
        return iban.get_secret_value()


class Masked(BaseModel):
    number: Annotated[str, PlainSerializer(lambda number: number[-4:])]


class Status(str, Enum):
    PAID = "paid"


class Plan(Enum):
    PRO = 1


class Rights(IntFlag):
    READ = 1
    WRITE = 2


class Point(NamedTuple):
    x: int
    y: int


class Page(BaseModel, Generic[T]):
    items: list[T]


class Totals(TypedDict):
    net: int
    gross: int


class Derived(BaseModel, extra="allow"):
    cents: int
    raw: object = Field(None, exclude=True)
    _cache: object = PrivateAttr(default_factory=object)

    @computed_field
    def euros(self) -> float:
        return self.cents / 100

    @cached_property
    def lock(self):
        return object()


@dataclass(eq=False)
class WithoutEq:
    status: str
    rate: float
    point: tuple[int, int]
    lines: Sequence[int]
    amount: Decimal = 0


@dataclass
class ById:
    id: int
    fee: int = field(default=0, init=False, compare=False)


class Tree(BaseModel):
    kind: Literal["tree"] = "tree"
    parts: list["Tree | Payment"] = []


def with_fee():
    value = ById(1)
    value.fee = 5
    return value


def with_cache():
    value = Derived(cents=250, raw=object(), note="more")
    assert value.lock
    return value


class WithFee(BaseModel):
    lines: Annotated[list[int], AfterValidator(lambda lines: [*lines, 30])]


class LaxDefaults(BaseModel):
    tags: set[str] = []
    fee: Decimal = "0.00"


class ByPlan(BaseModel, strict=True):
    day: date
    default: Plan
    fees: dict[Plan, Decimal]


Seat = Annotated[
    tuple[str, int], BeforeValidator(lambda key: key.split(",") if isinstance(key, str) else key)
]

KEPT = [
    (dict[Plan, Decimal], {Plan.PRO: Decimal(5)}),
    (Counter[Plan], Counter([Plan.PRO])),
    (dict[Literal[1, 2], int], {2: 1}),
    (ByPlan, ByPlan(day=date.min, default=Plan.PRO, fees={Plan.PRO: Decimal("1.10")})),
    (dict[Seat, int], {("A", 1): 2}),
    (LaxDefaults, LaxDefaults()),
    (Any, {"when": date(2020, 1, 2), "lines": (1, 2)}),
    (dict[str, Any], {"b": (1, 2.0), "a": None, "status": Status.PAID}),
    (float, 3),
    (float, -0.0),
    (int, 2**70),
    (Annotated[Decimal, Field(allow_inf_nan=True)], Decimal("NaN")),
    (Decimal, Decimal("1E+3")),
    (str, "********** \ud800"),
    (bytes, b"abc"),
    (tuple[Plan, Status, Rights], (Plan.PRO, Status.PAID, Rights.READ | Rights.WRITE)),
    (set[str], set("abcdefgh")),
    (frozenset[tuple[int, date]], frozenset({(1, date.min), (2, date.max)})),
    (deque[UUID], deque([UUID(int=7)])),
    (dict[Status, dict[int, Status]], {Status.PAID: {2: Status.PAID, 1: Status.PAID}}),
    (dict[Decimal, float], {Decimal("1.50"): 0.1}),
    (dict[str, int], defaultdict(int, b=1, a=2)),
    (OrderedDict[str, int], OrderedDict(b=1, a=2)),
    (Iterable[int], [1, 2]),
    (datetime, datetime(2026, 10, 25, 2, 30, tzinfo=BERLIN, fold=1)),
    (datetime, datetime.max.replace(tzinfo=timezone(timedelta(hours=-5)))),
    (datetime, datetime.min),  # noqa: DTZ901
    (tuple[time, timedelta], (time(1, 2, 3, 4), timedelta(days=-1, microseconds=1))),
    (tuple[Path, HttpUrl, IPv4Address], ("a/b", "https://example.com", "127.0.0.1")),
    (Point, Point(1, 2)),
    (Page[Payment], Page[Payment](items=[Payment(id="p")])),
    (Page[int], Page(items=[1])),
    (Totals, {"gross": 2, "net": 1}),
    (RootModel[list[int]], RootModel[list[int]]([1])),
    (Derived, with_cache()),
    (WithoutEq, WithoutEq(Status.PAID, 1, Point(1, 2), (1, 2))),
    (Undone, Undone(cents=5)),
    (Revealed, Revealed(id="**********", iban="DE89")),
    (Payment | Refunded, Refunded(id="p")),
    (Approved | Declined, Approved("a")),
    (Tree, Tree(parts=[Tree(), Payment(id="p")])),
    (Payment, Approved("an ORM's object")),
]
CHANGED = [
    (Approved | Declined, Declined("d"), r"\(\) would come back as Approved instead of Declined"),
    (dict[str, list[Approved | Declined]], {"a": [Declined("d")]}, r"\['a'\]\[0\] .*Literal"),
    (Payment, Refunded(id="p"), "as Payment instead of Refunded"),
    (Page[Payment], Page[Payment](items=[Refunded(id="p")]), r"\.items\[0\] "),
    (Invoice, Invoice(cents=5), r"\.cents would come back with another value.*validator"),
    (list[InPlace], [InPlace(cents=5)], r"\[0\]\.cents "),
    (Account, Account(id="a", iban="DE89"), r"\.iban is a secret"),
    (Any, [SecretStr("DE89")], r"\[0\] is a secret"),
    (Masked, Masked(number="DE89370400"), r"\.number "),
    (dict, {"cents": Decimal(5)}, r"\['cents'\] would come back as str instead of Decimal"),
    (dict[str, Any], {"a": {1: 2}}, r"\.keys\(\) would come back as str instead of int"),
    (list[Any], [{1, 2}], "as list instead of set"),
    (str | date, date(2020, 1, 2), "as str instead of date"),
    (WithFee, WithFee(lines=[100]), r"\.lines would come back with another value"),
    (UUID | str, str(UUID(int=7)), "as UUID instead of str"),
    (str | Status, Status.PAID, "as str instead of Status"),
    (ById, with_fee(), r"\.fee "),
]


@pytest.mark.parametrize(("kind", "value"), KEPT)
def test_a_correct_value_stops_nothing(kind, value):
    record, change = _results.record_of_result("read", value, kind)
    assert change is None
    assert _results.write_result(value, kind) == record
    assert _results.write(value, kind)


@pytest.mark.parametrize(("kind", "value", "message"), CHANGED)
def test_a_change_is_named_and_never_read(kind, value, message):
    record, change = _results.record_of_result("read", value, kind)
    with pytest.raises(ValueError, match=message):
        raise change
    assert "DE89" not in record + str(change)
    with pytest.raises(ValueError, match="result"):
        _results.read(record, kind, was_accepted=True)
    with pytest.raises(ValueError, match="value"):
        _results.write(value, kind)


def test_a_generator_is_read_once():
    assert _results.record_of_result("read", (n for n in (1, 2)), list[int]) == ("[1,2]", None)


def test_nan_never_becomes_none():
    class Rate(BaseModel):
        rate: float | None

    with pytest.raises(ValueError, match=r"nan is not JSON|rate would come back"):
        _results.write(Rate(rate=float("nan")), Rate)


def test_only_results_keep_their_order():
    claims = {"tax": 1, "2": 2, "loan": 3}
    assert _results.write_result(claims, dict[str, int]) == '{"tax":1,"2":2,"loan":3}'
    assert _results.write(claims, dict[str, int]) == '{"2":2,"loan":3,"tax":1}'


def test_a_caller_may_get_json_for_any():
    assert _results.write_result({"id": UUID(int=0), "n": {1: Decimal(2)}}, dict[str, Any])
    with pytest.raises(ValueError, match="instead of Declined"):
        _results.write_result(Declined("d"), Approved | Declined)


def test_a_kept_result_is_read_only_by_a_type_that_gives_its_value():
    class Fixed(BaseModel):
        id: str
        cents: int

    class Wrong(Undone):
        pass

    Fixed.__qualname__ = Wrong.__qualname__ = "Invoice"
    record, _ = _results.record_of_result("read", Invoice(cents=5), Invoice)
    assert _results.read(record, Fixed).cents == 500
    with pytest.raises(ValueError, match="cents"):
        _results.read(record, Wrong)


def test_a_value_that_its_validator_has_spoiled_is_never_read():
    class Fixed(BaseModel):
        cents: int

    Fixed.__qualname__ = "InPlace"
    alone, _ = _results.record_of_result("read", InPlace(cents=5), InPlace)
    assert _results.read(alone, Fixed).cents == 500
    listed, _ = _results.record_of_result("read", [InPlace(cents=5)], list[InPlace])
    with pytest.raises(ValueError, match="cents is not in the JSON"):
        _results.read(listed, list[Fixed])


@pytest.mark.parametrize("value", [Invoice(cents=5), Account(id="i1", iban="DE89")])
def test_a_compensation_may_take_the_fields_that_are_intact(value):
    record, _ = _results.record_of_result("read", value, type(value))
    assert _results.read_for_compensation(record, Payment | None) == Payment(id="i1")
    with pytest.raises(ValueError, match=r"result\."):
        _results.read_for_compensation(record, type(value) | None)


def charging(effects, *, is_tagged, needs_result=False):
    @dataclass
    class Approved:
        id: str
        if is_tagged:
            kind: Literal["approved"] = "approved"

    @dataclass
    class Declined:
        id: str
        if is_tagged:
            kind: Literal["declined"] = "declined"

    def release(_: None) -> None:
        effects.append("released")

    def void(_: None, result: ActionResult[list[Approved | Declined]]) -> None:
        effects.append(type(result[0]).__name__)

    @step(compensate=void if needs_result else release)
    def charge(_: None, key: IdempotencyKey) -> list[Approved | Declined]:
        effects.append("charged")
        return [Declined("d")]

    @workflow("charges")
    async def charges(flow: Flow, _: None) -> str:
        return type((await flow.run(charge, None))[0]).__name__

    return charges


@pytest.mark.parametrize("ending", ["deploy", "cancel", "cancel and deploy"])
def test_a_step_whose_result_would_change_is_not_repeated(module_node, gid, ending):
    effects, needs_result = [], ending == "cancel and deploy"
    broken = charging(effects, is_tagged=False, needs_result=needs_result)
    fixed = charging(effects, is_tagged=True, needs_result=needs_result)
    with Client(module_node.url) as client:
        with worker_of(broken, url=module_node.url, queue=gid):
            handle = client.start_workflow(broken, gid, None, queue=gid)
            assert "[0] would come back as Approved" in until(lambda: handle.status().error)
            if ending != "deploy":
                handle.try_cancel()
                module_node.skip_time(600)
        assert effects == ["charged", *["released"] * (ending == "cancel")]
        with worker_of(fixed, url=module_node.url, queue=gid):
            until(lambda: module_node.skip_time(600) or handle.status().state.is_final)
        if ending == "deploy":
            assert (handle.result(), effects) == ("Declined", ["charged"])
        else:
            assert handle.status().state is State.FAILED
            assert effects == ["charged", "Declined" if needs_result else "released"]


def test_a_client_sends_no_value_that_would_change(module_node, gid):
    lines = Page[Approved | Declined](items=[Declined("d")])
    url = "http://127.0.0.1:1/pay"
    with Client(module_node.url) as client:
        declaration = Workflow("pays", input=type(lines))
        with pytest.raises(ValueError, match=r"input\.items\[0\]"):
            client.start_workflow(declaration, gid, lines, queue=gid)
        with pytest.raises(ValueError, match=r"the signal lines\.items\[0\]"):
            client.workflow(declaration, gid).signal(Signal("lines", type(lines)), lines)
        with pytest.raises(ValueError, match=r"the payload\['invoice'\]\.cents"):
            client.send_message(gid, [Step(url, payload={"invoice": Invoice(cents=5)})])
        with pytest.raises(ValueError, match=r"the payload\.items\[0\]"):
            client.submit_saga(gid, [Step(url, payload=lines, pivot=True)])
        assert client.query(gid) is None


def test_a_payload_may_have_the_form_that_its_reader_wants():
    _values.check_payload(Masked(number="4242424242"), is_ours=True)
    _values.check_payload(Page[Any](items=[Decimal(1), Approved("a")]), is_ours=True)
    _values.check_payload(Invoice(cents=5), is_ours=False)
    with pytest.raises(ValueError, match="secret"):
        _values.check_payload({"to": Account(id="a", iban="DE89")}, is_ours=False)


def test_a_list_passes_for_a_set_only_if_it_loses_no_item():
    @dataclass
    class Tagged:
        tags: set[str]

    _results.write(Tagged(["b", "a"]), Tagged)
    with pytest.raises(ValueError, match="as set instead of list"):
        _results.write(Tagged(["a", "a"]), Tagged)


def test_a_payload_may_refer_back_to_its_owner():
    class Line(BaseModel):
        order: Annotated[Any, PlainSerializer(lambda _: "o1")]

    order = Page[Line](items=[])
    order.items.append(Line(order=order))
    _values.check_payload(order, is_ours=True)
    _values.check_payload(order, is_ours=False)


def test_a_signal_for_another_program_may_have_the_form_that_it_wants(module_node, gid):
    declaration, paid = Workflow("pays", input=int), Signal("paid", dict[str, Any])

    @workflow("pays")
    async def pays(flow: Flow, _: int) -> None: ...

    with Client(module_node.url) as client:
        handle = client.start_workflow(declaration, gid, 1, queue=gid)
        with pytest.raises(ValueError, match="as str instead of Decimal"):
            client.workflow(pays, gid).signal(paid, {"amount": Decimal(5)})
        handle.signal(paid, {"amount": Decimal(5)})


def test_a_handler_s_result_keeps_a_subclass_but_no_ambiguous_class():
    _values.check_response(Refunded(id="p"), '{"id":"p","cents":0}', Payment, "pay()")
    _values.check_response([Refunded(id="p")], '[{"id":"p","cents":0}]', list[Payment], "pay()")
    with pytest.raises(ValueError, match="instead of Declined"):
        _values.check_response(Declined("d"), '{"id":"d"}', Approved | Declined, "pay()")


@pytest.mark.parametrize(
    ("kind", "value", "message"),
    [
        (dict[str, int], {"tax": 1, "loan": 2}, "value comes back sorted by key"),
        (Any, [{"tax": 1, "loan": 2}], r"value[0] comes back sorted by key"),
        (Any, Decimal(1), "as str instead of Decimal"),
        (Derived, Derived(cents=1, raw=5), "value.raw is private or excluded"),
        (datetime, datetime(2026, 1, 1, tzinfo=BERLIN), "with a fixed offset"),
        (datetime, datetime(2026, 1, 1, tzinfo=ZoneInfo("UTC")), ""),
        (Totals, {"net": 1, "gross": 2}, ""),
        (dict[str, int], defaultdict(int), "value comes back as a plain dict"),
        (list[dict[str, int]], [Counter("a")], "value[0] comes back as a plain dict"),
        (Counter[str], Counter("a"), ""),
        (dict[str, int], OrderedDict(a=1), ""),
        (Any, {"to": "ada", "cents": 5}, ""),
    ],
)
def test_the_kit_learns_of_the_changes_that_stop_nothing(kind, value, message):
    notes = []
    with _values.watching(notes.append):
        _results.write(value, kind)
    assert [message in note for note in notes] == [True] * bool(message)


def test_a_preset_leaves_out_none_at_any_depth():
    payload = {"amount": 1, "currency": "eur", "payment_method": "pm", "note": None}
    payload |= {"transfer_data": {"amount": None, "to": "a"}, "lines": [{"tax": None, "n": 0}]}
    sent = json.loads(Stripe().payment_intent(payload)._build(None)[0]["payload"])
    assert (sent["transfer_data"], sent["lines"], "note" in sent) == (
        {"to": "a"},
        [{"n": 0}],
        False,
    )


def paying(kind, value):
    @step(pivot=True)
    def pay(_: None, key: IdempotencyKey) -> kind:
        return value

    @workflow("pays")
    async def pays(flow: Flow, _: None) -> bool:
        return await flow.run(pay, None) == value

    return pays


def test_a_pivot_may_return_the_keys_of_a_numbered_enum(module_node):
    assert run(module_node, paying(dict[Plan, Decimal], {Plan.PRO: Decimal(5)}))
    assert _results.write({Plan.PRO: 5}, dict[Plan, int]) == '{"1":5}'


def test_the_tester_warns_of_a_step_s_defaultdict(module_node):
    with pytest.warns(_values.ValueWarning, match=r"pay\(\) .* instead of a defaultdict"):
        assert run(module_node, paying(dict[str, int], defaultdict(int, a=1)))


@pytest.mark.parametrize(
    ("kind", "key"), [(tuple[str, int], ("A", 1)), (Status | None, None), (str | None, None)]
)
def test_a_key_that_cannot_come_back_has_a_remedy(module_node, kind, key):
    record, change = _results.record_of_result("read", {key: 1}, dict[kind, int])
    assert "list of dataclasses" in str(change)
    with pytest.raises(ValueError, match="list of dataclasses"):
        _results.read(record, dict[kind, int], was_accepted=True)
    with pytest.raises(AssertionError, match=r"cannot come back as a key.*list of dataclasses"):
        run(module_node, paying(list[dict[kind, int]], [{}]))


def test_a_key_may_be_parsed_or_never_written():
    class Hall(BaseModel):
        cache: dict[tuple[str, int], int] = Field({}, exclude=True)
        parsed: Annotated[dict[tuple[str, int], int], BeforeValidator(dict)]
        seats: dict[Seat, int]
        halls: list["Hall"]

    assert not declared(Hall).unreadable_key()
    record, _ = _results.record_of_result("read", {("A", 1): 2}, dict[tuple[str, int], int])
    assert _results.read(record, dict[Seat, int]) == {("A", 1): 2}


def test_an_input_names_the_computed_field_that_it_forbids():
    class Closed(Derived, extra="forbid"):
        pass

    with pytest.raises(ValueError, match=r'computed_field euros .* extra="forbid"'):
        _results.write(Closed(cents=1), Closed)


@pytest.mark.parametrize(
    ("kind", "value", "path"),
    [
        (bytes, b"%PDF\xff", "value"),
        (Page[bytes], Page[bytes](items=[b"a", b"\xff"]), r"value\.items\[1\]"),
        (dict[str, bytes], {"pdf": b"\xff"}, r"value\['pdf'\]"),
    ],
)
def test_binary_bytes_are_named(kind, value, path):
    with pytest.raises(ValueError, match=f"{path} has bytes that are not UTF-8.*base64"):
        _results.write(value, kind)
    with pytest.raises(ValueError, match=f"{path} has bytes"):
        _fingerprints.content_of(value)


def test_a_payload_may_hold_a_subclass_that_is_written_whole():
    class Open(BaseModel):
        payments: list[SerializeAsAny[Payment]]
        invoice: SerializeAsAny[Invoice] | None = None

    class Mixed(Open):
        last: Payment

    class Reminder(Invoice):
        pass

    refunded = Refunded(id="p", cents=5)
    _values.check_payload(Open(payments=[refunded]), is_ours=True)
    with pytest.raises(ValueError, match="instead of Refunded"):
        _values.check_payload(Mixed(payments=[], last=refunded), is_ours=True)
    with pytest.raises(ValueError, match=r"invoice\.cents"):
        _values.check_payload(Open(payments=[], invoice=Reminder(cents=5)), is_ours=True)
    with pytest.raises(ValueError, match="instead of Refunded"):
        _results.write(Open(payments=[refunded]), Open)
