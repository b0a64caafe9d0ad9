"""One function gives the same rows, order of hooks and response as a route and as a handler."""

from contextlib import contextmanager
from typing import Annotated, TypeVar

import flask
import pytest
from bank import Bank, Base, Entry, ids
from fastapi import Depends
from pydantic import BaseModel, Field
from sqlalchemy import Delete, ForeignKey, Update, create_engine, event, select, update
from sqlalchemy.ext.asyncio import AsyncSession, async_sessionmaker
from sqlalchemy.orm import (
    Mapped,
    Session,
    mapped_column,
    relationship,
    scoped_session,
    selectinload,
    sessionmaker,
)
from typing_extensions import TypeAliasType

from assent import UNVERIFIED, ActionResult
from assent.fastapi import BranchRouter
from assent.flask import Handlers

pytestmark = pytest.mark.anyio

T = TypeVar("T")


class Customer(Base):
    __tablename__ = "wiring_customer"
    id: Mapped[int] = mapped_column(primary_key=True)
    credits: Mapped[int]
    plan_id: Mapped[int] = mapped_column(ForeignKey(Entry.id, ondelete="CASCADE"))
    plan: Mapped[Entry] = relationship(lazy="raise")


class Move(BaseModel):
    amount: int = Field(alias="Amount")


class Booked(BaseModel):
    paid_credits: int = Field(serialization_alias="paidCredits")


BODY = '{"Amount":3}'


class Host:
    """An application whose sessions, dependencies and middleware note what they do."""

    def __init__(self, bank, replica, routing):
        self.bank, self.hooks = bank, []
        primary = getattr(bank.engine, "sync_engine", bank.engine)
        second = bank.engine.execution_options(logging_token="second")

        class Routing(Session):
            def get_bind(self, mapper=None, clause=None, **options):
                writes = self._flushing or isinstance(clause, Update | Delete)
                return {
                    "none": super().get_bind(mapper, clause=clause, **options),
                    "primary": primary,
                    "replica": primary if writes else replica,
                    "second engine": getattr(second, "sync_engine", second),
                }[routing]

        for name in ("before_flush", "before_commit", "after_commit"):
            event.listen(Routing, name, lambda *_, name=name: self.note(name))
        self.sessions = (
            async_sessionmaker(bank.engine, sync_session_class=Routing)
            if bank.is_async
            else sessionmaker(bank.engine, class_=Routing)
        )
        bank.barrier = type(bank.barrier)(self.sessions)
        bank.router = BranchRouter(verifier=UNVERIFIED, barrier=bank.barrier)

        @bank.app.middleware("http")
        async def log(request, following):
            self.note(await request.body())
            response = await following(request)
            self.note(response.status_code)
            return response

    def note(self, hook):
        self.hooks.append((hook, len(self.bank.amounts())))

    def work(self, session, move):
        session.scalar(select(Entry.id).limit(1))
        self.bank.book(session, move.amount)
        return Booked(paid_credits=move.amount)

    def dependency(self):
        def blocking():
            with self.sessions() as session:
                yield session

        async def asynchronous():
            async with self.sessions() as session:
                yield session

        return Depends(asynchronous if self.bank.is_async else blocking)

    def function(self, declare, *, commits):
        def work(session, move):
            result = self.work(session, move)
            if commits:
                session.commit()
            return result

        def blocking(move: Move, db) -> Booked:
            return work(db, move)

        async def asynchronous(move: Move, db) -> Booked:
            return await db.run_sync(work, move)

        function = asynchronous if self.bank.is_async else blocking
        kind = AsyncSession if self.bank.is_async else Session
        annotation, default = declare(kind, self.dependency())
        function.__annotations__ |= {"db": annotation} if annotation else {}
        function.__defaults__ = default and (default,)
        return function

    async def observe(self, path):
        self.bank.gid += "+"
        self.hooks.clear()
        response = await self.bank.send(path, content=BODY, headers=JSON)
        return response.status_code, response.json(), self.bank.amounts(), self.hooks.copy()


JSON = {"Content-Type": "application/json"}
DECLARATIONS = {
    "the barrier's own": lambda kind, _: (kind, None),
    "annotated": lambda kind, depends: (Annotated[kind, depends], None),
    "default": lambda kind, depends: (kind, depends),
    "untyped": lambda _, depends: (None, depends),
    "alias": lambda kind, depends: (TypeAliasType("Db", Annotated[kind, depends]), None),
    "alias of the type": lambda kind, depends: (
        Annotated[TypeAliasType("Db", kind), depends],
        None,
    ),
}


@pytest.fixture
def replica(database):
    name, primary, _ = database
    engine = create_engine(primary.url)
    scope = "CHARACTERISTICS AS" if name == "POSTGRESQL" else ""

    @event.listens_for(engine, "connect")
    def read_only(connection, _):
        connection.cursor().execute(f"SET SESSION {scope} TRANSACTION READ ONLY")
        connection.commit()

    yield engine
    engine.dispose()


async def compare(host, declaration):
    bank = host.bank
    bank.app.post("/route")(host.function(DECLARATIONS["annotated"], commits=True))
    bank.router.handler("/step")(host.function(DECLARATIONS[declaration], commits=False))
    expected = await host.observe("/route")
    assert expected[:3] == (200, {"paidCredits": 3}, [3])
    assert await host.observe("/step") == expected
    repeat = await bank.send("/step", content=BODY)
    assert (repeat.json(), bank.amounts()) == expected[1:3]


@pytest.mark.parametrize("declaration", DECLARATIONS)
async def test_each_way_to_declare_a_session(bank, declaration):
    await compare(Host(bank, None, "none"), declaration)


@pytest.mark.parametrize("declaration", ["the barrier's own", "annotated"])
@pytest.mark.parametrize("routing", ["primary", "replica", "second engine"])
async def test_a_session_that_routes(bank, replica, declaration, routing):
    await compare(Host(bank, replica, routing), declaration)


async def test_a_routed_write_is_rolled_back_with_the_barrier(bank, replica):
    Host(bank, replica, "replica")

    def work(session):
        bank.book(session)
        session.commit()
        bank.book(session)
        raise KeyError("broken")

    await bank.check_retried(await bank.run(work), "broken")


async def test_an_alias_may_name_the_result_or_take_a_type(async_bank):
    bank, read = async_bank, []
    provided = TypeAliasType("Provided", Annotated[T, Depends(lambda: 7)], type_params=(T,))

    async def debit(number: provided[int]) -> int:
        return number

    async def refund(move: Move, paid: TypeAliasType("Paid", ActionResult[int])) -> None:
        read.append((move.amount, paid))

    await bank.call(debit)
    await bank.call(refund, "compensate", BODY)
    assert read == [(3, 7)]


async def test_a_lock_keeps_the_relationships_that_a_dependency_has_loaded(async_bank):
    bank = async_bank
    with Session(bank.observer) as session, session.begin():
        session.add(customer := Customer(credits=100, plan=bank.entry(3)))
        session.flush()
        key = customer.id

    async def get_session():
        async with AsyncSession(bank.engine) as session:
            yield session

    async def current(session: Annotated[AsyncSession, Depends(get_session)]):
        return await session.get_one(Customer, key, options=[selectinload(Customer.plan)])

    async def charge(
        customer: Annotated[Customer, Depends(current)],
        session: Annotated[AsyncSession, Depends(get_session)],
    ) -> list[int]:
        with bank.observer.begin() as other:
            other.execute(update(Customer).filter_by(id=key).values(credits=50))
        locked = await session.get_one(Customer, key, with_for_update=True)
        return [locked.credits, int(customer.plan.amount)]

    assert (await bank.call(charge)).json() == [50, 3]


@contextmanager
def flask_host(database, gid, replica, routing):
    bank = Bank(database, gid, is_async=False)
    host, app = Host(bank, replica, routing), flask.Flask(__name__)
    session = scoped_session(host.sessions)
    app.before_request(lambda: host.note(flask.request.get_data()))
    app.after_request(lambda response: host.note(flask.request.get_data()) or response)
    app.teardown_request(lambda _: host.note("teardown") or session.remove())
    yield host, app, session
    bank.engine.dispose()


@pytest.mark.parametrize("routing", ["none", "replica"])
def test_flask(database, gid, replica, routing):
    with flask_host(database, gid, replica, routing) as (host, app, session):
        bank = host.bank

        def debit(move: Move) -> Booked:
            return host.work(session, move)

        @app.post("/route")
        def route():
            result = debit(Move.model_validate(flask.request.json))
            session.commit()
            return result.model_dump(by_alias=True)

        handlers = Handlers(verifier=UNVERIFIED, barrier=bank.barrier, session=session)
        app.route("/step")(handlers.handler(debit))

        def observe(path):
            bank.gid += "+"
            host.hooks.clear()
            sent = app.test_client().post(path, query_string=ids(bank.gid), data=BODY, headers=JSON)
            return sent.status_code, sent.json, bank.amounts(), host.hooks.copy()

        assert observe("/step") == observe("/route")
        assert bank.amounts() == [3]
