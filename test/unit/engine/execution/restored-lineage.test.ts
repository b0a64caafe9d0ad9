// After a restore, the old cluster may have begun a workflow's children and later runs too, with the
// same idempotency keys. So their keys are as old as those of the workflow itself would be.

import { describe, expect, it } from 'vitest';
import { repairTransaction } from '../../../../src/engine/admin/index.ts';
import { blockersOf } from '../../../../src/engine/descriptions/index.ts';
import { isUncertain } from '../../../../src/engine/execution/index.ts';
import { outcomeOf } from '../../../../src/engine/patterns/index.ts';
import {
  isFromOldCluster,
  quarantineCopy,
  RESTORE_TIMES_MAX,
  releaseQuarantine,
  restorePointOf,
  revokeCopyQuarantine,
} from '../../../../src/engine/state/index.ts';
import type { WorkflowEvent } from '../../../../src/engine/transaction/index.ts';
import { runView } from '../../../../src/server/dtm/http/typed-workflows/workflow-view.ts';
import { DAY_MS, Replica } from '../machine/fixtures.ts';
import { HOUR_MS, KEYED, keyedInput, keyedStep, restore } from '../machine/keyed-fixtures.ts';
import { propose } from '../repairs/operated-replica.ts';
import { CONTINUE, child, SUSPEND, Workflows } from './lineage-fixtures.ts';

const sleep = (durationMs: number): WorkflowEvent => ({ type: 'sleep', name: 'nap', durationMs });

/** The backup is taken as `g` begins to sleep. Returns when it is both released and awake. */
function restored(sleepMs: number, releaseMs: number): Workflows {
  const node = new Workflows(sleep(sleepMs), SUSPEND);
  const backupMs = node.nowMs;
  node.nowMs += releaseMs;
  restore(node.state, backupMs, () => {
    propose(node, repairTransaction, { action: 'release', gid: 'g' });
  });
  node.nowMs = backupMs + Math.max(sleepMs, releaseMs);
  return node;
}

/** Records a step with a key. Returns the time that the key has left, or else why there is none. */
function keyLeftMs(node: Workflows, gid: string): number | string | undefined {
  const run = node.work(gid, [keyedStep('pay')]);
  const { open } = runView(node.get(gid), run, 0, { includesTime: false, clusterVersion: 20 })[
    'run'
  ] as {
    open: { name: string; idempotency?: { expires_in_ms: number } }[];
  };
  const key = open.find(({ name }) => name === 'pay')?.idempotency;
  return key?.expires_in_ms ?? blockersOf(node.get(gid), node.nowMs).at(-1)?.errorKind;
}

function copy(node: Workflows): void {
  quarantineCopy(node.state, { clusterId: 'old', index: 99, timeMs: node.nowMs });
  node.nowMs += 1;
}

function copyAndRelease(node: Workflows, gid = 'g'): void {
  copy(node);
  propose(node, repairTransaction, { action: 'release', gid });
  releaseQuarantine(node.state);
}

const newKeyMs = (): number => Number(keyLeftMs(new Workflows(SUSPEND), 'g'));

describe.each([
  ['a child', [child('c')]],
  ['a grandchild', [child('c'), child('d')]],
  ['the next run', [CONTINUE]],
  ['the run after the next', [CONTINUE, CONTINUE]],
  ['the next run of a child', [child('c'), CONTINUE]],
  ['a child of the next run', [CONTINUE, child('c')]],
])('the key of %s', (_, path) => {
  function descend(node: Workflows): string {
    return path.reduce((gid, event) => {
      node.work(gid, [event]);
      return event.type === 'child' ? event.start.gid : gid;
    }, 'g');
  }

  it('is withheld if the provider may have forgotten it', () => {
    const node = restored(HOUR_MS, 2 * DAY_MS);
    expect(keyLeftMs(node, descend(node))).toBe('outcome_unknown');
  });

  it.each([1, RESTORE_TIMES_MAX + 1])('OC1: is still withheld after %i more copies', (count) => {
    const before = restored(HOUR_MS, 2 * DAY_MS);
    const after = restored(HOUR_MS, 2 * DAY_MS);
    const gid = descend(after);
    for (let at = 0; at < count; at++) {
      copyAndRelease(before);
      copyAndRelease(after, gid);
    }
    expect(keyLeftMs(before, descend(before))).toBe('outcome_unknown');
    expect(keyLeftMs(after, gid)).toBe('outcome_unknown');
  });

  it('has aged since the old cluster could have got that far', () => {
    const late = (): Workflows => restored(3 * DAY_MS, 3 * DAY_MS + 5 * HOUR_MS);
    const node = late();
    const leftMs = Number(keyLeftMs(node, descend(node)));
    expect(leftMs).toBe(keyLeftMs(late(), 'g'));
    expect((newKeyMs() - leftMs) / HOUR_MS).toBeCloseTo(5);
  });

  it('is new if the restored workflow slept past its release', () => {
    const node = restored(3 * DAY_MS, 2 * DAY_MS);
    node.nowMs += 9 * DAY_MS;
    expect(keyLeftMs(node, descend(node))).toBe(newKeyMs());
  });

  it.each([
    ['is new behind a sleep of its own that outlasts the release', 3 * DAY_MS, true],
    ['is withheld behind a shorter one', HOUR_MS, false],
  ])('%s', (_title, sleepMs, isNew) => {
    const node = restored(HOUR_MS, 2 * DAY_MS);
    const gid = descend(node);
    node.work(gid, [sleep(sleepMs), SUSPEND]);
    node.nowMs += sleepMs;
    expect(keyLeftMs(node, gid)).toBe(isNew ? newKeyMs() : 'outcome_unknown');
  });

  it('is new if the workflow began after the restore', () => {
    const node = new Workflows(SUSPEND);
    restore(node.state, node.nowMs - 2 * DAY_MS, () => undefined);
    expect(keyLeftMs(node, descend(node))).toBe(newKeyMs());
  });
});

it('OC1: a copy during the quarantine keeps its time, and needs a new release', () => {
  const node = new Workflows(SUSPEND);
  const backupMs = node.nowMs;
  copy(node);
  node.nowMs += 2 * DAY_MS;
  propose(node, repairTransaction, { action: 'release', gid: 'g' });
  copy(node);
  expect(restorePointOf(node.state)?.timeMs).toBe(backupMs);
  expect(isUncertain(restorePointOf(node.state), node.get('g'))).toBe(true);
});

it('a directory that was only moved adds no restore point, and removes none', () => {
  const node = restored(HOUR_MS, 2 * DAY_MS);
  copyAndRelease(node);
  const before = restorePointOf(node.state);
  copy(node);
  revokeCopyQuarantine(node.state);
  expect(restorePointOf(node.state)).toEqual(before);
});

it.each([
  [HOUR_MS, true],
  [3 * DAY_MS, false],
])('the old cluster may have had a child behind a sleep of %i ms: %s', (sleepMs, isOld) => {
  const node = restored(sleepMs, 2 * DAY_MS);
  node.work('g', [child('c')]);
  expect(isFromOldCluster(node.state, node.get('c'))).toBe(isOld);
});

describe("after a child's call is resolved as not done, its parent's next key", () => {
  const PAID: WorkflowEvent = { type: 'result', name: 'pay', status: 'succeed', data: '' };
  const RETURN: WorkflowEvent = { type: 'complete', result: '' };

  function checked(beside: readonly WorkflowEvent[], ...ends: WorkflowEvent[][]): Workflows {
    const node = restored(HOUR_MS, 2 * DAY_MS);
    node.work('g', [child('c'), ...beside, SUSPEND]);
    expect(keyLeftMs(node, 'c')).toBe('outcome_unknown');
    node.nowMs += HOUR_MS;
    const call = { gid: 'c', branchId: 'pay', op: 'action' };
    propose(node, repairTransaction, { ...call, action: 'resolve-branch', outcome: 'not-done' });
    for (const events of ends) node.work('c', events);
    return node;
  }

  it('is new, also if the child has continued as new', () => {
    expect(keyLeftMs(checked([], [PAID, RETURN]), 'g')).toBe(newKeyMs());
    expect(keyLeftMs(checked([], [PAID, CONTINUE], [RETURN]), 'g')).toBe(newKeyMs());
  });

  it('is withheld if it may follow from something beside the child', () => {
    expect(keyLeftMs(checked([child('d')], [PAID, RETURN]), 'g')).toBe('outcome_unknown');
  });

  it('OC2: is withheld after a later restore', () => {
    const node = checked([], [PAID, RETURN]);
    copyAndRelease(node);
    node.nowMs += 2 * DAY_MS;
    expect(keyLeftMs(node, 'g')).toBe('outcome_unknown');
  });
});

it.each([
  [HOUR_MS, 'unknown'],
  [3 * DAY_MS, 'none'],
])('a refusal behind a restored sleep of %i ms has the outcome %s', (sleepMs, outcome) => {
  const node = restored(sleepMs, 2 * DAY_MS);
  node.work('g', [{ type: 'fail', reason: 'refused: step pay was refused' }]);
  expect(outcomeOf(node.get('g'))).toBe(outcome);
});

it('PV4: in a restored saga, no step behind a pivot in doubt can be marked as refused', () => {
  const node = new Replica();
  const steps = ['pay', 'book'].map((path) => ({ action: `http://s/${path}`, compensate: '' }));
  node.submit(keyedInput([{ ...KEYED, isPivot: true }, KEYED], { steps }));
  const refusal = { gid: 'g', action: 'resolve-branch', op: 'action', outcome: 'refused' } as const;
  restore(node.state, node.nowMs++, () => {
    propose(node, repairTransaction, { action: 'release', gid: 'g' });
  });
  const refuse = (branchId: string) => propose(node, repairTransaction, { ...refusal, branchId });
  expect(() => refuse('02')).toThrow('cannot be refused');
  expect(refuse('01').changed).toBe(true);
});
