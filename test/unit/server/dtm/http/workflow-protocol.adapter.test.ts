// docs/workflow-protocol.md and the schemas of its routes, against a real node and a real worker.

import { readFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { text } from 'node:stream/consumers';
import { describe, expect, it } from 'vitest';
import {
  createClient,
  createWorkflow,
  FailureError,
  repeatable,
  stepName,
  typed,
} from '../../../../../src/client/index.ts';
import { Journal } from '../../../../../src/client/typed-workflows/replay/journal.ts';
import { ReplayClock } from '../../../../../src/client/typed-workflows/replay/replay-clock.ts';
import { callStep } from '../../../../../src/client/typed-workflows/steps/steps.ts';
import { canonical } from '../../../../../src/client/typed-workflows/wire.ts';
import { stepKeyOf } from '../../../../../src/client/typed-workflows/worker/step-key.ts';
import { WORKFLOW_ROUTES, WORKFLOW_VIEW } from '../../../../../src/contract/index.ts';
import { workflowEvent } from '../../../../../src/contract/workflow-events.ts';
import { ANY_2XX } from '../../../../support/outcomes.ts';
import { serve, startDevNode, startWorker } from '../../node/dev-node.ts';

const PAGE = readFileSync(
  new URL('../../../../../docs/workflow-protocol.md', import.meta.url),
  'utf8',
);
const DAY_MS = 86_400_000;

interface Exchange {
  readonly method: string;
  readonly path: string;
  readonly request: unknown;
  readonly status: number;
  readonly response: unknown;
}

/** A field that the schemas lack is a problem too: they would drop it from a request. */
function problemsOf({ method, path, request, status, response }: Exchange): readonly unknown[] {
  const { pathname, searchParams } = new URL(path, 'http://node');
  const [, route] =
    Object.entries(WORKFLOW_ROUTES).find(([name]) => name === `${method} ${pathname}`) ?? [];
  if (route === undefined) return [];
  const query = [...searchParams].map(([key, value]) => [
    key,
    key === 'gid' ? value : (JSON.parse(value) as unknown),
  ]);
  const given: unknown = request ?? Object.fromEntries(query);
  const input = route.input.safeParse(given);
  if (input.success) expect.soft(input.data).toEqual(given);
  const output = status === 200 ? WORKFLOW_VIEW.safeParse(response) : undefined;
  return [...(input.error?.issues ?? []), ...(output?.error?.issues ?? [])];
}

function withoutTimesAndKeys(value: unknown): unknown {
  const json = JSON.stringify(value)
    .replace(/"(start_ms|now_ms|accepted_ms|expires_in_ms)":\d+/g, '"$1":0')
    .replace(/[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}/g, 'key');
  return JSON.parse(json);
}

describe('docs/workflow-protocol.md', () => {
  it('shows what a node responds, and how it calls back', async () => {
    const { ask } = await startDevNode(false);
    const callbacks: { line: string; body: string; response: ServerResponse }[] = [];
    const shop = await serve((request, response) => {
      const line = `${request.method} ${shop}${request.url}`;
      void text(request).then((body) => callbacks.push({ line, body, response }));
    });
    const examples = PAGE.replaceAll('http://shop', shop).match(/(?<=^```http\n)[^`]+/gm) ?? [];
    expect(examples.length).toBeGreaterThan(10);
    let unanswered: ServerResponse | undefined;
    for (const example of examples) {
      const [, line = '', body = '', status, shown = ''] =
        /^([^\n]+)\n(.*?)(?:\n(\d{3})\n(.*))?$/s.exec(example) ?? [];
      if (status === undefined) {
        await expect.poll(() => callbacks.length).toBe(1);
        const callback = callbacks.pop();
        expect([callback?.line, callback?.body]).toEqual([line, body.trim()]);
        unanswered = callback?.response;
        continue;
      }
      const [method = '', path = ''] = line.split(' ');
      const request: unknown = body === '' ? undefined : JSON.parse(body);
      const answer = await ask(path, request);
      const response = JSON.parse(shown) as Record<string, unknown>;
      // As the page says, a rollback can end before the response that begins it is made.
      if (response['status'] === 'aborting' && answer.body['status'] === 'failed')
        response['status'] = 'failed';
      expect
        .soft([answer.status, withoutTimesAndKeys(answer.body)], example)
        .toEqual([Number(status), withoutTimesAndKeys(response)]);
      expect(problemsOf({ method, path, request, status: answer.status, response })).toEqual([]);
      unanswered?.end();
      unanswered = undefined;
    }
  });

  it("has the client's results as its test vectors", () => {
    const rows = PAGE.slice(PAGE.indexOf('### Test vectors')).matchAll(
      /`(\S[^`]*)` \| `([^`]+)` \|$/gm,
    );
    const vectors = Array.from(rows, ([, given = '', result]) => ({ given, result }));
    const workflow = createWorkflow({ name: 'order', run: () => Promise.resolve() });
    const call = {
      url: 'http://shop/charge?token=1',
      payload: { amount: 30 },
      compensate: false,
    } as const;
    const clock = new ReplayClock(new Journal(), Date.now);
    clock.noteDelivered('charge');
    expect(vectors.map(({ result }) => result)).toEqual([
      canonical(vectors[0]?.given ?? ''),
      Reflect.get(callStep(workflow, 'charge', call).begin, 'fingerprint'),
      stepName('mail', vectors[2]?.given ?? ''),
      stepKeyOf('order', 'order-7', 'charge', 'action'),
      String(clock.random('order-7 1')),
    ]);
  });
});

/** Stands between a client and the node, and keeps what passes. */
async function recorded(node: string) {
  const exchanges: Exchange[] = [];
  const url = await serve((incoming, outgoing) => {
    const { method = '', url: path = '' } = incoming;
    const pass = async (): Promise<void> => {
      const body = await text(incoming);
      const answer = await fetch(node + path, body === '' ? {} : { method, body });
      const { status } = answer;
      const response: unknown = await answer.json();
      const request: unknown = body === '' ? undefined : JSON.parse(body);
      exchanges.push({ method, path, request, status, response });
      outgoing.writeHead(status).end(JSON.stringify(response));
    };
    pass().catch(() => outgoing.destroy());
  });
  return { exchanges, client: createClient({ endpoints: [url] }) };
}

it('the schemas cover the exchanges of a worker that sends every event', async () => {
  const { url, ask } = await startDevNode(true);
  const { exchanges, client } = await recorded(url);
  const service = await serve((_request, response) =>
    response.setHeader('Assent-Barrier', 'none').end('{"id":"1","state":"paid"}'),
  );
  const deployed = { hasUndo: false, isBroken: true };
  const positive = {
    '~standard': {
      version: 1,
      vendor: 'test',
      validate: (value: unknown) =>
        Number(value) > 0 ? { value } : { issues: [{ message: 'must be positive' }] },
    },
  } as const;
  const fail = (): never => {
    throw new Error('down');
  };
  const item = createWorkflow({
    name: 'item',
    run: (_flow, input: number) => Promise.resolve(input),
  });
  const everything = createWorkflow({
    name: 'everything',
    timeout: '30d',
    retryInterval: '2s',
    headers: { 'x-tenant': 'a' },
    progress: typed<number>(),
    signals: { amount: positive, note: repeatable(typed<string>()) },
    async run(flow, round: number) {
      flow.setProgress(round);
      if (round === 1) {
        await flow.sleepUntil('date', new Date(flow.now().getTime() + 1_000));
        await flow.step('first', () => 1, { service, compensate: false });
        await flow.commit();
        await flow.waitFor('amount', { timeout: new Date(flow.now().getTime() + 9 * DAY_MS) });
        await flow.waitFor('note');
        await flow.closeSignal('note');
        await flow.call('quote', { url: service, readOnly: true });
        await flow.call('ship', { url: service, pivot: true });
        await flow.fanOut('items', item, [1, 2]);
        return flow.continueAsNew(2);
      }
      flow.onRollback('tidy', () => undefined);
      await flow.call('charge', {
        url: service,
        idempotency: { header: 'Request-Id', lifetime: '2d', lookup: { url: service } },
        headers: { 'x-account': 'b' },
        encoding: 'form',
        refusedBy: [402, { status: 400, path: '/code', values: ['declined'] }],
        outcome: { field: { path: '/state', success: ['paid'] } },
        compensate: {
          url: `${service}/{id}`,
          inputs: { id: '/id' },
          method: 'DELETE',
          outcome: ANY_2XX,
        },
      });
      const optional = { optional: true, retry: { maxAttempts: 2 }, compensate: false } as const;
      await flow.step('mail', fail, optional).catch(() => undefined);
      await flow.step('late', () => 1, { compensate: deployed.hasUndo && (() => undefined) });
      await flow.sleep('deploy', '2d');
      if (deployed.isBroken) fail();
      throw new FailureError('no stock');
    },
  });
  const worker = await startWorker(client, [everything, item]);
  const skip = async (skipMs: number) =>
    expect((await ask('/v1/dev/time', { skipMs })).status).toBe(200);
  const handle = await worker.start(everything, 1, { gid: 'g', labels: { team: 'shop' } });
  await skip(DAY_MS);
  await ask('/api/dtmsvr/signalWorkflow', { gid: 'g', name: 'amount', data: '-1' });
  await skip(0);
  await client.replayWorkflows([everything], { gids: ['g'] });
  await handle.signal('amount', 1);
  await handle.waitForProgress();
  await worker.signalWithStart(everything, 1, 'note', 'thanks', { gid: 'g' });
  await handle.signal('note', 'again');
  await skip(DAY_MS);
  deployed.hasUndo = true;
  await skip(DAY_MS + 60_000);
  expect((await handle.status()).error).toContain('down');
  deployed.isBroken = false;
  await skip(DAY_MS);
  await expect(handle.result()).rejects.toMatchObject({ kind: 'failed', outcome: 'unknown' });

  expect(exchanges.flatMap(problemsOf)).toEqual([]);
  const sent = exchanges.flatMap(
    ({ request }) => (request as { events?: { type: string }[] } | undefined)?.events ?? [],
  );
  const described = workflowEvent.options.map(({ shape }) => shape.type.value);
  expect(new Set(sent.map(({ type }) => type))).toEqual(new Set(described));
  // The node names every type that it takes.
  const unknown = { gid: 'g', run: 'r', events: [{ type: 'unknown' }] };
  const { body } = await ask('/api/dtmsvr/checkpointWorkflow', unknown);
  const taken = /one of (.*?),? got/.exec(String(body['message']))?.[1]?.split(', ');
  expect(new Set(taken)).toEqual(new Set(described));
  for (const type of described) expect(PAGE).toMatch(new RegExp(`^\\| [\`\\w, ]*\`${type}\``, 'm'));
});
