"""The SDK replaces nothing of its host. Only a new process has not imported it yet."""

import os
import subprocess
import sys

PROGRAM = """
import asyncio, concurrent.futures.thread, multiprocessing.queues, os, queue, sys
import django.db.backends.postgresql.base, fastapi, flask, sqlalchemy.ext.asyncio, sqlalchemy.orm

HOSTS = {*sys.stdlib_module_names, "django", "fastapi", "flask", "sqlalchemy", "starlette"}

def functions():
    modules = [one for name, one in sys.modules.items() if name.partition(".")[0] in HOSTS]
    classes = [one for m in modules for one in vars(m).values() if issubclass(type(one), type)]
    members = ((owner, *item) for owner in modules + classes for item in vars(owner).items())
    return {(id(owner), name): value for owner, name, value in members if callable(value)}

url = sqlalchemy.make_url(os.environ["ASSENT_TEST_POSTGRESQL"])
engine = sqlalchemy.create_engine(url.set(drivername="postgresql+psycopg"))
before = functions()

import assent.django, assent.flask
from bank import Bank

bank = Bank(("", engine, None), "unpatched", is_async=False)
bank.barrier.create_table()
assert asyncio.run(bank.run(lambda session: session.commit())).status_code == 200
changed = [key[1] for key, value in functions().items() if before.get(key, value) is not value]
assert len(before) > 10_000 and changed == [], changed
assert not engine.dispatch.before_cursor_execute
assert not sqlalchemy.orm.Session().dispatch.before_attach
"""


def test_the_standard_library_and_the_orms_are_unpatched_after_a_call():
    subprocess.run([sys.executable, "-c", PROGRAM], cwd=os.path.dirname(__file__), check=True)
