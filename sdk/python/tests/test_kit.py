"""The mistakes that `check_handler` finds."""

import asyncio
import threading

import pytest
from bank import Bank, Entry
from sqlalchemy import delete
from sqlalchemy.orm import Session, scoped_session, sessionmaker

from assent import UNVERIFIED, RefusalError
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
    check(bank, view, view)
    check(bank, book, book, session=session())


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
