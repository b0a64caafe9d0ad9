// The concurrency keys that need an operator, or have blocked their waiters for long.

import { contendedKeys, spanText } from '../../../engine/queries/index.ts';
import { lockOf, type ReadableState, stateKey } from '../../../engine/state/index.ts';
import { requestSlice } from '../../http/pacing.ts';
import { BLOCKED_AFTER_MS } from '../concurrency-keys.ts';
import { countText, type Problem, type ProblemSource, reportOf } from './source.ts';

const INCOMPLETE: Problem = {
  kind: 'incomplete',
  severity: 'warning',
  message: 'Too many concurrency keys have waiters to scan completely.',
};

export const KEY_PROBLEMS: ProblemSource = {
  area: 'keys',
  async check({ store, admin, raft }) {
    const { locks, isComplete } = await contendedKeys(store.reader);
    if (locks.length === 0) return undefined;
    const [nowMs, timeSlice] = [raft.logTimeNowMs(), requestSlice()];
    const problems = isComplete ? [] : [INCOMPLETE];
    for (const { key } of locks) {
      await timeSlice.yieldIfOver();
      problems.push(...problemsOf(admin.state, key, nowMs));
    }
    return reportOf(problems, 'None is kept or blocked.');
  },
};

function problemsOf(state: ReadableState, key: string, nowMs: number): readonly Problem[] {
  // Read again, so that the lock and its holder are of one moment.
  const lock = lockOf(state, key);
  if (lock === undefined) return [];
  const { holder, waiting, sinceMs, isKept = false } = lock;
  if (!isKept && (waiting === 0 || nowMs - sinceMs < BLOCKED_AFTER_MS)) return [];
  const name = `concurrency key ${JSON.stringify(key)}`;
  const waiters = `${countText(waiting, 'transaction waits', 'transactions wait')} for it`;
  const about = { subject: key, gids: [holder] };
  // A holder that was discarded never frees its key either.
  if (isKept || state.get(stateKey(holder)) === undefined) {
    const message = `The ${name} is kept by ${holder} until an operator releases it, and ${waiters}.`;
    return [{ kind: 'key_kept', severity: 'problem', message, ...about }];
  }
  const message = `The ${name} has been held by ${holder} for ${spanText(nowMs - sinceMs)}, and ${waiters}.`;
  return [{ kind: 'key_blocked', severity: 'warning', message, ...about }];
}
