"""Messages, which the cluster repeats until each receiver has succeeded."""

from collections.abc import Sequence
from typing import TypeVar

from . import _checks, _coordinator
from ._cluster import Cluster, public_errors
from ._json import Object
from ._on_commit import LocalWork, Sending, checked_id
from ._options import MessageOptions, body_of
from ._outbox import Identity
from ._steps import Step, returned_steps, wire_steps

S = TypeVar("S")


def body(cluster: Cluster, gid: str, steps: Sequence[Step], options: MessageOptions) -> Object:
    return body_of("msg", gid, options, MessageOptions, cluster.receipts) | _wire(cluster, steps)


def _wire(cluster: Cluster, steps: Sequence[Step]) -> Object:
    steps = list(steps)
    _checks.require(
        all(step.compensate is None and not step.after for step in steps),
        "a message's step takes neither compensate nor after",
    )
    return wire_steps(steps, cluster.receipts)


async def send(cluster: Cluster, message: Object) -> None:
    with public_errors():
        await _coordinator.submit(cluster, message)


async def on_commit(
    cluster: Cluster,
    message_id: str,
    local: LocalWork[S, Sequence[Step]],
    check_back: str,
    options: MessageOptions,
) -> bool:
    key = checked_id(message_id, options)
    head = body_of("msg", key, options, MessageOptions, cluster.receipts)
    head["query_prepared"] = _checks.text(check_back, "check_back")
    sending = Sending(
        cluster,
        Identity.MESSAGE,
        key,
        local,
        lambda steps: head | _wire(cluster, returned_steps(steps)),
    )
    await sending.run()
    return not sending.is_repeat
