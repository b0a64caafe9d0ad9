"""A program lists its workflows."""

import pytest
from stage import running

from assent import AsyncClient, Client, Signal, State, Workflow, _listing
from assent.workflows import Flow, workflow

GO = Signal("go", bool)


@workflow("invoice")
async def invoice(flow: Flow, count: int) -> None:
    if count == 2:
        flow.continue_as_new(1)
    if count:
        await flow.wait_for(GO)


@pytest.fixture(scope="module")
def url(module_node):
    with running(module_node, invoice) as tester:
        for count in range(3):
            labels = {"team": "R&D + é=1", "count": str(count)}
            tester.start(invoice, count, gid=f"invoice-{count}", labels=labels)
        tester.start(invoice, 0, gid="invoice-3", labels={"team": "sales"})
        other = {"queue": "nobody", "labels": {"team": "sales"}}
        tester.client.start_workflow(Workflow("other"), "other-1", None, **other)
    return module_node.url


@pytest.mark.parametrize(
    ("workflow", "options", "gids"),
    [
        (invoice, {}, "invoice-3 invoice-2 invoice-1 invoice-0"),
        (invoice, {"labels": {"team": "R&D + é=1"}}, "invoice-2 invoice-1 invoice-0"),
        (invoice, {"labels": {"team": "R&D + é=1", "count": "1"}}, "invoice-1"),
        (invoice, {"states": [State.RUNNING]}, "invoice-2 invoice-1"),
        (invoice, {"states": [State.SUCCEEDED]}, "invoice-3 invoice-0"),
        (None, {"labels": {"team": "sales"}}, "other-1 invoice-3"),
        (Workflow("absent"), {}, ""),
    ],
)
@pytest.mark.anyio
async def test_both_clients_list_every_page(url, monkeypatch, workflow, options, gids):
    monkeypatch.setattr(_listing, "_PAGE_SIZE", 2)
    with Client(url) as client:
        listed = list(client.list_workflows(workflow, **options))
    assert [one.gid for one in listed] == gids.split()
    async with AsyncClient(url) as client:
        assert [one async for one in client.list_workflows(workflow, **options)] == listed


def test_a_summary_has_the_state_and_the_labels(url):
    with Client(url) as client:
        [waiting] = client.list_workflows(labels={"count": "1"})
        [done] = client.list_workflows(labels={"count": "0"})
    assert (waiting.name, waiting.state, waiting.finished) == ("invoice", State.RUNNING, None)
    assert (done.state, done.labels["count"], done.is_stuck) == (State.SUCCEEDED, "0", False)
    assert done.created <= done.finished


@pytest.mark.parametrize(
    "options", [{"labels": {"a": "1,b"}}, {"labels": {"a": ""}}, {"states": []}]
)
def test_a_filter_that_would_match_more_is_rejected(url, options):
    with Client(url) as client, pytest.raises(ValueError, match=r"label|states"):
        client.list_workflows(**options)
