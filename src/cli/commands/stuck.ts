// assent stuck: stuck transactions, grouped by cause, and the other problems.

import type { OutputOf } from '../../contract/command.ts';
import type { ResponseOf } from '../../contract/index.ts';
import { needsResolution } from '../../shared/responses/error-kinds.ts';
import { command } from '../definition.ts';
import { integer, orElse } from '../parameters.ts';
import { showFindings } from '../problems.ts';
import { durationText, operand, pathOption, pluralize, shellQuote } from '../text.ts';
import { columnIfUsed, type Lines, type View } from '../view.ts';
import { keyHints, keysTable } from './concurrency-keys.ts';
import { START_TARGET } from './filter.ts';

function namesOf({ names }: { readonly names: readonly string[] }): string {
  return names.join(', ');
}

const RESPONSE_CHARS_MAX = 60;

/** What precedes the body of an error response. The other columns have its route and status. */
const BEFORE_BODY = /^\w+ \S+ (answered [45]\d\d); only 200 means done(?=: )/;

function shortResponse(answer: string): string {
  const text = answer.replace(BEFORE_BODY, '$1').replace(/\s+/g, ' ');
  return text.length > RESPONSE_CHARS_MAX ? `${text.slice(0, RESPONSE_CHARS_MAX)}…` : text;
}

/** `charge (file:///app/src/pay.js:3:9)` becomes `charge (pay.js:3:9)`. */
function withoutFolders(frame: string): string {
  return frame.replace(/[^(]*[\\/]/, '');
}

/** A group's `hold` is why its calls are not being sent, such as a paused target service. */
export function stuckTable(
  groups: ResponseOf<'GET /v1/stuck'>['groups'],
  nowMs: number,
  view: View,
): string[] {
  return view.table(groups, {
    target: ({ target }) => target,
    ...columnIfUsed(groups, 'route', ({ target, route }) => target && route),
    error: ({ errorKind }) => view.colors.red(errorKind),
    stuck: ({ count }) => count,
    oldest: ({ oldestAgeMs }) => durationText(oldestAgeMs),
    tries: ({ attemptsMax }) => attemptsMax,
    'next retry': ({ hold, nextTryMs }) =>
      hold === null
        ? view.when(nextTryMs && Math.max(nextTryMs, nowMs), nowMs)
        : view.colors.yellow(hold.replace('_', ' ')),
    ...columnIfUsed(groups, 'names', namesOf),
    ...columnIfUsed(groups, 'step', ({ step }) => step),
    ...columnIfUsed(groups, 'thrown at', ({ thrownAt }) => thrownAt && withoutFolders(thrownAt)),
    ...columnIfUsed(groups, 'last answer', ({ answer }) => answer && shortResponse(answer)),
  });
}

function noneStuckText({ problems = [] }: OutputOf<'stuck'>): string {
  const hasStoppedSchedule = problems.some(
    ({ area, severity }) => area === 'schedules' && severity === 'problem',
  );
  return hasStoppedSchedule ? 'No transaction is stuck.' : 'Nothing is stuck.';
}

function showStuck(stuck: OutputOf<'stuck'>, view: View): Lines {
  const { count, groups, groupCount, blockedKeys = [], complete, nowMs } = stuck;
  const keys = blockedKeys.length > 0 && [
    view.colors.bold(
      `${pluralize(blockedKeys.length, 'concurrency key is', 'concurrency keys are')} blocked.`,
    ),
    view.section(keysTable(blockedKeys, nowMs, view)),
  ];
  const caveat =
    !complete && 'There were too many transactions to scan completely, so more may be stuck.';
  const [largest] = groups;
  if (largest === undefined)
    return keys
      ? [caveat, keys, view.next(keyHints(blockedKeys[0]))]
      : caveat || noneStuckText(stuck);
  return [
    view.colors.bold(`${pluralize(count, 'transaction is', 'transactions are')} stuck.`),
    caveat,
    view.section(stuckTable(groups, nowMs, view)),
    groupCount > groups.length && `and ${pluralize(groupCount - groups.length, 'smaller group')}`,
    keys && ['', keys],
    view.next(suggestedCommands(largest)),
  ];
}

function suggestedCommands(largest: OutputOf<'stuck'>['groups'][number]) {
  const {
    target,
    errorKind,
    hold,
    pausedPath,
    sampleGids: [gid],
  } = largest;
  const isService = target !== START_TARGET;
  const filter = `${target === null ? '' : `--target ${shellQuote(target)} `}--error ${errorKind}`;
  return {
    'Explain one': gid && `txn explain ${operand(gid)}`,
    'Resolve each one': needsResolution(errorKind) && 'txn resolve --help',
    'If it has no SDK': errorKind === 'no_receipt' && 'txn resolve --help',
    'Pause the target':
      target !== null && isService && hold === null && `target pause ${operand(target)}`,
    'Resume the target':
      target !== null &&
      hold === 'paused' &&
      `target resume ${operand(target)}${pathOption(pausedPath)}`,
    'If it was restored': errorKind === 'parked' && gid && `txn release ${operand(gid)}`,
    [errorKind === 'no_receipt' ? 'If a gateway was at fault' : 'Once it is fixed']:
      isService && hold !== 'quarantine' && !needsResolution(errorKind) && `txn retry ${filter}`,
  };
}

/** The entries of the list of problems that the tables do not explain. */
function showOthers(
  { problems = [], groups, blockedKeys = [] }: OutputOf<'stuck'>,
  view: View,
): Lines {
  const isInTable = (key: string | null): boolean =>
    blockedKeys.some((one) => one.key === key && one.kept);
  const others = problems
    .filter(({ kind, subject }) => kind !== 'key_kept' || !isInTable(subject))
    .filter(({ area, kind }) => area !== 'transactions' && kind !== 'key_blocked')
    .filter(
      ({ area, subject }) => area !== 'targets' || !groups.some(({ target }) => target === subject),
    )
    .map(({ area, severity, message }) => ({ name: area, state: severity, message }));
  return others.length > 0 && ['', showFindings(others, view, 'stuck')];
}

export const STUCK_COMMAND = command({
  name: 'stuck',
  summary: 'Group stuck transactions by cause, and list what else needs an operator.',
  options: {
    limit: orElse(
      '30',
      integer('Maximum number of groups, and of problems in each area.', 1, 1_000),
    ),
  },
  prints: ['stuck'],
  run: async (input, { cluster }) => ({
    ...(await cluster.call('GET /v1/stuck', input)),
    problems: (await cluster.call('GET /v1/problems', input)).problems,
  }),
  show: (stuck, view) => [showStuck(stuck, view), showOthers(stuck, view)],
});
