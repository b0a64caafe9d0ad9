// The importer's order of steps and its refusals, against a cluster and a store in memory.

import { expect, it } from 'vitest';
import type { Cluster } from '../../../../src/cli/cluster.ts';
import { readDtmConfig } from '../../../../src/cli/migration/dtm-config.ts';
import { Importer } from '../../../../src/cli/migration/importer.ts';
import { recordOf } from '../../../../src/cli/migration/json-records.ts';
import type { Phase } from '../../../../src/cli/migration/phases.ts';
import {
  type DtmRecord,
  type DtmStore,
  FENCE_STATUSES,
  type StoreMarker,
} from '../../../../src/cli/migration/store.ts';
import type { Progress } from '../../../../src/cli/progress.ts';

const CONFIG = readDtmConfig({ dtmConfig: undefined, boltFile: 'b', timeZone: undefined }, {});

interface Router {
  phase: Phase;
  isLive: boolean;
  unfinishedInDtm?: number;
}

function world(phase: Phase = 'dtm', router: Router | null = null) {
  const dtm = new Map([['open', 'prepared']]);
  const topics = [{ name: 't', subscribers: [] }];
  const migration = { phase, router, clusterId: 'c' };
  let mark: StoreMarker | undefined;
  const steps: string[] = [];
  const imported = new Set<string>();
  const hooks = { fenced: (): unknown => undefined, created: '2020-01-01T00:00:00Z' };
  const change = (from: 'open' | 'moving', to: 'moving' | 'moved') => {
    for (const [gid, status] of dtm)
      dtm.set(gid, FENCE_STATUSES.find((one) => one[from] === status)?.[to] ?? status);
    steps.push(to);
  };
  const store: DtmStore = {
    readMarker: async () => mark,
    writeMarker: async (given) => {
      mark ??= given;
    },
    async *summaries() {
      yield [...dtm].map(([gid, status]) => ({ gid, status, updateMs: 1 }));
    },
    read: async (gids) =>
      gids.map((gid) => ({
        record: recordOf(
          gid,
          JSON.stringify({ status: dtm.get(gid), create_time: hooks.created }),
          [],
        ),
      })),
    statusOf: async (gid) => dtm.get(gid),
    topics: async () => topics,
    fence: async () => {
      // MR1: every import in this file must have marked the store by now.
      expect(mark).toBeDefined();
      change('open', 'moving');
      hooks.fenced();
    },
    seal: async () => change('moving', 'moved'),
    close: async () => undefined,
  };
  const answers = {
    'GET /v1/migration': () => migration,
    'POST /v1/migration/id': ({ id }: { id: string }) => Object.assign(migration, { id }),
    'POST /v1/migration/phase': (input: { phase: Phase }) => {
      migration.phase = input.phase;
      if (router?.isLive) router.phase = input.phase;
      return migration;
    },
    'POST /v1/migration/topics': () => steps.push('topic'),
    'POST /v1/migration/lookup': ({ gids }: { gids: string[] }) => ({
      found: gids.map((gid) => (imported.has(gid) ? 'imported' : 'absent')),
    }),
    'POST /v1/migration/transactions': ({
      records,
      dryRun,
    }: {
      records: DtmRecord[];
      dryRun: boolean;
    }) => {
      const problems = [];
      for (const { gid, status } of records) {
        if (gid === 'invalid') problems.push({ gid, problem: 'no' });
        else if (!dryRun) {
          imported.add(gid);
          steps.push(`${gid} ${status}`);
        }
      }
      return { problems };
    },
  };
  const call = async (name: keyof typeof answers, input: never) => answers[name](input);
  const options = { skipInvalid: false, finishedSinceMs: 0, reason: undefined };
  const importer = new Importer({ call } as unknown as Cluster, store, CONFIG, options);
  const run = () => importer.run({ update: () => undefined } as unknown as Progress);
  return { dtm, topics, migration, steps, hooks, run };
}

it.each([
  ['dtm', undefined, true],
  ['split', 'split', false],
  ['split', 'dtm', true],
  ['back', 'back', true],
  ['back', 'assent', false],
  ['import', 'dtm', false],
] as const)(
  "in the phase %s, with a stopped router in %s, dtm's topics are the newer ones: %s",
  async (phase, reached, areNewer) => {
    const { steps, run } = world(phase, reached ? { phase: reached, isLive: false } : null);
    expect(await run()).toMatchObject({ isComplete: true, imported: 1 });
    expect(steps).toEqual([...(areNewer ? ['topic'] : []), 'moving', 'open prepared', 'moved']);
  },
);

it('refuses an empty store, unless the router finds nothing unfinished either', async () => {
  const empty = (...given: Parameters<typeof world>) => {
    const { dtm, topics, run } = world(...given);
    dtm.clear();
    topics.length = 0;
    return run();
  };
  const holding = (unfinishedInDtm: number): Router => ({
    phase: 'hold',
    isLive: true,
    unfinishedInDtm,
  });
  await expect(empty()).rejects.toThrow('b has no transactions');
  await expect(empty('hold', holding(3))).rejects.toThrow('b has no transactions');
  expect(await empty('hold', holding(0))).toMatchObject({ isComplete: true });
});

it('does not fence while the router still sends to dtm', async () => {
  const { steps, run } = world('hold', { phase: 'split', isLive: true });
  await expect(run()).rejects.toThrow('still sends');
  expect(steps).toEqual([]);
});

it('does not import what a running dtm has begun after the fence', async () => {
  const { dtm, steps, hooks, migration, run } = world();
  hooks.fenced = () => dtm.set('late', 'submitted');
  await expect(run()).rejects.toThrow('has changed during the import');
  expect([steps, migration.phase]).toEqual([['topic', 'moving', 'open prepared'], 'import']);
});

it('refuses times from the future, which a wrong time zone gives', async () => {
  const { hooks, steps, run } = world();
  hooks.created = new Date(Date.now() + 3_600_000).toISOString();
  await expect(run()).rejects.toThrow('in the future');
  expect(steps).not.toContain('open prepared');
});

it('does not seal the store while a transaction is left behind', async () => {
  const { dtm, migration, run } = world();
  dtm.set('invalid', 'prepared');
  expect(await run()).toMatchObject({ isComplete: false, problems: [{ gid: 'invalid' }] });
  expect([dtm.get('invalid'), migration.phase]).toEqual(['moving-prep', 'import']);
});
