"""The loyalty points of the shop, with FastAPI and SQLAlchemy on PostgreSQL."""

import logging
import os
from contextlib import asynccontextmanager

from fastapi import FastAPI
from opentelemetry import trace
from pydantic import BaseModel
from sqlalchemy import BigInteger, make_url
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from assent import Call, Keys, RefusalError, Verifier
from assent.fastapi import BranchRouter
from assent.sqlalchemy import AsyncBarrier

logging.basicConfig(filename="python.log", format="%(message)s", level=logging.INFO)
url = make_url(os.environ["DATABASE_URL"]).set(drivername="postgresql+asyncpg")
barrier = AsyncBarrier(create_async_engine(url))
verifier = Verifier(
    audience=os.environ["LOYALTY_URL"],
    keys=Keys.from_file("loyalty-keys.json"),
    callers="any",
)
steps = BranchRouter(verifier=verifier, barrier=barrier)


class Base(DeclarativeBase):
    pass


class Balance(Base):
    __tablename__ = "points"
    member: Mapped[str] = mapped_column(primary_key=True)
    points: Mapped[int] = mapped_column(BigInteger)


class Points(BaseModel):
    member: str
    points: int


@steps.handler("/redeem")
async def redeem(amount: Points, session: AsyncSession, call: Call) -> None:
    trace_id = trace.get_current_span().get_span_context().trace_id
    logging.info("serving %s in trace %032x", call.gid, trace_id)
    balance = await session.get_one(Balance, amount.member, with_for_update=True)
    # Writes before it checks, so that the refusal has something to roll back.
    balance.points -= amount.points
    await session.flush()
    if balance.points < 0:
        raise RefusalError("not enough points")


@steps.handler("/restore")
async def restore(amount: Points, session: AsyncSession) -> None:
    balance = await session.get_one(Balance, amount.member, with_for_update=True)
    balance.points += amount.points


@asynccontextmanager
async def lifespan(app: FastAPI):
    await barrier.create_table()
    yield


app = FastAPI(lifespan=lifespan)
app.include_router(steps)
