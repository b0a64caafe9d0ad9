// The work in queues that no worker takes.

import { readdressingText, spanText } from '../../../engine/queries/index.ts';
import { type LiveWork, lacksWorker } from '../../../engine/queues/index.ts';
import { countText, type Problem, type ProblemSource, reportOf } from './source.ts';

/** A restart of the only worker is a warning, and opens no alert. */
const LONG_WAIT_MS = 60_000;

export const QUEUE_PROBLEMS: ProblemSource = {
  area: 'queues',
  async check({ queues }) {
    const live = await queues.live();
    if (live === undefined) throw new Error('no leader has responded');
    if (live.length === 0) return undefined;
    const problems = live.flatMap(({ name, work }) => work.flatMap((one) => problemsOf(name, one)));
    return reportOf(problems, 'Their workers take all due work.');
  },
};

function problemsOf(queue: string, work: LiveWork): readonly Problem[] {
  const { kind, count, oldestWaitMs } = work;
  const isLong = oldestWaitMs >= LONG_WAIT_MS;
  const name = JSON.stringify(work.name);
  const items =
    kind === 'workflow'
      ? `${countText(count, 'workflow')} named ${name}`
      : `${countText(count, 'check-back')} for the barrier ${name}`;
  const waits = `The queue ${queue} has ${items}, due for up to ${spanText(oldestWaitMs)}`;
  if (lacksWorker(work)) {
    const repair = readdressingText(kind, work.name);
    const until = repair === undefined ? '' : ` They wait until ${repair}.`;
    const message = `${waits}, and no worker with that ${kind === 'workflow' ? kind : 'barrier'} polls the queue.${until}`;
    return [
      { kind: 'no_worker', severity: isLong ? 'problem' : 'warning', subject: queue, message },
    ];
  }
  const message = `${waits}. Its workers are full or do not take the work that they get, or the queue is paused or at its limit.`;
  return isLong ? [{ kind: 'queue_backlog', severity: 'warning', subject: queue, message }] : [];
}
