"""The sellers' wallets. The barrier makes each change take effect once."""

import os

from assent import RefusalError
from assent.sqlalchemy import AsyncBarrier
from assent.workflows import step
from sqlalchemy import BigInteger, make_url, select
from sqlalchemy.dialects.postgresql import insert
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine
from sqlalchemy.orm import DeclarativeBase, Mapped, mapped_column

from model import CENTS_MAX, Amount

PAGE_SIZE = int(os.environ.get("PAGE_SIZE", "1000"))

url = make_url(os.environ.get("DATABASE_URL", "postgres://localhost/marketplace"))
engine = create_async_engine(url.set(drivername="postgresql+asyncpg"))
barrier = AsyncBarrier(engine)


class Base(DeclarativeBase):
    pass


class Wallet(Base):
    __tablename__ = "wallets"
    seller: Mapped[str] = mapped_column(primary_key=True)
    cents: Mapped[int] = mapped_column(BigInteger)


async def deposit(amount: Amount, session: AsyncSession) -> None:
    await session.execute(
        insert(Wallet)
        .values(seller=amount.seller, cents=amount.cents)
        .on_conflict_do_update(
            index_elements=[Wallet.seller], set_={"cents": Wallet.cents + amount.cents}
        )
    )


# The seller may withdraw the money at once, so a credit cannot be undone.
@step(pivot=True, barrier=barrier)
async def credit(amount: Amount, session: AsyncSession) -> None:
    await deposit(amount, session)


@step(compensate=deposit, barrier=barrier)
async def debit(amount: Amount, session: AsyncSession) -> None:
    wallet = await session.get(Wallet, amount.seller, with_for_update=True)
    if wallet is None or wallet.cents < amount.cents:
        raise RefusalError("insufficient funds")
    wallet.cents -= amount.cents


@step(read_only=True)
async def next_page(last_seller: str) -> list[Amount]:
    query = select(Wallet).where(Wallet.seller > last_seller, Wallet.cents > 0)
    async with AsyncSession(engine) as session:
        wallets = await session.scalars(query.order_by(Wallet.seller).limit(PAGE_SIZE))
        return [Amount(seller=one.seller, cents=min(one.cents, CENTS_MAX)) for one in wallets]
