// The random tests of patterns, scheduler and consensus (test/unit) find mutants of the
// program: a test that cannot fail proves nothing. For the simulator, mutants.test.ts shows the same.

import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Shape } from '../unit/engine/patterns/saga-driver.ts';
import { sagaShape } from '../unit/engine/patterns/saga-shapes.ts';
import type { Shape as TwoPhaseShape } from '../unit/engine/patterns/two-phase-driver.ts';
import { withMutant } from './mutate.ts';

interface Modules {
  readonly 'unit/engine/patterns/saga-driver.ts': typeof import('../unit/engine/patterns/saga-driver.ts');
  readonly 'unit/engine/patterns/two-phase-driver.ts': typeof import('../unit/engine/patterns/two-phase-driver.ts');
  readonly 'unit/engine/scheduler/random-sagas.ts': typeof import('../unit/engine/scheduler/random-sagas.ts');
  readonly 'unit/raft/core/exploration.ts': typeof import('../unit/raft/core/exploration.ts');
}

function withMutantModule<Path extends keyof Modules>(
  name: string,
  path: Path,
  use: (loaded: Modules[Path]) => void | Promise<void>,
): Promise<void> {
  return withMutant(name, async (mutated) => use(await mutated.load<Modules[Path]>(path)));
}

/** What the first of `count` runs that fails says. */
function firstFailure(count: number, run: (seed: number) => void): string {
  for (let seed = 1; seed <= count; seed += 1) {
    try {
      run(seed);
    } catch (error) {
      return error instanceof Error ? error.message : String(error);
    }
  }
  return 'none';
}

describe('random sagas', () => {
  test('find a step that starts after one of several predecessors in a fifth of their runs', async () => {
    await withMutantModule(
      'startAfterOnePredecessor',
      'unit/engine/patterns/saga-driver.ts',
      ({ SagaDriver }) => {
        const property = fc.property(sagaShape, fc.integer(), (shape, seed) =>
          new SagaDriver(shape, seed).run(),
        );
        for (const seed of [1, 2, 3]) {
          const { errorInstance } = fc.check(property, { numRuns: 100, seed, endOnFailure: true });
          expect(String(errorInstance)).toMatch(/called before|two uncommitted levels/);
        }
      },
    );
  });

  const fails = [['success'], ['unknown', 'failure'], ['success']] as const;
  const works = [['success'], ['success'], ['unknown', 'success']] as const;
  test.each([
    ['compensateOnlyRecorded', fails, 5, /was not compensated|called before that of/],
    ['decideSucceedEarly', works, 0, /succeed without action/],
  ] as const)('find %s', async (name, actions, timeoutToFailS, message) => {
    const shape: Shape = {
      steps: 3,
      concurrent: false,
      orders: {},
      actions,
      compensations: [['success'], ['success'], ['success']],
      timeoutToFailS,
      retryLimit: 0,
      commitEachResult: false,
    };
    await withMutantModule(name, 'unit/engine/patterns/saga-driver.ts', ({ SagaDriver }) => {
      expect(firstFailure(200, (seed) => new SagaDriver(shape, seed).run())).toMatch(message);
    });
  });
});

// The state machine's assertions stop these before the driver's own checks can see them.
test.each([
  ['resubmitReruns', 2, /^TA2: the identity of a transaction was changed/],
  ['timeoutAfterSubmit', 0, /^TA1: a decision or a final status was changed/],
] as const)('random TCC transactions find %s', async (name, repeats, message) => {
  const shape: TwoPhaseShape = {
    type: 'tcc',
    branches: 3,
    answers: [['unknown', 'unknown', 'success'], ['success'], ['success']],
    emptyUrls: new Set(),
    ends: 'submit',
    repeats,
    commitEachResult: false,
  };
  await withMutantModule(name, 'unit/engine/patterns/two-phase-driver.ts', ({ TwoPhaseDriver }) => {
    expect(firstFailure(300, (seed) => new TwoPhaseDriver(shape, seed).run())).toMatch(message);
  });
});

test.each([
  'compensateBeforeDecision',
  'compensateOnlyRecorded',
  'decideSucceedEarly',
  'dropHeldOnTimer',
  'ignoreLease',
])('the random test of the scheduler finds %s', async (name) => {
  await withMutantModule(name, 'unit/engine/scheduler/random-sagas.ts', async ({ problemsOf }) => {
    let isFound = false;
    for (let seed = 1; seed <= 200 && !isFound; seed += 1) {
      isFound = (await problemsOf(seed)).length > 0;
    }
    expect(isFound).toBe(true);
  });
});

test.each(['commitOldTermByCounting', 'ackBeforeFsync', 'countSelfBeforeFsync', 'truncateAlways'])(
  'the random test of consensus finds %s',
  async (name) => {
    await withMutantModule(name, 'unit/raft/core/exploration.ts', ({ explore }) => {
      expect(firstFailure(100, (seed) => explore(seed, 3))).not.toBe('none');
    });
  },
);
