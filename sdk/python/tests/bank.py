"""A FastAPI service with a ledger, on a blocking or an async engine."""

from contextlib import contextmanager
from decimal import Decimal

import httpx
from fastapi import FastAPI
from sqlalchemy import JSON, Numeric, String, create_engine, select
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, Session, mapped_column, relationship

from assent import UNVERIFIED
from assent.fastapi import BranchRouter
from assent.sqlalchemy import AsyncBarrier, Barrier


class Base(DeclarativeBase):
    pass


class Entry(Base):
    __tablename__ = "entry"
    id: Mapped[int] = mapped_column(primary_key=True)
    gid: Mapped[str] = mapped_column(String(100))
    amount: Mapped[Decimal] = mapped_column(Numeric(50, 24))


class Note(Base):
    __tablename__ = "note"
    id: Mapped[int] = mapped_column(primary_key=True)
    entry_id: Mapped[int]
    entry: Mapped[Entry] = relationship(primaryjoin="foreign(Note.entry_id) == Entry.id")
    tags = mapped_column(JSON)
    marks = mapped_column(JSON)
    counts = mapped_column(JSON)


class Versioned(Base):
    __tablename__ = "versioned"
    gid: Mapped[str] = mapped_column(String(100), primary_key=True)
    cents: Mapped[int]
    version: Mapped[int] = mapped_column()
    __mapper_args__ = {"version_id_col": version}  # noqa: RUF012


def amounts(engine, gid):
    with engine.connect() as connection:
        query = select(Entry.amount).where(Entry.gid == gid).order_by(Entry.id)
        return list(connection.scalars(query))


@contextmanager
def without_scans(engine):
    """Fail on a scan of a large barrier table (test/sdk/databases/measured-postgresql.ts)."""
    if engine.name != "postgresql":
        yield
        return
    with engine.begin() as connection:
        connection.exec_driver_sql("SELECT fill_barrier()")
    yield
    with engine.begin() as connection:
        scans = connection.exec_driver_sql("SELECT barrier_scans()").scalar()
    assert not scans, scans


def ids(gid, op="action"):
    if op == "msg":
        return {"gid": gid, "trans_type": "msg", "branch_id": "00", "op": op}
    kind = "tcc" if op in ("try", "confirm", "cancel") else "saga"
    return {"gid": gid, "trans_type": kind, "branch_id": "01", "op": op}


class Bank:
    def __init__(self, database, gid, *, is_async, **options):
        self.name, self.observer, url = database
        self.gid = gid
        self.is_async = is_async
        if is_async:
            self.engine = create_async_engine(url, **options)
        else:
            self.engine = create_engine(self.observer.url, **options)
        self.barrier = (AsyncBarrier if is_async else Barrier)(self.engine)
        self.router = BranchRouter(verifier=UNVERIFIED, barrier=self.barrier)
        self.app = FastAPI()
        self._paths = 0

    async def __aenter__(self):
        return self

    async def __aexit__(self, *_):
        leaked = self.engine.pool.checkedout()
        await self.engine.dispose() if self.is_async else self.engine.dispose()
        assert leaked == 0

    def entry(self, amount=1):
        return Entry(gid=self.gid, amount=amount)

    def book(self, session, amount=1):
        session.add(self.entry(amount))
        session.flush()

    def amounts(self):
        return amounts(self.observer, self.gid)

    async def send(self, path, op="action", content="{}", headers=None):
        self.app.include_router(self.router)
        async with httpx.AsyncClient(transport=httpx.ASGITransport(self.app)) as http:
            url = f"http://127.0.0.1{path}"
            return await http.post(url, params=ids(self.gid, op), content=content, headers=headers)

    async def call(self, handler, op="action", content="{}", **options):
        self._paths += 1
        self.router.handler(f"/{self._paths}", **options)(handler)
        return await self.send(f"/{self._paths}", op, content)

    async def run(self, work, op="action", **options):
        """Call a handler that passes its session to `work`."""

        def blocking(session: Session):
            return work(session)

        async def asynchronous(session: AsyncSession):
            return await session.run_sync(work)

        return await self.call(asynchronous if self.is_async else blocking, op, **options)

    async def check_retried(self, response, message):
        """The call has left nothing, has named the mistake, and its repaired repeat runs."""
        assert response.status_code == 500
        assert message in response.json()["message"]
        assert self.amounts() == []
        assert (await self.run(self.book)).status_code == 200
        assert self.amounts() == [1]
