"""The mistakes that `check_handler` finds."""

import asyncio
import threading
from decimal import Decimal
from typing import Annotated, Any

import pytest
from bank import Bank, Entry
from fastapi import Depends, Header
from flask import Flask
from pydantic import BaseModel, Field, SecretStr, create_model
from sqlalchemy import delete, select
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from assent import UNVERIFIED, ActionResult, Call, Keys, RefusalError, Verifier
from assent.fastapi import BranchRouter
from assent.flask import Handlers
from assent.testing import check_async_handler, check_handler


@pytest.fixture
def bank(database, gid):
    one = Bank(database, gid, is_async=False)
    yield one
    one.engine.dispose()


def check(bank, action, compensation=None, has_barrier=True, **options):
    def reset():
        with bank.observer.begin() as connection:
            connection.execute(delete(Entry).where(Entry.gid == bank.gid))

    check_handler(
        action,
        5,
        barrier=bank.barrier if has_barrier else None,
        reset=reset,
        state=bank.amounts,
        compensation=compensation,
        **options,
    )


def book_outside(bank):
    with Session(bank.engine) as session, session.begin():
        bank.book(session)


def test_a_correct_pair_passes_and_a_wrong_compensation_does_not(bank):
    def book(amount: int, session: Session) -> int:
        bank.book(session, amount)
        return amount

    check(bank, book, book)
    with pytest.raises(AssertionError, match="repeated compensation"):
        check(bank, book, lambda: book_outside(bank))


def test_the_session_of_flask_or_of_a_repository_is_the_barriers(bank):
    session = scoped_session(sessionmaker(bank.engine))

    def book() -> None:
        bank.book(session)
        session.commit()

    view = Handlers(verifier=UNVERIFIED, barrier=bank.barrier, session=session).handler(book)
    check(bank, view, view, lost_updates=False)
    check(bank, book, book, session=session(), lost_updates=False)
    with pytest.raises(TypeError, match="cannot share a session"):
        check(bank, view, view)


def test_an_outer_session_and_another_thread(bank):
    for action in (
        lambda: book_outside(bank),
        lambda: threading.Thread(target=book_outside, args=[bank]).start(),
    ):
        with pytest.raises(AssertionError, match="before the commit"):
            check(bank, action)


def test_an_undeclared_fallback():
    def pay(is_declared: bool) -> None:
        try:
            raise RefusalError("no funds")
        except RefusalError as error:
            if is_declared:
                error.dismiss()

    check_handler(pay, True, barrier=None, reset=list, state=list)
    with pytest.raises(AssertionError, match="dismiss"):
        check_handler(pay, False, barrier=None, reset=list, state=list)


def test_a_missing_barrier(bank):
    with pytest.raises(AssertionError, match="a repeat"):
        check(bank, lambda: book_outside(bank), has_barrier=False)
    held = set()
    with pytest.raises(AssertionError, match="before its action"):
        check_handler(
            lambda: held.add(1),
            None,
            compensation=lambda: held.clear(),
            barrier=None,
            reset=held.clear,
            state=lambda: held,
        )


@pytest.mark.anyio
async def test_a_missing_await():
    async def handler() -> None:
        asyncio.sleep(0)

    with pytest.raises(AssertionError, match="never awaited"):
        await check_async_handler(handler, None, barrier=None, reset=list, state=list)


def book(amount: int, session: Session, call: Call) -> int:
    session.add(Entry(gid=call.path_params["account"], amount=amount))
    return amount


def unbook(amount: ActionResult[int], session: Session, call: Call) -> None:
    session.execute(delete(Entry).filter_by(gid=call.path_params["account"], amount=amount))


def test_a_compensation_must_restore_the_first_state(bank):
    options = {"path_params": {"account": bank.gid}, "restores": True}
    check(bank, book, unbook, expected=[5], **options)
    with pytest.raises(AssertionError, match="after the compensation"):
        check(bank, book, book, **options)
    with pytest.raises(AssertionError, match="has left the state"):
        check(bank, lambda: 5, unbook, **options)
    with pytest.raises(AssertionError, match="after the action"):
        check(bank, lambda: None, expected=[5])


def test_a_confirm_is_checked_too(bank):
    path = {"account": bank.gid}
    check(bank, book, unbook, confirm=unbook, path_params=path)
    check(bank, lambda: None, lambda: None, confirm=book, try_has_barrier=False, path_params=path)
    with pytest.raises(AssertionError, match="repeated confirm"):
        check(bank, book, confirm=lambda: book_outside(bank), path_params=path)


@pytest.mark.parametrize(
    ("annotation", "field", "value"),
    [
        (int, Field(0, exclude=True), 3),
        (list[int], Field([], exclude=True), [3]),
        (SecretStr, ..., SecretStr("hidden")),
    ],
)
def test_a_value_that_json_loses_is_reported(bank, annotation, field, value):
    lossy = create_model("Lossy", paid=(annotation, field))

    def debit() -> lossy:
        return lossy(paid=value)

    def refund(result: ActionResult[lossy]) -> None: ...
    def take(payload: lossy) -> None: ...

    check(bank, debit)
    with pytest.raises(AssertionError, match=r"action result\.paid is not read back"):
        check(bank, debit, refund)
    with pytest.raises(AssertionError, match=r"payload\.paid is not read back"):
        check_handler(take, debit(), barrier=None, reset=list, state=list)


@pytest.mark.parametrize("annotation", [Decimal, Decimal | None])
def test_a_field_that_its_model_does_not_convert_is_reported(annotation):
    class Row(BaseModel):
        paid: annotation

        def __init__(self, **values):
            """Like a table of SQLModel, it validates nothing."""
            self.__setstate__(self.model_construct(**values).__getstate__())

    def take(payload: Row) -> None: ...

    with pytest.raises(AssertionError, match=r"payload\.paid is not read back"):
        check_handler(take, Row(paid=Decimal("1.10")), barrier=None, reset=list, state=list)


def test_a_documented_conversion_is_not_reported():
    noted = create_model("Noted", note=(dict[str, Any], ...), fee=(Decimal | str, ...))

    def take(payload: noted) -> None: ...
    def count(payload: dict[str, int]) -> None: ...

    options = {"barrier": None, "reset": list, "state": list}
    note = {"sum": Decimal("1.10"), "pair": (1, 2)}
    check_handler(take, noted(note=note, fee=Decimal("0.10")), **options)
    check_handler(count, {"sum": "05"}, **options)


@pytest.mark.parametrize("mode", ["create_savepoint", "conditional_savepoint"])
def test_the_transaction_of_a_fixture_is_not_committed(bank, mode):
    with bank.engine.connect() as connection:
        outer = connection.begin()
        session = Session(connection, join_transaction_mode=mode)
        session.add(bank.entry(1))
        check_handler(
            book,
            5,
            compensation=unbook,
            barrier=bank.barrier,
            session=session,
            lost_updates=False,
            path_params={"account": bank.gid},
            reset=lambda: session.execute(delete(Entry).filter_by(gid=bank.gid, amount=5)),
            state=lambda: sorted(session.scalars(select(Entry.amount).filter_by(gid=bank.gid))),
            expected=[1, 5],
            restores=True,
        )
        session.close()
        outer.rollback()
    assert bank.amounts() == []


def test_the_applications_wiring_runs_without_a_signature(bank):
    def get_session(tenant: Annotated[str, Header()]):
        with Session(bank.engine) as session:
            yield session

    keys = Keys.from_urls("http://127.0.0.1:1")
    verifier = Verifier(audience="http://testserver", keys=keys, callers="any")
    router = BranchRouter(verifier=verifier, barrier=bank.barrier)

    @router.handler("/joined")
    def joined(amount: int, session: Annotated[Session, Depends(get_session)]) -> None:
        bank.book(session, amount)

    @router.handler("/lost")
    def lost(amount: int, session: Annotated[Any, Depends(get_session)]) -> None:
        bank.book(session, amount)

    bank.app.include_router(router)
    options = {"app": bank.app, "headers": {"tenant": "a"}, "expected": [5]}
    check(bank, "/joined", **options)
    with pytest.raises(AssertionError, match="after the action"):
        check(bank, "/lost", **options)
    with pytest.raises(AssertionError, match="no handler has answered"):
        check(bank, "/missing", **options)
    assert asyncio.run(bank.send("/joined", headers={"assent.check": "1"})).status_code == 401


def test_a_flask_application_is_called_with_its_session(bank):
    app, session = Flask(__name__), scoped_session(sessionmaker(bank.engine))
    handlers = Handlers(verifier=UNVERIFIED, barrier=bank.barrier, session=session)
    app.route("/<account>/book")(handlers.handler(book))
    app.route("/<account>/unbook")(handlers.handler(unbook))
    check(bank, f"/{bank.gid}/book", f"/{bank.gid}/unbook", app=app, restores=True)
