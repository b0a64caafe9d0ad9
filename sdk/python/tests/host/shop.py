"""An ordinary service: tenants, a cache, an audit log, jobs, error reports and traces."""

import logging
import os
from concurrent.futures import ThreadPoolExecutor
from functools import lru_cache

import sentry_sdk
from celery import Celery
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from pydantic import BaseModel
from sqlalchemy import create_engine, text
from sqlalchemy.orm import sessionmaker

from assent import RefusalError
from assent.sqlalchemy import Barrier


class Nowhere(sentry_sdk.Transport):
    def capture_envelope(self, envelope):
        pass


sentry_sdk.init("http://key@127.0.0.1:1/1", transport=Nowhere, traces_sample_rate=1)
trace.set_tracer_provider(TracerProvider())

engine, audit_engine = create_engine(os.environ["SHOP_URL"]), create_engine(os.environ["AUDIT_URL"])
Sessions = sessionmaker(engine)
# Each tenant's schema has this table.
barrier = Barrier(Sessions, table="tenant_barrier")
jobs = Celery(broker=f"sqla+{os.environ['SHOP_URL']}")
writer = ThreadPoolExecutor(1)


def audit(line):
    with audit_engine.begin() as connection:
        connection.execute(text("INSERT INTO audit VALUES (:line)"), {"line": line})


class DatabaseLog(logging.Handler):
    def emit(self, record):
        audit(record.getMessage())


logging.getLogger("assent").addHandler(DatabaseLog())


class Move(BaseModel):
    account: str
    cents: int


def use_tenant(session, tenant):
    session.execute(text("SELECT set_config('search_path', :tenant, true)"), {"tenant": tenant})


@lru_cache
def overdraft():
    with audit_engine.connect() as connection:
        return connection.scalar(text("SELECT 0"))


@jobs.task
def send_receipt(key):
    statement = text("INSERT INTO receipt VALUES (:key)")
    Barrier(engine).once(key, lambda session: session.execute(statement, {"key": key}))


def book(session, move, call):
    with trace.get_tracer("shop").start_as_current_span("book"):
        writer.submit(audit, f"{call.op} of {call.gid}")
        cents = -move.cents if call.op == "compensate" else move.cents
        update = text("UPDATE account SET cents = cents + :cents WHERE id = :id RETURNING cents")
        balance = session.scalar(update, {"cents": cents, "id": move.account})
        if balance is None or balance < overdraft():
            audit("declined")
            raise RefusalError("declined")
        session.commit()
        # Twice, as a broker may deliver it.
        for _ in range(2):
            send_receipt.delay(call.derive_gid("receipt"))


def visit():
    writer.submit(audit, "visit").result()
    return "ok"
