// The timeline of `assent txn show`. The node decides each state, and this only prints it.

import type { ResponseOf } from '../../contract/index.ts';
import { timeText } from '../text.ts';
import { columnIfUsed, type Lines, type View } from '../view.ts';

type Detail = ResponseOf<'GET /v1/transactions/{gid}'>;
type Row = Detail['rows'][number];

const BAD = /^(not_undone|partly_undone|exhausted)$/;
const WARNING = /^(retrying|unknown|compensation_stuck|timed_out)$/;

export function rowStateText({ state }: Pick<Row, 'state'>, view: View): string {
  const text = state.replaceAll('_', ' ');
  if (BAD.test(state)) return view.colors.red(text);
  return WARNING.test(state) ? view.colors.yellow(text) : view.state(text);
}

export function showTimeline({ rows, type, data, redacted }: Detail, view: View): Lines {
  const steps = rows.flatMap(({ step }) => step ?? []);
  const time = (ms: number | null | undefined) => (ms ? timeText(ms) : undefined);
  const hidesResults = type === 'workflow' && data === null && !redacted && steps.length > 0;
  return [
    view.section(
      view.table(steps, {
        step: ({ name }) => name,
        state: (step) => rowStateText(step, view),
        started: ({ startedMs }) => time(startedMs),
        ms: ({ startedMs, endedMs }) =>
          startedMs === null || endedMs === null ? null : Math.round(endedMs - startedMs),
        tries: ({ attemptCount }) => attemptCount,
        ...columnIfUsed(steps, 'undone', ({ undoneMs }) => time(undoneMs)),
        ...columnIfUsed(steps, 'result', ({ result }) => result),
      }),
    ),
    hidesResults && view.colors.dim('--payloads shows the results of the steps.'),
  ];
}
