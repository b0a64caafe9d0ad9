"""A retry and a compensation read what the first call read or returned, also on a later day."""

import dataclasses
import itertools
import json
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from typing import Annotated, Literal
from uuid import UUID

import pydantic
import pytest
from pydantic import (
    AfterValidator,
    AliasChoices,
    AliasGenerator,
    AliasPath,
    BaseModel,
    BeforeValidator,
    ConfigDict,
    Field,
    FutureDate,
    PositiveInt,
    RootModel,
    WrapValidator,
    computed_field,
    model_validator,
)
from pydantic.alias_generators import to_camel
from typing_extensions import TypedDict

from assent import ActionResult, _json

pytestmark = [pytest.mark.anyio, pytest.mark.parametrize("database", ["POSTGRESQL"], indirect=True)]


class Plan(Enum):
    FREE = "free"
    PRO = "pro"


VALUES = [
    (int, 2**70),
    (float, 0.1),
    (Decimal, Decimal("12345678901234567.10")),
    (str, "FAILURE é"),
    (bytes, b"abc"),
    (Plan, Plan.PRO),
    (UUID, UUID(int=7)),
    (datetime, datetime(2020, 1, 2, 3, 4, 5, 6, timezone.utc)),
    (timedelta, timedelta(days=1, microseconds=1)),
    (tuple[int, str], (1, "a")),
    (frozenset[int], frozenset({1})),
    (dict[int, date], {1: date(2020, 1, 2)}),
]
OPTIONS = {
    "plain": ({}, {}),
    "alias": ({"alias": "paid"}, {}),
    "serialization alias": ({"serialization_alias": "paid"}, {}),
    "validation alias": ({"validation_alias": "paid"}, {}),
    "two aliases": ({"validation_alias": AliasChoices("paid"), "serialization_alias": "out"}, {}),
    "alias path": ({"validation_alias": AliasPath("sums", 0)}, {}),
    "camel case": ({}, {"alias_generator": to_camel, "populate_by_name": True}),
    "camel case out": ({}, {"alias_generator": AliasGenerator(serialization_alias=to_camel)}),
    "strict": ({"serialization_alias": "paid"}, {"strict": True, "extra": "forbid"}),
}


def model(annotation, field, config):
    return pydantic.create_model("Spent", __config__=config, paid_credits=(annotation, field))


def dataclass(annotation, field, config):
    body = {"__annotations__": {"paid_credits": annotation}, "paid_credits": field}
    return pydantic.dataclasses.dataclass(type("Spent", (), body), config=config)


def instance_of(kind, value):
    if issubclass(kind, BaseModel):
        return kind.model_construct(paid_credits=value)
    instance = object.__new__(kind)
    instance.paid_credits = value
    return instance


def containers(kind, value):
    """Yield the value alone, and within other types."""
    yield kind, value
    yield dict[str, list[kind | None]], {"a": [value, None]}
    outer = pydantic.create_model("Outer", first=(kind, ...), second=(kind, ...))
    yield outer, outer(first=value, second=value)
    plain = dataclasses.make_dataclass("Plain", [("inner", kind)], frozen=True, slots=True)
    yield plain, plain(value)
    yield RootModel[list[kind]], RootModel[list[kind]]([value])


async def check_result(bank, kind, value, between=lambda: None, read_as=None):
    read = []

    async def debit() -> kind:
        return value

    async def refund(result: ActionResult[read_as or kind]) -> None:
        read.append(result)

    bank.router.routes.clear()
    bank.app.router.routes.clear()
    bank.gid = f"{bank.gid[:41]}-{next(NUMBERS)}"
    first = await bank.call(debit)
    between()
    repeat, undone = await bank.call(debit), await bank.call(refund, "compensate")
    assert (first.status_code, repeat.json()) == (200, first.json())
    assert undone.status_code == 200, undone.text
    assert read_as or read == [value]
    return read[0]


NUMBERS = itertools.count()


@pytest.mark.parametrize("declare", [model, dataclass])
@pytest.mark.parametrize("option", OPTIONS)
async def test_a_result_reads_back_equal(async_bank, declare, option):
    field, config = OPTIONS[option]
    every = tuple[tuple(annotation for annotation, _ in VALUES)]
    for default in (None, ...):
        kind = declare(every | None, Field(default, **field), ConfigDict(**config))
        value = instance_of(kind, tuple(value for _, value in VALUES))
        for outer, contained in containers(kind, value) if default is None else [(kind, value)]:
            await check_result(async_bank, outer, contained)


class Card(BaseModel):
    model_config = ConfigDict(alias_generator=AliasGenerator(serialization_alias=to_camel))
    paid_by: Literal["card"] = "card"
    paid_credits: int = 0


class Voucher(Card):
    paid_by: Literal["voucher"] = "voucher"
    parts: list["Voucher"] = []


class Swapped(BaseModel):
    id: int = Field(serialization_alias="row")
    number: int = Field(serialization_alias="id")


class Computed(BaseModel, extra="forbid"):
    cents: int
    _cache: list = pydantic.PrivateAttr(default_factory=list)

    @computed_field
    def euros(self) -> float:
        return self.cents / 100


class Totals(TypedDict):
    paid_credits: Annotated[int, Field(serialization_alias="paid")]


@pytest.mark.parametrize(
    ("kind", "value"),
    [
        (Annotated[Card | Voucher, Field(discriminator="paid_by")], Voucher(paid_credits=3)),
        (Card | Voucher, Voucher(parts=[Voucher(paid_credits=3)])),
        (Swapped, Swapped(id=1, number=2)),
        (Computed, Computed(cents=250)),
        (Totals, {"paid_credits": 3}),
        (tuple[str, Card], ("😀", Card(paid_credits=3))),
        (int | None, None),
    ],
)
async def test_unions_and_derived_fields_read_back_equal(async_bank, kind, value):
    await check_result(async_bank, kind, value)


async def test_another_type_reads_a_result_by_its_own_aliases(async_bank):
    class Charge(BaseModel):
        id: str = Field(validation_alias="charge")

    read = await check_result(async_bank, dict, {"id": "row", "charge": "ch"}, read_as=Charge)
    assert read.id == "ch"


class Calendar:
    today = date(2030, 1, 1)

    def check(self, day):
        if date.fromisoformat(str(day)) < self.today:
            raise ValueError("it has passed")
        return day

    def advance(self):
        self.today += timedelta(days=30)

    def bookings(self):
        """Yield types that convert one field, and accept the other only until its day."""
        code = Annotated[str, AfterValidator(str.upper)]
        for check in (
            AfterValidator(self.check),
            BeforeValidator(self.check),
            WrapValidator(lambda day, inner: self.check(inner(day))),
        ):
            yield pydantic.create_model("Stay", code=(code, ...), day=(Annotated[date, check], ...))

        class Checked(BaseModel, str_to_upper=True):
            code: str
            day: date

            @model_validator(mode="after")
            def check(own):  # noqa: N805
                self.check(own.day)
                return own

        yield Checked
        hooks = {"__post_init__": lambda own: self.check(own.day)}
        yield dataclasses.make_dataclass("Stay", [("code", code), ("day", date)], namespace=hooks)


@pytest.mark.parametrize("ops", [("action", "compensate"), ("try", "cancel"), ("try", "confirm")])
@pytest.mark.parametrize("number", range(5))
async def test_a_failing_validator_is_never_skipped_because_it_may_convert(async_bank, ops, number):
    calendar, read = Calendar(), []
    kind = list(calendar.bookings())[number]

    async def book(stay: kind) -> None:
        read.append(stay)

    async def status(op):
        return (await async_bank.call(book, op, '{"code":"a","day":"2030-01-02"}')).status_code

    assert await status(ops[0]) == 200
    calendar.advance()
    assert [await status(op) for op in ops] == [200, 400]
    assert len(read) == 1


def test_a_result_stays_readable_after_its_day(database):
    class Stay(BaseModel):
        day: FutureDate

    passed = Stay.model_construct(day=date(2020, 1, 2))
    read = _json.decode(_json.encode(passed), Stay, is_result=True, was_accepted=True)
    assert read == passed


async def test_a_compensation_checks_types_and_only_without_a_barrier_constraints(async_bank):
    class Stay(BaseModel):
        day: FutureDate
        cents: PositiveInt

    async def refund(stay: Stay) -> None:
        assert _json.encode(stay) == _json.encode(passed)

    async def status(payload, **options):
        response = await async_bank.call(refund, "compensate", json.dumps(payload), **options)
        return response.status_code

    passed = {"day": "2020-01-02", "cents": 0}
    await async_bank.run(async_bank.book)
    assert await status(passed, barrier=False) == 400
    assert await status({"day": "soon", "cents": 1}) == 400
    assert await status(passed) == 200
