"""Deletes the barrier rows of transactions that the cluster no longer needs.

A gid counts as unknown only if the expected cluster, with a quorum and outside a quarantine, has
told a caller who may see every gid. The rows of a gid go together, or a reused gid could run an
action and skip its compensation. The rows of an id stay while the cluster needs the attempt that
has committed, and while the id waits for a repair.
"""

import math
import sys
from dataclasses import dataclass
from typing import Any

from typing_extensions import Required, TypedDict

from . import _checks
from ._barrier import Core
from ._checks import Duration
from ._cluster import Cluster, public_errors
from ._errors import Reason, RejectedError, UsageError
from ._outbox import Identity, attempt_gid_of
from ._table import INCOMPLETE

_DAY = 86_400
_BATCH_GIDS = 200


class PruneOptions(TypedDict, total=False):
    cluster_id: Required[str]
    """As in `GET /v1/members`. A restore changes it, so keep it in your configuration."""
    older_than: Duration
    """How long a repeated gid must still be recognized. At least a day. Default: 90 days."""
    gids_max: int
    """Ends the call after it has looked at this many gids. Default: the whole table."""
    after: str | None
    """The `next` of an earlier call."""


@dataclass(frozen=True)
class PruneResult:
    deleted_rows: int
    kept_gids: int
    """The gids that are old enough, but that the cluster still needs."""
    next: str | None
    """Where to go on, if `gids_max` has ended the call."""


async def prune(cluster: Cluster, core: Core[Any], options: PruneOptions) -> PruneResult:
    if unknown := options.keys() - PruneOptions.__annotations__.keys():
        raise TypeError(f"pruning has no option {min(unknown)}")
    cluster_id = _checks.text(options.get("cluster_id", ""), "cluster_id")
    seconds = math.ceil(_checks.seconds(options.get("older_than", 90 * _DAY), "older_than"))
    gids_max = options.get("gids_max", sys.maxsize)
    _checks.require(seconds >= _DAY, "older_than must be at least a day")
    _checks.require(gids_max >= 1, "gids_max must be at least 1")
    core.check_outside_transaction()
    is_old = f"create_time < now() - INTERVAL '{seconds}' SECOND"
    deleted, kept, after = 0, 0, options.get("after") or ""
    with public_errors():
        await _check_cluster(cluster, cluster_id)
        for left in range(gids_max, 0, -_BATCH_GIDS):
            count = min(left, _BATCH_GIDS)
            # It walks the unique index, which begins with the gid.
            async with core.database.begin() as sql:
                batch = await sql.fetch(
                    f"SELECT gid, MIN(CASE WHEN {is_old} THEN 1 ELSE 0 END) FROM {core.table}"
                    f" WHERE gid > :after GROUP BY gid ORDER BY gid LIMIT {count}",
                    {"after": after},
                )
            old = [gid for gid, are_all_old in batch if are_all_old]
            needed = {
                key
                for key, token in await _identities_of(core, old)
                if token.startswith(INCOMPLETE)
                or await _is_needed(cluster, attempt_gid_of(key, token))
            }
            unneeded = [
                gid for gid in old if gid not in needed and not await _is_needed(cluster, gid)
            ]
            kept += len(old) - len(unneeded)
            if unneeded:
                await _check_cluster(cluster, cluster_id)
                deleted += await _delete(core, unneeded, is_old)
            if len(batch) < count:
                return PruneResult(deleted, kept, None)
            after = batch[-1][0]
    return PruneResult(deleted, kept, after)


async def _check_cluster(cluster: Cluster, cluster_id: str) -> None:
    caller = await cluster.get("../../v1/whoami")
    if caller.get("gidPrefix", "") is not None or "txn:read" not in caller.get("permissions", ()):
        raise UsageError("pruning needs a token with the role viewer, and no gid prefix")
    if (found := (await cluster.get("../../v1/members")).get("clusterId")) != cluster_id:
        raise UsageError(
            f"the cluster's id is {found}, not {cluster_id}. Another or a restored cluster does"
            " not know the transactions of these rows"
        )
    overview = await cluster.get("../../v1/overview")
    if (overview.get("stale"), overview.get("cluster", {}).get("quarantined")) != (False, False):
        why = "the cluster is in quarantine or has no quorum, so nothing more was pruned"
        raise RejectedError(why, Reason.UNAVAILABLE)


async def _is_needed(cluster: Cluster, gid: str) -> bool:
    """A remembered gid cannot run again. If it has left effects, its rows show which."""
    found = (await cluster.get(cluster.query_route(gid))).get("transaction", {})
    if found is not None:
        is_settled = found.get("status") == "succeed" or found.get("outcome") == "none"
        if not (found.get("expired") is True and is_settled):
            return True
    # A child's gid begins with its parent's, which could start it again.
    parent = gid.rpartition("~")[0]
    return parent != "" and await _is_needed(cluster, parent)


async def _identities_of(core: Core[Any], gids: list[str]) -> list[tuple[str, str]]:
    """Return the ids among these gids, each with the token of its attempt that has committed."""
    if not gids:
        return []
    values = {f"gid{at}": gid for at, gid in enumerate(gids)}
    names = ", ".join(f":{name}" for name in values)
    identities = ", ".join(f"'{one.value}'" for one in Identity)
    where = f"gid IN ({names}) AND barrier_id IN ({identities})"
    async with core.database.begin() as sql:
        found = await sql.fetch(f"SELECT gid, reason FROM {core.table} WHERE {where}", values)
    return [(key, token) for key, token in found]


async def _delete(core: Core[Any], gids: list[str], is_old: str) -> int:
    """Also compare the bytes, because the collation may take a needed gid for one of these."""
    values = {f"gid{at}": gid for at, gid in enumerate(gids)}
    names = ", ".join(f":{name}" for name in values)
    exact = ", ".join(f"'{gid.encode().hex()}'" for gid in gids)
    async with core.database.begin() as sql:
        in_hex = (
            "LOWER(HEX(CONVERT(gid USING utf8mb4)))"
            if sql.is_mysql
            else "encode(convert_to(gid, 'UTF8'), 'hex')"
        )
        where = f"gid IN ({names}) AND {in_hex} IN ({exact}) AND {is_old}"
        return await sql.execute(f"DELETE FROM {core.table} WHERE {where}", values)
