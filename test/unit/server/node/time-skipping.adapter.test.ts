// `--dev --time-skipping`, with a real node and the client.

import { join } from 'node:path';
import { decodeJwt } from 'jose';
import { describe, expect, it } from 'vitest';
import { createWorkflow, typed } from '../../../../src/client/index.ts';
import { parseCommandLine } from '../../../../src/server/node/command-line.ts';
import { runDataCommand } from '../../../../src/server/node/data/index.ts';
import { assent } from '../../../support/command.ts';
import { WITH_KEY } from '../../../support/outcomes.ts';
import { configWith } from '../fakes.ts';
import { folderWith } from '../participants/credentials/fixture.ts';
import { nodeWith, serve, startDevNode, startWorker } from './dev-node.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const TIME = '/v1/dev/time';

async function start(flags: Record<string, string> = {}) {
  const dev = await startDevNode(true, flags);
  const skip = async (skipMs: number): Promise<number> => {
    const answer = await dev.ask(TIME, { skipMs });
    expect(answer).toMatchObject({ status: 200 });
    return Number(answer.body['nowMs']);
  };
  return { ...dev, skip };
}

describe('a skip', () => {
  it('TS2, TS3: takes a loop through each of its sleeps, and responds after the effects', async () => {
    const { client, skip, ask } = await start();
    const chargedAt: number[] = [];
    const subscription = createWorkflow({
      name: 'subscription',
      async run(flow) {
        for (let month = 0; month < 4; month += 1) {
          await flow.sleep(`month-${month}`, '30d');
          const atMs = flow.now().getTime();
          await flow.step(`charge-${month}`, () => void chargedAt.push(atMs), {
            compensate: false,
          });
        }
      },
    });
    const worker = await startWorker(client, [subscription]);
    const startMs = Number((await ask(TIME)).body['nowMs']);
    const handle = await worker.start(subscription, undefined);
    const daysOf = (atMs: number) => Math.round((atMs - startMs) / HOUR_MS) / 24;
    expect(daysOf(await skip(90 * DAY_MS))).toBe(90);
    expect(chargedAt.map(daysOf)).toEqual([30, 60, 90]);
    await skip(29 * DAY_MS);
    expect(chargedAt).toHaveLength(3);
    // It ends on the first of these days, and can still be read.
    await skip(365 * DAY_MS);
    expect(await handle.status()).toMatchObject({ status: 'succeed' });
  });

  it('TS1: does not pass a running step, and names its workflow', async () => {
    const { client, skip, ask } = await start();
    let attempts = 0;
    let release = (): void => undefined;
    const held = new Promise<void>((resolve) => {
      release = resolve;
    });
    const slow = createWorkflow({
      name: 'slow',
      run: (flow) =>
        flow.step(
          'charge',
          () => {
            attempts += 1;
            return held;
          },
          { compensate: false },
        ),
    });
    const worker = await startWorker(client, [slow]);
    const handle = await worker.start(slow, undefined, { gid: 'slow-1' });
    expect(await ask(TIME, { skipMs: DAY_MS, timeoutMs: 200 })).toMatchObject({
      status: 422,
      body: {
        code: 'NOT_SETTLED',
        skippedMs: 0,
        message: expect.stringContaining('a worker is running the workflow slow-1') as string,
      },
    });
    const skipped = skip(DAY_MS);
    release();
    await skipped;
    expect([attempts, (await handle.status()).status]).toEqual([1, 'succeed']);
  });

  it('TS1: does not pass a call in flight, and makes the retries of a saga', async () => {
    const { client, skip, ask } = await start();
    const calls: { end(): void }[] = [];
    const url = await serve((_request, response) => {
      const end = () =>
        response.writeHead(calls.length < 12 ? 503 : 200, { 'Assent-Barrier': '01' }).end('{}');
      if (calls.push({ end }) > 1) end();
    });
    await client.saga({ gid: 'saga-1' }).add({ action: url, compensate: url, payload: 1 }).submit();
    await expect.poll(() => calls.length).toBe(1);
    const { body } = await ask(TIME, { skipMs: DAY_MS, timeoutMs: 50 });
    expect(body['message']).toContain('the call of saga-1 (branch 01, op action) has not ended');
    calls[0]?.end();
    await skip(DAY_MS);
    expect([calls.length, (await client.query('saga-1'))?.status]).toEqual([12, 'succeed']);
  });

  it('moves flow.now() at a start and after a signal, so dates lie ahead', async () => {
    const { client, skip } = await start();
    const trial = createWorkflow({
      name: 'trial',
      signals: { begin: typed<null>() },
      async run(flow) {
        const createdMs = flow.now().getTime();
        await flow.waitFor('begin');
        const begunMs = flow.now().getTime();
        await flow.sleepUntil('end', new Date(begunMs + 3 * DAY_MS));
        return [createdMs, begunMs, flow.now().getTime()];
      },
    });
    const worker = await startWorker(client, [trial]);
    const startMs = await skip(100 * DAY_MS);
    const handle = await worker.start(trial, undefined);
    await skip(10 * DAY_MS);
    await handle.signal('begin', null);
    await skip(2 * DAY_MS);
    expect(await handle.status()).toMatchObject({ waitingFor: 'the end of the sleep end' });
    await skip(DAY_MS);
    const times = await handle.result();
    expect(times.map((atMs) => Math.round((atMs - startMs) / HOUR_MS) / 24)).toEqual([0, 10, 13]);
  });

  it('ages an idempotency key, which is not sent after its lifetime', async () => {
    const { client, skip } = await start();
    const keys: unknown[] = [];
    const url = await serve((request, response) => {
      keys.push(request.headers['idempotency-key']);
      response.writeHead(503).end();
    });
    const retry = { initialInterval: '9h', backoffCoefficient: 1 } as const;
    const pay = createWorkflow({
      name: 'pay',
      run: (flow) => flow.call('charge', { url, ...WITH_KEY, retry, compensate: false }),
    });
    const handle = await (await startWorker(client, [pay])).start(pay, undefined);
    await skip(3 * DAY_MS);
    expect([keys.length, new Set(keys).size]).toEqual([3, 1]);
    expect(await handle.status()).toMatchObject({ status: 'running' });
  });

  it('leaves signatures on the real clock, by which services verify them', async () => {
    const keys = folderWith({}).path('keys.json');
    await assent(`signing-key create ${keys}`, {});
    const { client, skip } = await start({ 'participants.signingKeysFile': keys });
    const signatures: string[] = [];
    const url = await serve((request, response) => {
      signatures.push(String(request.headers['assent-signature']));
      response.end('{}');
    });
    await skip(30 * DAY_MS);
    await client.saga().add({ action: url, compensate: url, payload: 1 }).submit();
    await skip(0);
    expect(signatures).toHaveLength(1);
    expect(decodeJwt(signatures[0] ?? '').iat).toBeLessThanOrEqual(Math.ceil(Date.now() / 1_000));
  });

  it('lets a retention that was set delete a workflow', async () => {
    const { client, skip, ask } = await start({ 'retention.finishedMs': '1d' });
    const empty = createWorkflow({ name: 'empty', run: () => Promise.resolve() });
    await (await startWorker(client, [empty])).start(empty, undefined, { gid: 'g' });
    await skip(2 * DAY_MS);
    await expect.poll(async () => (await ask('/api/dtmsvr/queryWorkflow?gid=g')).status).toBe(500);
  });

  it('takes its turn, goes only forward, and has a bound', async () => {
    const { skip, ask } = await start();
    const startMs = await skip(0);
    const ends = await Promise.all(Array.from({ length: 10 }, () => skip(3_650 * DAY_MS)));
    const years = ends.map((atMs) => Math.round((atMs - startMs) / DAY_MS) / 365);
    expect(years.sort((a, b) => a - b)).toEqual([10, 20, 30, 40, 50, 60, 70, 80, 90, 100]);
    expect((await ask(TIME, { skipMs: 3_650 * DAY_MS })).header).toBe('NOT_POSSIBLE');
    for (const bad of [{}, { skipMs: -1 }, { skipMs: '3d' }])
      expect((await ask(TIME, bad)).header).toBe('BAD_REQUEST');
  });
});

describe('time is never skipped', () => {
  it('without both flags', async () => {
    expect(() => parseCommandLine(['--time-skipping'])).toThrow('needs --dev');
    expect(parseCommandLine(['--dev', '--time-skipping'])).toMatchObject({ skipsTime: true });
    const { ask } = await startDevNode(false);
    expect((await ask(TIME)).status).toBe(404);
    expect((await ask(TIME, { skipMs: 1 })).status).toBe(404);
  });

  it('on data that a node runs on later, or recovers', async () => {
    const { node, config, folder } = await start();
    await node.stop();
    await expect(nodeWith(config, false).start()).rejects.toThrow('whose times are not real');
    const path = config.node.dataDir;
    const recovered = runDataCommand(
      { action: 'recover', path, acceptsDataLoss: true, acceptsDamage: true },
      configWith({
        'node.dataDir': join(folder, 'new'),
        'listen.advertisedAddress': '127.0.0.1:36791',
      }),
      { print: () => undefined, progress: () => undefined },
    );
    await expect(recovered).rejects.toThrow('whose times are not real');
  });
});
