"""`npm run test:python-sdk` starts the databases, and names them in the environment."""

import os
import uuid

import pytest
from bank import Bank, Base
from sqlalchemy import create_engine, make_url, text

from assent.sqlalchemy import Barrier
from assent.testing import Node

DRIVERS = {
    "POSTGRESQL": ("postgresql+psycopg", "postgresql+asyncpg"),
    "MARIADB": ("mysql+pymysql", "mysql+aiomysql"),
}
PAY = {
    "POSTGRESQL": "RETURNS int LANGUAGE sql AS"
    " 'INSERT INTO entry (gid, amount) VALUES (payee, 1) RETURNING 1'",
    "MARIADB": "RETURNS int BEGIN INSERT INTO entry (gid, amount) VALUES (payee, 1); RETURN 1; END",
}
"""A function that writes."""


@pytest.fixture(scope="session")
def anyio_backend():
    return "asyncio"


@pytest.fixture(scope="module")
def module_node():
    """For long skips, all through which the shared node would retry what other files have left."""
    with Node() as node:
        yield node


@pytest.fixture
def gid():
    return f"test-{uuid.uuid4()}"


@pytest.fixture(scope="session", params=list(DRIVERS))
def database(request):
    """Its name, a blocking engine, and the URL for an async one."""
    url = make_url(os.environ[f"ASSENT_TEST_{request.param}"])
    blocking, asynchronous = (url.set(drivername=name) for name in DRIVERS[request.param])
    engine = create_engine(blocking)
    Base.metadata.create_all(engine)
    with engine.begin() as connection:
        connection.execute(text(f"CREATE OR REPLACE FUNCTION pay(payee text) {PAY[request.param]}"))
    Barrier(engine).create_table()
    yield request.param, engine, asynchronous
    engine.dispose()


@pytest.fixture(params=["blocking", "async"])
async def bank(request, database, gid):
    async with Bank(database, gid, is_async=request.param == "async") as one:
        yield one


@pytest.fixture
async def async_bank(database, gid):
    async with Bank(database, gid, is_async=True) as one:
        yield one
