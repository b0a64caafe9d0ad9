import { expect, it } from 'vitest';
import type { StartupPhase } from '../../../../src/server/metrics/status-source.ts';
import {
  type NodeView,
  reportToServiceManager,
} from '../../../../src/server/node/service-manager.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

const ELECTION_MS = 1_000;

function viewOf(phase: StartupPhase, failed: readonly string[], knowsLeader = false): NodeView {
  const checks = failed.map((name) => ({ name, ok: false }));
  return { startup: { phase, done: 0, reason: 'b does not answer' }, checks, knowsLeader };
}

function reporter() {
  const clock = new ManualClock();
  const seen = { told: [] as string[], errors: 0, isBroken: false };
  let view = viewOf('opening', ['started']);
  const ignore = (): void => undefined;
  const logger = { debug: ignore, info: ignore, warn: ignore, error: () => (seen.errors += 1) };
  const notify = async (isStarted: boolean, status: string): Promise<void> => {
    if (seen.isBroken) throw new Error('no systemd-notify');
    seen.told.push(`${isStarted ? 'READY ' : ''}${status}`);
  };
  reportToServiceManager({ clock, logger, view: () => view, notify }, ELECTION_MS);
  /** Returns what systemd was told meanwhile. */
  const stay = async (next: NodeView, ms: number): Promise<string[]> => {
    view = next;
    await clock.advance(ms);
    return seen.told.splice(0);
  };
  return { seen, stay };
}

const READY = viewOf('running', [], true);
const LEADERLESS = viewOf('running', ['session']);

it('a node has not started while it opens its data or catches up, however long that takes', async () => {
  const { stay } = reporter();
  expect(await stay(viewOf('auditingLog', ['started']), 60_000)).toEqual([]);
  expect(await stay(LEADERLESS, 4 * ELECTION_MS)).toEqual([]);
  expect(await stay(viewOf('running', ['applied_lag'], true), 60_000)).toEqual(['catching up']);
  expect(await stay(READY, 60_000)).toEqual(['READY ready']);
});

it('an empty node has started at once, and later changes are reported', async () => {
  const { stay } = reporter();
  expect(await stay(viewOf('waiting', ['started']), 100)).toEqual([
    'READY waiting for other nodes: b does not answer',
  ]);
  expect(await stay(READY, 2_000)).toEqual(['READY ready']);
});

it.each([
  [LEADERLESS, 'READY waiting for other nodes: no leader'],
  [viewOf('running', ['voter'], true), 'READY not ready: voter'],
])('a node that others keep from being ready has started after a while', async (view, told) => {
  const { stay } = reporter();
  expect(await stay(view, 5 * ELECTION_MS)).toEqual([]);
  expect(await stay(view, 100)).toEqual([told]);
});

it('a node that stops before it was ready has never started', async () => {
  expect(await reporter().stay(viewOf('running', ['not_draining']), 60_000)).toEqual([]);
});

it('a report that fails is logged once, and repeated', async () => {
  const { seen, stay } = reporter();
  seen.isBroken = true;
  await stay(READY, 5_000);
  seen.isBroken = false;
  expect([await stay(READY, 5_000), seen.errors]).toEqual([['READY ready'], 1]);
});
