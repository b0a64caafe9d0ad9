"""The commands of the test service, and the SDK's values in the suite's terms."""

import inspect
import zlib
from contextlib import AsyncExitStack
from functools import partial
from typing import Any

from fastapi.concurrency import run_in_threadpool
from interpreter import ANY_2XX, PRESETS, signal_of, workflow_of

import assent
from assent import Step
from assent.sqlalchemy import AsyncBarrier
from assent.workflows import ReplayError, Worker

WAIT = 120
OPTIONS = {
    "name": "name",
    "labels": "labels",
    "headers": "headers",
    "waitResult": "wait_for_branches",
    "concurrencyKey": "concurrency_key",
    "concurrent": "concurrent",
    "retryLimit": "retry_limit",
    "requireReceipt": "require_receipt",
}
DURATIONS = {"timeoutMs": "timeout", "retryIntervalMs": "retry_interval", "delayMs": "delay"}


def options_of(given):
    options = {name: given[field] for field, name in OPTIONS.items() if field in given}
    options |= {name: given[field] / 1000 for field, name in DURATIONS.items() if field in given}
    return options | ({"on_conflict": "refuse"} if given.get("refusesIfHeld") else {})


def step_of(given):
    undo = given.get("compensate")
    rule, key = given.get("outcome"), given.get("idempotency")
    outcome = rule and assent.OutcomeRule(success=rule["success"], refusal=rule["failure"])
    proof = None if key is None or given.get("unproven") else ANY_2XX
    return Step(
        given["action"],
        given["payload"],
        compensate=assent.NO_COMPENSATION if undo == "" else undo,
        name=given.get("name", ""),
        require_receipt=given.get("requireReceipt"),
        after=given.get("after", ()),
        inputs={field: one["step"] + one["path"] for field, one in given.get("inputs", {}).items()},
        compensate_inputs=given.get("compensateInputs", {}),
        outcome=outcome or proof,
        compensate_outcome=proof if undo else None,
        idempotency=None
        if key is None
        else assent.Idempotency(refused_by=given.get("refusedBy", ()), **key),
    )


def status_of(status):
    return {
        "status": "running" if status.state is assent.State.RUNNING else status.state.value,
        "waitingFor": status.waiting_for,
        "error": status.error,
        "generation": status.generation,
        "activity": status.activity,
        "cancelled": status.is_cancelled,
        "committed": status.committed,
        "untakenSignals": status.untaken_signals,
        "pending": [
            {name: value for name, value in vars(one).items() if name != "until"}
            | {"untilMs": round(one.until.timestamp() * 1000) if one.until else 0}
            for one in status.pending
        ],
    }


async def call(method, *arguments, **options):
    if inspect.iscoroutinefunction(method):
        return await method(*arguments, **options)
    return await run_in_threadpool(method, *arguments, **options)


async def end_of(saga):
    try:
        await saga
    except assent.RolledBackError as error:
        why = error.failure
        refusal = {"step": why.step, "status": why.response_status, "body": why.response_body}
        return {"status": "rolled-back", "refusal": refusal}
    return {"status": "succeeded"}


def message_ids(gid):
    return {"gid": gid, "trans_type": "msg", "branch_id": "00", "op": "msg"}


class Commands:
    def __init__(self, given, barrier, business, blocking_business):
        options = {"total_timeout": given.get("totalTimeoutMs", 30_000) / 1000}
        if "signingKeysFile" in given:
            options["signing_keys"] = assent.Keys.from_file(given["signingKeysFile"])
        options["without_receipts"] = given.get("withoutReceipts", ())
        self.blocking = assent.Client(given["endpoints"], **options)
        self.client = assent.AsyncClient(given["endpoints"], **options)
        self.definitions = {one["name"]: one for one in given["workflows"]}
        self.deployment, self.queue = given, given.get("queue")
        has_worker = "callback" not in given
        self.workflows = self.workflows_of(given["workflows"] if has_worker else ())
        self.running = AsyncExitStack()
        self.barrier = barrier
        self.business = business
        self.blocking_business = blocking_business

    def workflows_of(self, definitions):
        known = {}
        known |= {one["name"]: (one, workflow_of(one, known)) for one in definitions}
        return {name: workflow for name, (_, workflow) in known.items()}

    def worker_of(self, workflows, barriers=()):
        return Worker(
            self.blocking,
            queue=self.queue,
            workflows=list(workflows.values()),
            barriers=barriers,
            concurrency=self.deployment.get("runsMax", 1000),
        )

    async def start_worker(self):
        barriers = [self.barrier] if self.deployment.get("answersCheckBacks") else []
        if "callback" not in self.deployment and self.queue and (self.workflows or barriers):
            await self.running.enter_async_context(self.worker_of(self.workflows, barriers))

    def client_for(self, *, is_async):
        return self.client if is_async else self.blocking

    def start_options_of(self, given):
        definition = self.definitions.get(given["workflow"], {})
        options = options_of(definition | given)
        options.pop("name", None)
        if "onTimeout" in definition:
            options["on_timeout"] = definition["onTimeout"]
        if "callback" in given:
            return options | {"callback": given["callback"]}
        return options | {"queue": given.get("queue", self.queue)}

    def workflow_named(self, name):
        return self.workflows.get(name) or assent.Workflow(name)

    async def replay(self, given):
        try:
            worker = self.worker_of(self.workflows_of(given["workflows"]))
            await call(worker.check_replay, given["gids"])
        except ReplayError as error:
            return list(error.findings)
        return []

    async def schedule(self, given):
        options = self.start_options_of(given)
        names = {"cron": "cron", "timeZone": "time_zone", "paused": "paused"}
        options |= {name: given[field] for field, name in names.items() if field in given}
        options |= {"every": given["everyMs"] / 1000} if "everyMs" in given else {}
        if "overlap" in given:
            options["overlap"] = given["overlap"]
        workflow = self.workflow_named(given["workflow"])
        await self.client.schedule_workflow(workflow, given["id"], given["input"], **options)

    async def execute(self, command, given):
        if command == "shutdown":
            return await self.running.aclose()
        if command in ("replay", "schedule"):
            return await getattr(self, command)(given)
        if command in ("sendOnCommit", "sagaOnCommit", "workflowOnCommit", "prune"):
            client = self.client_for(is_async=isinstance(self.barrier, AsyncBarrier))
            return await self.with_barrier(client, command, given)
        if command == "forwardWebhook":
            return await self.forward_webhook(given)
        client = self.client_for(is_async=not zlib.crc32(given["gid"].encode()) % 2)
        if command in ("saga", "tcc", "message"):
            return await getattr(self, command)(client, given["gid"], given)
        return await self.workflow(client, command, given)

    async def forward_webhook(self, given):
        client = self.client_for(is_async=not zlib.crc32(given["body"].encode()) % 2)
        webhook = PRESETS[given["provider"]](given["url"]), given["headers"], given["body"]
        await call(
            client.forward_webhook, *webhook, secret=given["secret"], url=given.get("webhookUrl")
        )

    async def saga(self, client, gid, given):
        steps = [step_of(step) for step in given["steps"]]
        if not given.get("run"):
            return await call(client.submit_saga, gid, steps, **options_of(given))
        try:
            return await end_of(call(client.run_saga, gid, steps, wait=WAIT, **options_of(given)))
        except assent.EffectsRemainError:
            return {"status": "stopped"}

    def work(self, ids, argument, content_of):
        """Return the work of a call on commit, of the barrier's kind."""

        async def asynchronous(session):
            return content_of(await self.business(session, ids, argument))

        def blocking(session):
            return content_of(self.blocking_business(session, ids, argument))

        return asynchronous if isinstance(self.barrier, AsyncBarrier) else blocking

    async def with_barrier(self, client, command, given):
        if command == "prune":
            options = {"cluster_id": given["clusterId"], "older_than": 86_400}
            await call(client.prune_barrier, self.barrier, **options)
            return None
        key = given.get("id") or given["gid"]
        work = partial(self.work, message_ids(key), given["argument"])
        options = {"barrier": self.barrier, "check_back": given.get("checkBack")}
        if command == "workflowOnCommit":
            options |= self.start_options_of(given)
        else:
            options |= options_of(given) | {"queue": given.get("queue", self.queue)}
        if command == "sendOnCommit":
            save = work(lambda payload: [Step(given["action"], payload)])
            return "done" if await call(client.send_on_commit, key, save, **options) else "repeated"
        if command == "sagaOnCommit":
            save = work(
                lambda payload: [step_of(one | {"payload": payload}) for one in given["steps"]]
            )
            saga = await call(client.start_saga_on_commit, key, save, **options)
            return await end_of(call(saga.result, wait=WAIT)) if given.get("run") else None
        workflow, save = self.workflow_named(given["workflow"]), work(lambda value: value)
        handle = await call(client.start_workflow_on_commit, workflow, key, save, **options)
        return await call(handle.result, wait=WAIT) if given.get("run") else None

    async def tcc(self, _, gid, given):
        responses = []
        async with self.client.tcc(gid, **options_of(given)) as tcc:
            for one in given["branches"]:
                options = {"confirm": one["confirm"], "cancel": one["cancel"]}
                options["uses_barrier"] = one.get("barrier")
                try:
                    responses.append(
                        await tcc.call(one["try"], one["payload"], **options, returns=Any)
                    )
                except assent.AssentError:
                    if not given.get("ignoresErrors"):
                        raise
            if "fail" in given:
                raise assent.RefusalError(given["fail"])
        return responses

    async def message(self, client, gid, given):
        steps = [step_of(step) for step in given["steps"]]
        await call(client.send_message, gid, steps, **options_of(given))

    async def workflow(self, client, command, given):
        workflow, gid = self.workflow_named(given["workflow"]), given["gid"]
        definition = self.definitions.get(workflow.name, {})
        handle = client.workflow(workflow, gid)
        match command:
            case "start":
                options = self.start_options_of(given)
                await call(client.start_workflow, workflow, gid, given.get("input"), **options)
            case "signalWithStart":
                options = self.start_options_of(given) | {"signal_id": given.get("id")}
                signal = signal_of(definition, given["signal"]), given["data"]
                await call(
                    client.signal_with_start, workflow, gid, given["input"], *signal, **options
                )
            case "signal":
                signal = signal_of(definition, given["signal"], given.get("key"))
                await call(handle.signal, signal, given.get("data"), signal_id=given.get("id"))
            case "cancel":
                return (await call(handle.cancel, given["reason"])).value
            case "tryCancel":
                return (await call(handle.try_cancel, given["reason"])).value
            case "status":
                return status_of(await call(handle.status))
            case "progress" if "equals" in given:
                changes = self.blocking.workflow(workflow, gid).watch_progress(wait=WAIT)
                if await call(any, (one == given["equals"] for one in changes)):
                    return given["equals"]
                raise assent.RejectedError("it has ended without it", assent.Reason.WRONG_STATE)
            case "progress":
                return await call(handle.progress)
            case "result":
                return await call(handle.result, wait=WAIT)
            case _:
                raise NotImplementedError(command)
        return None
