// Patterns whose rules throw: used by the variation `drivingFails`.

import type { Pattern, Patterns } from '../../../src/engine/patterns/index.ts';

/** For a third of all transactions, as long as nothing has happened to them. */
export function failingPatterns(patterns: Patterns): Patterns {
  const { saga, tcc, xa, msg, dtmWorkflow, typedWorkflow } = patterns;
  return {
    saga: failing(saga),
    tcc: failing(tcc),
    xa: failing(xa),
    msg: failing(msg),
    dtmWorkflow: failing(dtmWorkflow),
    typedWorkflow: failing(typedWorkflow),
  };
}

function failing(pattern: Pattern | undefined): Pattern | undefined {
  return (
    pattern && {
      ...pattern,
      next(transaction, nowMs, knowledge) {
        const { gid, parked, branches } = transaction.state;
        const isChosen = gid.charCodeAt(gid.length - 1) % 3 === 0;
        const isFresh = branches.every(({ attemptCount }) => attemptCount === 0);
        if (isChosen && isFresh && parked === undefined) throw new Error('a deliberate fault');
        return pattern.next(transaction, nowMs, knowledge);
      },
    }
  );
}
