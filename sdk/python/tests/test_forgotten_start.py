"""The handle of a start on commit, after the cluster's retention."""

import httpx
import pytest

from assent import AsyncClient, OutcomeUnknownError, Workflow

pytestmark = pytest.mark.anyio

CLOSED = "http://127.0.0.1:1"


async def test_a_forgotten_workflow_has_an_unknown_outcome(async_bank, assent_node):
    async def forget(request):
        if "gid" in request.url.params:
            request.url = request.url.copy_set_param("gid", "forgotten")

    async def save(_):
        return None

    async with httpx.AsyncClient(event_hooks={"request": [forget]}) as http:
        handle = await AsyncClient(assent_node.url, http=http).start_workflow_on_commit(
            Workflow("order"),
            async_bank.gid,
            save,
            callback=CLOSED,
            barrier=async_bank.barrier,
            check_back=CLOSED,
        )
        for read in (handle.result, handle.status, handle.progress):
            with pytest.raises(OutcomeUnknownError):
                await read()
