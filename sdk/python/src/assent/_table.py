"""The barrier's table, which all SDKs share (docs/internals/protocol.md §10.1)."""

import re
import secrets
import string
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager
from typing import Any, NamedTuple, Protocol

from ._branch import Branch
from ._checks import require
from ._errors import BarrierError, OngoingError, UsageError

DEFAULT_NAME = "dtm_barrier.barrier"
DIALECTS = ("postgresql", "mysql", "mariadb")
SENT, STARTED = "01-sent", "01-started"
"""The barrier ids of identity rows."""
INCOMPLETE = "incomplete"
"""Begins the reason of a row whose call has not ended. Every SDK fails if it finds one."""

_KEY = "gid, branch_id, op, barrier_id"
_WHERE = "WHERE gid = :gid AND branch_id = :branch_id AND op = :op AND barrier_id = :barrier_id"
_CHARS_MAX = {"gid": 128, "branch_id": 128, "op": 45, "trans_type": 45}
_DATABASE_KEY = {"gid": "", "branch_id": "00", "op": "database", "barrier_id": "01"}
"""No transaction has the empty gid, and pruning begins after it."""
_TOKEN_CHARS = 22
_LOCK_WAIT_SECONDS = 1
_AUTOCOMMIT = "the barrier's connection is in autocommit mode. Use an engine without autocommit"


class Sql(Protocol):
    """An open transaction. Parameters look like `:name`."""

    @property
    def is_mysql(self) -> bool: ...

    async def execute(self, statement: str, values: Mapping[str, str]) -> int:
        """Return the number of rows that it has changed."""

    async def fetch(self, statement: str, values: Mapping[str, str]) -> Sequence[Sequence[Any]]: ...


class DeadlockError(BarrierError):
    """The database has ended a statement of the barrier to resolve a conflict."""


class Stored(NamedTuple):
    trans_type: str
    age: float | None
    """In seconds. None if the table does not record it."""


def new_token() -> str:
    alphabet = string.ascii_letters + string.digits
    return "".join(secrets.choice(alphabet) for _ in range(_TOKEN_CHARS))


def check_name(table: str) -> str:
    pattern = r"[A-Za-z_]\w*(\.[A-Za-z_]\w*)?"
    require(re.fullmatch(pattern, table, re.ASCII), "a table's name is like bank.barrier")
    return table


def barrier_schema(dialect: str, table: str = DEFAULT_NAME) -> list[str]:
    """Return the statements that create the barrier's table, for a migration."""
    require(dialect in DIALECTS, f"the dialect must be one of {DIALECTS}, not {dialect!r}")
    return schema(check_name(table), is_mysql=dialect != "postgresql")


async def qualified(sql: Sql, name: str) -> str:
    """Add the schema in which this transaction finds the table."""
    if sql.is_mysql:
        statement, values = "SELECT CONCAT('`', REPLACE(DATABASE(), '`', '``'), '`')", {}
    else:
        schema_name = "CAST(CAST(relnamespace AS regnamespace) AS text)"
        statement = f"SELECT {schema_name} FROM pg_class WHERE oid = to_regclass(:name)"
        values = {"name": name}
    found = await sql.fetch(statement, values)
    return f"{found[0][0]}.{name}" if found and found[0][0] else name


def schema(name: str, *, is_mysql: bool) -> list[str]:
    columns = ", ".join(
        f"{column} VARCHAR({_CHARS_MAX.get(column, 45)}) NOT NULL DEFAULT ''"
        for column in ("trans_type", "gid", "branch_id", "op", "barrier_id", "reason")
    )
    statements = [f"CREATE SCHEMA IF NOT EXISTS {name.partition('.')[0]}"] if "." in name else []
    if is_mysql:
        return [
            *statements,
            f"CREATE TABLE IF NOT EXISTS {name} (id BIGINT AUTO_INCREMENT PRIMARY KEY, {columns},"
            " create_time DATETIME DEFAULT CURRENT_TIMESTAMP,"
            " update_time DATETIME DEFAULT CURRENT_TIMESTAMP, result MEDIUMTEXT,"
            f" KEY (create_time), UNIQUE KEY uniq_barrier ({_KEY}))"
            " ENGINE = InnoDB DEFAULT CHARSET = utf8mb4 COLLATE = utf8mb4_bin",
        ]
    # dtm's Go client names the constraint, and a schema can have only one of that name.
    constraint = "CONSTRAINT uniq_barrier " if name == DEFAULT_NAME else ""
    return [
        # IF NOT EXISTS fails when several instances start at once.
        "SELECT pg_advisory_xact_lock(hashtext('assent.barrier'))",
        *statements,
        f"CREATE TABLE IF NOT EXISTS {name} (id BIGSERIAL PRIMARY KEY, {columns},"
        " create_time TIMESTAMPTZ DEFAULT now(), update_time TIMESTAMPTZ DEFAULT now(),"
        f" result TEXT, {constraint}UNIQUE ({_KEY}))",
    ]


class Rows:
    """The rows of one branch, in one transaction."""

    def __init__(self, sql: Sql, name: str, branch: Branch) -> None:
        self._sql = sql
        self._name = name
        self.branch = branch
        # The database would change such ids, so they could collide.
        for column, chars_max in _CHARS_MAX.items():
            value = getattr(branch, column)
            if not 0 < len(value) <= chars_max or (sql.is_mysql and value.endswith(" ")):
                raise BarrierError(
                    f"the {column} needs 1 to {chars_max} characters,"
                    " and on MySQL no space at its end"
                )

    def of(self, branch: Branch) -> "Rows":
        """Return the rows of another branch in this transaction."""
        return Rows(self._sql, self._name, branch)

    @asynccontextmanager
    async def waiting_briefly(self) -> AsyncIterator[None]:
        """Raise `OngoingError` instead of holding a connection while a row stays locked."""
        sql, before = self._sql, None
        if sql.is_mysql:
            [(before,)] = await sql.fetch("SELECT @@SESSION.innodb_lock_wait_timeout", {})
            await sql.execute(f"SET SESSION innodb_lock_wait_timeout = {_LOCK_WAIT_SECONDS}", {})
        else:
            await sql.execute(f"SET LOCAL lock_timeout = '{_LOCK_WAIT_SECONDS}s'", {})
        try:
            yield
        except Exception as error:
            if code_of(error) not in ("55P03", 1205):
                raise
            raise OngoingError(f"the local transaction of {self.branch.gid} is open") from None
        finally:
            # MySQL has no setting for one transaction, and the connection returns to its pool.
            if before is not None:
                await sql.execute(f"SET SESSION innodb_lock_wait_timeout = {int(before)}", {})

    async def check_transaction(self) -> None:
        """Ask the server, because each driver has its own ways to turn autocommit on."""
        with self._explained():
            if not self._sql.is_mysql:
                # It takes the lock of an insert, and fails outside a transaction.
                await self._sql.execute(f"LOCK TABLE {self._name} IN ROW EXCLUSIVE MODE", {})
                return
            [(is_autocommit,)] = await self._sql.fetch("SELECT @@autocommit", {})
        if is_autocommit:
            raise UsageError(_AUTOCOMMIT)

    async def insert(self, op: str, barrier_id: str, reason: str) -> str | None:
        """Insert a row, or else return the reason of the one that exists.

        It waits while another open transaction holds that row.
        """
        values = {"trans_type": self.branch.trans_type, "reason": reason}
        if await self._insert(self._key(op, barrier_id) | values):
            return None
        if (found := await self.reason(op, barrier_id)) is None:
            raise BarrierError(f"a row of {self.branch} can be neither inserted nor read")
        return found

    async def _insert(self, values: Mapping[str, str]) -> bool:
        into = (
            f"INTO {self._name} ({_KEY}, trans_type, reason)"
            " VALUES (:gid, :branch_id, :op, :barrier_id, :trans_type, :reason)"
        )
        if self._sql.is_mysql:
            statement = f"INSERT IGNORE {into}"
        else:
            statement = f"INSERT {into} ON CONFLICT ({_KEY}) DO NOTHING"
        with self._explained():
            return await self._sql.execute(statement, values) == 1

    async def reason(self, op: str, barrier_id: str) -> str | None:
        reason = await self.read("reason", op, barrier_id)
        if not reason or not reason.startswith(INCOMPLETE):
            return reason
        if barrier_id in (SENT, STARTED):
            raise BarrierError(
                "a statement, such as COMMIT or DDL, has committed a part of the transaction with"
                f" the id {self.branch.gid}, and nothing was sent. Undo that part, and delete the"
                f" row in {self._name} with that gid and the barrier_id {barrier_id}"
            )
        raise BarrierError(
            f"a statement, such as COMMIT or DDL, has committed a part of the {op} of branch"
            f" {self.branch.branch_id} of {self.branch.gid}. Undo that part and delete its row"
            f" in {self._name}, or complete it and set the row's reason to '{op}'"
        )

    async def read(self, column: str, op: str, barrier_id: str) -> str | None:
        # On MySQL a plain read would begin the snapshot, so the work would miss what it waits for.
        lock = " LOCK IN SHARE MODE" if self._sql.is_mysql else ""
        statement = f"SELECT gid, branch_id, {column} FROM {self._name} {_WHERE}{lock}"
        with self._explained():
            found = await self._sql.fetch(statement, self._key(op, barrier_id))
        if not found:
            return None
        row = found[0]
        # dtm's script makes a table that ignores case, where the step Pay would skip pay.
        if (row[0], row[1]) != (self.branch.gid, self.branch.branch_id):
            raise BarrierError(
                f"the table takes another branch for {self.branch}. Run: ALTER TABLE {self._name}"
                " CONVERT TO CHARACTER SET utf8mb4 COLLATE utf8mb4_bin"
            )
        return None if row[2] is None else str(row[2])

    async def stored(self, op: str, barrier_id: str) -> Stored:
        """The database computes the age, so that no two clocks are compared."""
        age = "EXTRACT(EPOCH FROM clock_timestamp() - create_time)"
        if self._sql.is_mysql:
            age = "UNIX_TIMESTAMP() - UNIX_TIMESTAMP(create_time)"
        seconds = await self.read(age, op, barrier_id)
        trans_type = await self.read("trans_type", op, barrier_id) or ""
        return Stored(trans_type, None if seconds is None else float(seconds))

    async def owner(self) -> str:
        """Identify the connection's database on MySQL, if others may share the table.

        The table's own database has a constant, so that the table can move with a dump.
        """
        if not self._sql.is_mysql or "." not in self._name:
            return ""
        database = "CAST(LOWER(CONVERT(DATABASE() USING utf8mb4)) AS BINARY)"
        digest = f"LEFT(SHA2({database}, 256), 32)"
        statement = f"SELECT COALESCE(IF({database} = :schema, 'own', {digest}), '')"
        schema_name = self._name.rpartition(".")[0].strip("`").lower()
        [(owner,)] = await self._sql.fetch(statement, {"schema": schema_name})
        return str(owner)

    async def database_id(self, *, is_newest: bool = False) -> str | None:
        """Return the random id of the table (docs/internals/protocol.md §10.11).

        On MySQL, two transactions that have both locked the missing row would deadlock.
        """
        lock = " LOCK IN SHARE MODE" if is_newest and self._sql.is_mysql else ""
        statement = f"SELECT reason FROM {self._name} {_WHERE}{lock}"
        with self._explained():
            found = await self._sql.fetch(statement, _DATABASE_KEY)
        return str(found[0][0]) if found else None

    async def create_database_id(self) -> str:
        """Return the id that exists by now."""
        await self._insert(_DATABASE_KEY | {"trans_type": "database", "reason": new_token()})
        if (found := await self.database_id(is_newest=True)) is None:
            raise BarrierError("the database's id can be neither inserted nor read")
        return found

    async def complete(
        self, barrier_id: str, open_reason: str, result: str | None, *, reason: str | None = None
    ) -> None:
        """Replace `open_reason`, by default with the op. Raise if the row is gone."""
        op = self.branch.op
        values = self._key(op, barrier_id) | {"reason": reason or op, "open": open_reason}
        changes = "reason = :reason"
        # dtm's table has no column for results.
        if result is not None:
            changes += ", result = :result"
            values["result"] = result
        statement = f"UPDATE {self._name} SET {changes} {_WHERE} AND reason = :open"
        with self._explained():
            count = await self._sql.execute(statement, values)
        if count != 1:
            raise BarrierError(
                "the transaction was rolled back before its work had returned, as by a deadlock"
                " that was swallowed"
            )

    def _key(self, op: str, barrier_id: str) -> dict[str, str]:
        return {
            "gid": self.branch.gid,
            "branch_id": self.branch.branch_id,
            "op": op,
            "barrier_id": barrier_id,
        }

    @contextmanager
    def _explained(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:
            match code_of(error):
                case "40001" | "40P01" | 1213:
                    raise DeadlockError("a statement of the barrier has lost a conflict") from error
                case "25P01":
                    raise UsageError(_AUTOCOMMIT) from error
                case "42P01" | "3F000" | 1146 | 1049:
                    message = (
                        f"the table {self._name} is missing. Call the barrier's create_table()"
                    )
                case "42703" | 1054:
                    kind = "MEDIUMTEXT" if self._sql.is_mysql else "TEXT"
                    message = (
                        f"results need a column. Run: ALTER TABLE {self._name} ADD result {kind}"
                    )
                case "25P02":
                    message = "an SQL error was swallowed, so PostgreSQL rolls the transaction back"
                case _:
                    raise
            raise BarrierError(message) from error


def code_of(error: Exception) -> object:
    """Return MySQL's error number or PostgreSQL's SQLSTATE from an ORM's exception."""
    cause = getattr(error, "orig", None) or error.__cause__ or error
    if cause.args and isinstance(cause.args[0], int):
        return cause.args[0]
    if cause.args and isinstance(cause.args[0], dict):
        return cause.args[0].get("C")  # pg8000 passes on the fields of the server's message.
    return getattr(cause, "sqlstate", None) or getattr(cause, "pgcode", None)
