// The router on real sockets, between stand-ins for dtm and for the cluster.

import { createServer, type ServerResponse } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import type { Cluster } from '../../../../src/cli/cluster.ts';
import { BoltStore } from '../../../../src/cli/migration/bolt-store.ts';
import { readDtmConfig } from '../../../../src/cli/migration/dtm-config.ts';
import type { Migration, Phase } from '../../../../src/cli/migration/phases.ts';
import { Router } from '../../../../src/cli/migration/router.ts';
import { recordedBolt } from '../../../support/dtm-bolt.ts';
import { freePorts } from '../../../support/free-ports.ts';
import { served } from '../../../support/guarded-callers.ts';

async function start(phase: Phase, reached: Phase) {
  const dtm = { listed: 'order1', waiting: [] as ServerResponse[] };
  const ofDtm = await served(
    createServer(({ url }, response) => {
      if (url!.includes('/all?')) response.end(`{"transactions":[{"gid":"${dtm.listed}"}]}`);
      else if (url!.endsWith('/abort')) dtm.waiting.push(response);
      else response.end('dtm');
    }),
  );
  const assent = { lostCount: 0 };
  const ofAssent = await served(
    createServer(({ headers }, response) => {
      if (assent.lostCount-- > 0) response.destroy();
      else response.end(`assent for ${String(headers['x-forwarded-for'])}`);
    }),
  );
  const migration = { phase, router: { phase: reached }, clusterId: 'c' } as Migration;
  const seen = { polls: 0, isRunning: true };
  const cluster = {
    call: async (name: string, input: Migration['router']) => {
      if (name === 'POST /v1/migration/router') Object.assign(migration, { router: input });
      if (name === 'POST /v1/migration/id') Object.assign(migration, input);
      if (name === 'GET /v1/migration') seen.polls += 1;
      return { ...migration };
    },
    pause: () => delay(5, seen.isRunning),
  } as unknown as Cluster;
  const boltFile = recordedBolt();
  const store = new BoltStore(boltFile);
  await store.writeMarker(
    { id: 'm', clusterId: 'c', isConfirmed: false, isAdopted: false },
    'ifAbsent',
  );
  if (phase === 'assent') await store.fence();
  const [http, grpc] = (await freePorts(2)) as [number, number];
  const run = new Router(
    cluster,
    store,
    readDtmConfig({ dtmConfig: undefined, boltFile, timeZone: undefined }, {}),
    {
      host: '127.0.0.1',
      ports: { http, grpc },
      dtm: { http: ofDtm.url, grpc: ofDtm.url },
      assent: { http: [ofAssent.url], grpc: [ofAssent.url] },
      ca: undefined,
      serviceToken: undefined,
    },
    migration,
  ).run();
  await run.next();
  const follow = async () => {
    while ((await run.next()).done !== true);
  };
  let following: Promise<void> | undefined;
  onTestFinished(() => {
    seen.isRunning = false;
    return following ?? follow();
  });
  const ask = async (gid: string, route = 'submit') => {
    const request = { method: 'POST', body: JSON.stringify({ gid }) };
    return (await fetch(`http://127.0.0.1:${http}/api/dtmsvr/${route}`, request)).text();
  };
  const begin = () => {
    following = follow();
  };
  return { dtm, assent, migration, seen, ask, follow: begin };
}

it('does not split while it reads another store than dtm', async () => {
  const { dtm, migration, ask, follow } = await start('split', 'dtm');
  dtm.listed = 'elsewhere';
  follow();
  await expect.poll(() => migration.router?.problem).toContain('dtm has the gid elsewhere');
  expect([migration.router?.phase, await ask('elsewhere')]).toEqual(['dtm', 'dtm']);
  dtm.listed = 'order1';
  await expect.poll(() => ask('new')).toBe('assent for 127.0.0.1');
  expect(await ask('open')).toBe('dtm');
});

it.each([
  ['split', 'split'],
  ['back', 'split'],
  ['assent', 'dtm'],
] as const)('starts again in the phase %s, from %s, with new gids at Assent', async (...phases) => {
  const { ask } = await start(phases[0], phases[1]);
  expect(await ask('new')).toContain('assent');
});

it('repeats a submit whose response was lost, but not a change of a topic', async () => {
  const { assent, ask } = await start('split', 'split');
  assent.lostCount = 1;
  expect(await ask('new')).toContain('assent for');
  assent.lostCount = 1;
  expect(await ask('', 'subscribe')).toContain('the outcome is unknown');
});

it('reports the hold only when the last request to dtm has ended', async () => {
  const { dtm, migration, seen, ask, follow } = await start('hold', 'split');
  const running = ask('open', 'abort');
  await expect.poll(() => dtm.waiting.length).toBe(1);
  follow();
  await expect.poll(() => seen.polls).toBeGreaterThan(2);
  expect(migration.router?.phase).toBe('split');
  dtm.waiting[0]!.end('dtm');
  expect(await running).toBe('dtm');
  await expect.poll(() => migration.router?.phase).toBe('hold');
});

it('keeps asking its store if the import has fenced another one', async () => {
  const { migration, follow } = await start('import', 'hold');
  migration.phase = 'assent';
  follow();
  await expect.poll(() => migration.router?.problem).toContain('has not fenced');
  expect(migration.router?.phase).toBe('import');
});
