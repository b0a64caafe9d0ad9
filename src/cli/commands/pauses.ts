// assent txn pause, resume and pauses: standing rules that keep chosen transactions from further steps.

import type { InputOf, ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { usageFailure } from '../failure.ts';
import { CHANGE_OPTIONS, integer, optional, orElse, REASON, text } from '../parameters.ts';
import { operand } from '../text.ts';
import type { Lines, View } from '../view.ts';
import { GID } from './filter.ts';

type Selection = Pick<InputOf<'POST /v1/pauses'>, 'gid' | 'name' | 'label'>;
type Rule = ResponseOf<'GET /v1/pauses'>['pauses'][number];

/** A node reads all matches before it responds. */
const COUNTING = { extraTimeoutMs: 600_000, effect: 'idempotent' } as const;

const SELECTION_OPTIONS = {
  name: optional(text('name', 'All transactions or workflows with this name.')),
  label: optional(text('key=value', 'All transactions with this label.')),
};

function selectionOf({ gid, name, label }: Selection): Selection {
  if ([gid, name, label].filter((one) => one !== undefined).length === 1)
    return { gid, name, label };
  throw usageFailure('give either a gid, or --name, or --label');
}

function selectionArgument({ kind, value }: Rule): string {
  return kind === 'gid' ? operand(value) : `--${kind} ${operand(value)}`;
}

function showResult(
  {
    summary,
    index,
    warnings = [],
  }: ResponseOf<'POST /v1/pauses/resume'> & { readonly warnings?: readonly string[] },
  view: View,
): Lines {
  return [
    index === null && view.colors.bold('This would happen:'),
    view.wrapped(index === null ? summary : `${view.colors.green('Done.')} ${summary}`),
    warnings.map((warning) => view.wrapped(warning, view.colors.yellow('Warning: '))),
    view.next({ 'List the rules': index !== null && 'txn pauses' }),
  ];
}

export const PAUSE_COMMANDS = [
  command({
    name: 'txn pause',
    summary: 'Keep the transactions with a gid, a name or a label from beginning further steps.',
    details:
      'The rule also catches later starts and descendants, until "assent txn resume". Calls that may have been sent are retried, compensations run, and timeouts keep running.',
    example: '--label seller=42 --reason "suspected fraud"',
    args: { gid: optional(GID) },
    options: { ...SELECTION_OPTIONS, ...CHANGE_OPTIONS, reason: REASON },
    prints: ['POST /v1/pauses'],
    run(input, session) {
      const request = { ...selectionOf(input), reason: input.reason };
      const send = (dryRun: boolean): Promise<ResponseOf<'POST /v1/pauses'>> =>
        session.cluster.call('POST /v1/pauses', { ...request, dryRun }, COUNTING);
      // A preview that nobody reads would only delay the pause.
      return input.yes ? send(input.dryRun) : session.previewed(send, showResult);
    },
    show: showResult,
  }),
  command({
    name: 'txn resume',
    summary: 'End a pause rule, and resume its transactions at a rate.',
    details: 'Repeat the command to change the rate, or run "assent txn pause" to stop it.',
    example: '--label seller=42 --rate 20 --reason "the seller is cleared"',
    args: { gid: optional(GID) },
    options: {
      ...SELECTION_OPTIONS,
      rate: orElse('500', integer('Transactions per second.', 1, 10_000)),
      ...CHANGE_OPTIONS,
    },
    prints: ['POST /v1/pauses/resume'],
    run(input, session) {
      const request = { ...selectionOf(input), ratePerSecond: input.rate, reason: input.reason };
      return session.previewed(
        (dryRun) => session.cluster.call('POST /v1/pauses/resume', { ...request, dryRun }),
        showResult,
      );
    },
    show: showResult,
  }),
  command({
    name: 'txn pauses',
    summary: 'List the pause rules, and the resumes that are still draining.',
    prints: ['GET /v1/pauses'],
    run: (_input, { cluster }) => cluster.call('GET /v1/pauses', {}),
    show: ({ pauses }, view) => [
      pauses.length === 0 && 'No rule pauses transactions.',
      view.table(pauses, {
        rule: ({ kind, value }) => `${kind} ${value}`,
        state: ({ ratePerSecond }) =>
          ratePerSecond === null ? view.state('paused') : `resuming, ${ratePerSecond} a second`,
        waiting: ({ waiting }) => waiting,
        since: ({ sinceMs, by }) => `${view.when(sinceMs) ?? ''} by ${by}`,
        reason: ({ reason }) => reason,
      }),
      view.next({
        'End a rule':
          pauses[0]?.ratePerSecond === null && `txn resume ${selectionArgument(pauses[0])}`,
      }),
    ],
  }),
];
