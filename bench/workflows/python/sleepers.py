"""The worker of ../../python-sleepers.ts. It answers each line of input with what it holds.

Arguments: the queue, then the nodes.
"""

import gc
import json
import sys
import threading
from datetime import timedelta

from assent import Client
from assent.workflows import Flow, Worker, step, workflow

prepared = 0


@step(read_only=True)
async def prepare(text: str) -> str:
    global prepared
    prepared += 1
    return text


@workflow("sleeper")
async def sleeper(flow: Flow, text: str) -> str:
    result = await flow.run(prepare, text)
    await flow.sleep("nap", timedelta(days=3))
    return result


queue, *endpoints = sys.argv[1:]
with Client(endpoints) as client, Worker(client, queue=queue, workflows=[sleeper]):
    for _ in sys.stdin:
        gc.collect()
        usage = {
            "steps": prepared,
            "threads": threading.active_count(),
            "objects": len(gc.get_objects()),
            "blocks": sys.getallocatedblocks(),
        }
        print(json.dumps(usage), flush=True)
