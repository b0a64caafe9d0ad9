"""An ORM is guarded even if the application never imports the SDK's module for it."""

import subprocess
import sys

import pytest

PROGRAM = """
import os, sys, django, sqlalchemy
from django.conf import settings
from django.db import connection
from django.test import RequestFactory
from assent import UNVERIFIED

own, gid = sys.argv[1:]
url = sqlalchemy.make_url(os.environ["ASSENT_TEST_POSTGRESQL"]).set(drivername="postgresql+psycopg")
engine = sqlalchemy.create_engine(url)
settings.configure(DATABASES={"default": {
    "ENGINE": "django.db.backends.postgresql", "NAME": url.database, "USER": url.username,
    "PASSWORD": url.password, "HOST": url.host, "PORT": url.port}})
django.setup()

def step(statement: str) -> None:
    if own == "django":
        with engine.begin() as other:
            other.exec_driver_sql(statement)
    else:
        connection.cursor().execute(statement)

if own == "django":
    from assent.django import Barrier, Handlers
    barrier = Barrier()
    view = Handlers(verifier=UNVERIFIED, barrier=barrier).handler(step)
    post = lambda path, body: view(RequestFactory().post(path, body, "application/json"))
else:
    import asyncio, fastapi, httpx
    from assent.fastapi import BranchRouter
    from assent.sqlalchemy import Barrier
    barrier, app = Barrier(engine), fastapi.FastAPI()
    (router := BranchRouter(verifier=UNVERIFIED, barrier=barrier)).handler("/")(step)
    app.include_router(router)
    http = httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://127.0.0.1")
    post = lambda path, body: asyncio.run(http.post(path, content=body))

barrier.create_table()
for branch, statement in enumerate(["SELECT 1", "CREATE TEMPORARY TABLE paid (n int)"], 1):
    response = post(f"/?gid={gid}&trans_type=saga&branch_id=0{branch}&op=action", f'"{statement}"')
    print(response.status_code, b"outside_barrier()" in response.content)
"""


@pytest.mark.parametrize("own", ["django", "sqlalchemy"])
def test_the_other_orm_only_reads(own, gid):
    command = [sys.executable, "-c", PROGRAM, own, gid]
    result = subprocess.run(command, capture_output=True, text=True, timeout=120)
    assert result.stdout.splitlines() == ["200 False", "500 True"], result.stderr
