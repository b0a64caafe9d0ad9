// When a node vacuums what.

import { expect, it } from 'vitest';
import { Vacuum } from '../../../../src/engine/replica/vacuum.ts';
import { SILENT } from '../../../../src/testing/settings.ts';
import { MemoryFiles } from '../../../support/memory-files.ts';
import { CONFIGURATION, ManualClock } from '../store/harness.ts';

const HOUR_MS = 3_600_000;

async function node(nodeId = 1) {
  const [clock, files] = [new ManualClock(), new MemoryFiles()];
  await files.open('/data/state-0.damaged/CURRENT', 'create');
  const facts = {
    recovering: false,
    isComplete: true,
    vacuumHours: [] as number[],
    logDeletions: 0,
  };
  const replica = {
    identity: { nodeId },
    log: {
      marks: () => ({}),
      expire: () => Promise.resolve(undefined),
      deleteDamagedFiles() {
        facts.logDeletions += 1;
      },
    },
    store: {
      apply: { configuration: CONFIGURATION },
      flushedIndex: 0,
      vacuum() {
        facts.vacuumHours.push(Math.round(clock.wallMs() / HOUR_MS));
        return Promise.resolve(facts.isComplete);
      },
    },
    raft: { logTimeNowMs: () => clock.wallMs(), leadership: () => facts },
  };
  const deps = { clock, files, directory: '/data', logger: SILENT, fatal: expect.unreachable };
  const vacuum = new Vacuum(replica as never, deps as never, 24 * HOUR_MS);
  vacuum.start();
  return { facts, files, vacuum, pass: (hours: number) => clock.advance(hours * HOUR_MS) };
}

it('VA3: the voters take turns, each four times a day', async () => {
  const nodes = await Promise.all([1, 2, 3].map(node));
  for (const { pass } of nodes) await pass(13);
  expect(nodes.map(({ facts }) => facts.vacuumHours)).toEqual([
    [6, 12],
    [4, 10],
    [2, 8],
  ]);
});

it('counts only a complete vacuum in its age', async () => {
  const { facts, vacuum, pass } = await node();
  await pass(7);
  facts.isComplete = false;
  await pass(6);
  expect(Math.round(vacuum.ageMs / HOUR_MS)).toBe(7);
});

it('keeps damaged files while the node recovers, and for one period after that', async () => {
  const { facts, files, pass } = await node();
  facts.recovering = true;
  await pass(13);
  facts.recovering = false;
  await pass(6);
  expect([files.paths().length, facts.logDeletions]).toEqual([1, 0]);
  await pass(6);
  expect([files.paths().length, facts.logDeletions]).toEqual([0, 1]);
});
