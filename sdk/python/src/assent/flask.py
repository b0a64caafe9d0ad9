"""Handlers for Flask, with a barrier of `assent.sqlalchemy`."""

from collections.abc import Callable
from typing import Any

import httpx
from flask import Response, request
from werkzeug.exceptions import RequestEntityTooLarge

from ._barrier import SyncBaseBarrier
from ._http import METHODS, NotAcceptedError
from ._signatures import Unverified, Verifier
from ._views import Serve, Views, target_of

__all__ = ["Handlers"]


class Handlers(Views[Response]):
    """Makes views that verify a call's signature, and run a function under the barrier.

    With a `scoped_session` as `session`, such as `db.session` of Flask-SQLAlchemy, the barrier runs
    in its transaction.
    """

    def __init__(
        self,
        *,
        verifier: Verifier | Unverified,
        barrier: SyncBaseBarrier[Any] | None,
        session: object = None,
    ) -> None:
        super().__init__(verifier=verifier, barrier=barrier)
        self._session = session

    def _view(self, serve: Serve) -> Callable[..., Response]:
        def view(**path_params: object) -> Response:
            gate, new_attempt = self._gate.for_request(request.environ)
            attempt = new_attempt(
                httpx.Headers(list(request.headers), "latin-1"), path_params, self._session
            )
            target = target_of(request.environ, request.script_root + request.path)
            sent = self._respond(gate, serve, attempt, request.method, target, _read)
            return Response(sent.body, sent.status, dict(sent.headers), "application/json")

        # The default of `route`. A check-back, and a step without a payload, are a GET.
        vars(view).update(methods=METHODS, assent_session=self._session)
        return view


def _read(bytes_max: int) -> bytes:
    """Not from the stream, which a hook or an error reporter may have read."""
    request.max_content_length = bytes_max
    try:
        return request.get_data()
    except RequestEntityTooLarge:
        raise NotAcceptedError(413, "the body is too large") from None
