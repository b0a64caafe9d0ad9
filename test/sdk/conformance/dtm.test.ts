// The SDK that CONFORMANCE_SDK names against a real dtm server, in the set-up of its manual: the
// services that use dtm's SDKs are listed as sending no receipts.

import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type RunningDtm, startDtm } from '../../../bench/lib/dtm.ts';
import { LOSES_SUBMITS } from './cases/on-commit.ts';
import type { App, Settings } from './lib/app.ts';
import { exchange, listen } from './lib/http.ts';
import { bare, json, OK, REFUSE } from './lib/participants.ts';
import { type Cases, Stage } from './lib/stage.ts';
import { type Sdk, World } from './lib/world.ts';
import { sdkNamed } from './sdks/index.ts';

const name = process.env['CONFORMANCE_SDK'] ?? 'typescript';
const world = new World();
let sdk: Sdk;
let dtm: RunningDtm;

beforeAll(async () => {
  [sdk, dtm] = await Promise.all([world.sdk(sdkNamed(name)), startDtm('bolt')]);
});
afterAll(() => world.close().then(() => dtm.server.stop()));

async function client(s: Stage, more: Partial<Settings> = {}): Promise<App> {
  const { url: database } = await s.world.database();
  const withoutReceipts = [s.services.origin];
  return s.app([], { endpoints: [dtm.url], withoutReceipts, database, ...more });
}

function end(s: Stage, gid = s.gid): Promise<string> {
  return s.until(async () => {
    const target = `/api/dtmsvr/query?gid=${gid}`;
    const { body } = await exchange(dtm.url, { method: 'GET', target });
    const status = (JSON.parse(body) as { transaction?: { status: string } }).transaction?.status;
    return status === 'succeed' || status === 'failed' ? status : undefined;
  });
}

const CASES: Cases = {
  async "a saga runs once through dtm's service and the SDK's handler"(s) {
    s.services.on('out', bare(OK));
    const app = await client(s);
    const own = { action: app.url('call'), compensate: app.url('call') };
    const saga = { gid: s.gid, run: true, steps: [s.sagaStep('out'), s.sagaStep('in', own)] };
    expect(await app.do('saga', saga)).toMatchObject({ status: 'succeeded' });
    expect(await app.do('saga', saga)).toMatchObject({ status: 'succeeded' });
    expect(s.services.trace).toEqual(['out', 'handler']);
  },

  async 'a refused saga is rolled back'(s) {
    s.services.on('in', bare(REFUSE));
    const steps = [s.sagaStep('out'), s.sagaStep('in')];
    const saga = { gid: s.gid, run: true, retryIntervalMs: 1_000, steps };
    expect(await (await client(s)).do('saga', saga)).toMatchObject({ status: 'rolled-back' });
    expect(s.services.trace).toEqual(['out', 'in', 'undo-in', 'undo-out']);
  },

  async 'a TCC is confirmed'(s) {
    s.services.on('try-a', bare(json({ hold: 1 })));
    const tcc = { gid: s.gid, branches: [s.tccBranch('a')] };
    expect(await (await client(s)).do('tcc', tcc)).toEqual([{ hold: 1 }]);
    expect([await end(s), s.services.trace]).toEqual(['succeed', ['try-a', 'confirm-a']]);
  },

  async 'a TCC whose try is refused is cancelled'(s) {
    s.services.on('try-a', bare(REFUSE));
    const tcc = { gid: s.gid, branches: [s.tccBranch('a')] };
    expect(await (await client(s)).problem('tcc', tcc)).toMatchObject({ kind: 'failure' });
    expect([await end(s), s.services.trace]).toEqual(['failed', ['try-a', 'cancel-a']]);
  },

  async 'a message on commit is delivered once'(s) {
    const app = await client(s);
    const urls = { action: s.services.url('deliver'), checkBack: app.url('check-back') };
    const message = { id: s.gid, ...urls, argument: null };
    expect(await app.do('sendOnCommit', message)).toBe('done');
    expect(await end(s, (await s.services.called('deliver')).query['gid'])).toBe('succeed');
    expect(await app.do('sendOnCommit', message)).toBe('repeated');
    expect(s.services.trace).toEqual(['handler', 'deliver']);
  },

  async "dtm's check-back delivers a message whose submit is lost"(s) {
    const proxy = await listen((request) =>
      LOSES_SUBMITS(request, () => exchange(dtm.url, request)),
    );
    s.defer(() => proxy.close());
    const app = await client(s, { endpoints: [proxy.origin] });
    const urls = { action: s.services.url('deliver'), checkBack: app.url('check-back') };
    await app.do('sendOnCommit', { id: s.gid, ...urls, argument: null });
    expect(await end(s, (await s.services.called('deliver')).query['gid'])).toBe('succeed');
  },
};

describe.concurrent(`${name} with a dtm server`, () => {
  for (const [title, run] of Object.entries(CASES)) it(title, () => Stage.play(world, sdk, run));
});
