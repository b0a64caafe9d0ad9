// assent stuck: stuck transactions, grouped by cause.

import type { ResponseOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { integer, orElse } from '../parameters.ts';
import { durationText, operand, pathOption, pluralize, shellQuote } from '../text.ts';
import { columnIfUsed, type View } from '../view.ts';
import { keyHints, keysTable } from './concurrency-keys.ts';

/** The names of a group's transactions. A node of an older version does not send them. */
function namesOf({ names = [] }: { readonly names?: readonly string[] }): string {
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

export const STUCK_COMMAND = command({
  name: 'stuck',
  summary: 'Group stuck transactions by target, route and error.',
  options: { limit: orElse('30', integer('Maximum number of groups.', 1, 1_000)) },
  prints: ['GET /v1/stuck'],
  run: (input, { cluster }) => cluster.call('GET /v1/stuck', input),
  show({ count, groups, groupCount, blockedKeys = [], complete, nowMs }, view) {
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
        : caveat || 'Nothing is stuck.';
    const {
      target,
      errorKind,
      hold,
      pausedPath,
      sampleGids: [gid],
    } = largest;
    const filter = `${target === null ? '' : `--target ${shellQuote(target)} `}--error ${errorKind}`;
    return [
      view.colors.bold(`${pluralize(count, 'transaction is', 'transactions are')} stuck.`),
      caveat,
      view.section(stuckTable(groups, nowMs, view)),
      groupCount > groups.length && `and ${pluralize(groupCount - groups.length, 'smaller group')}`,
      keys && ['', keys],
      view.next({
        'Explain one': gid && `txn explain ${operand(gid)}`,
        'Resolve each one': errorKind === 'outcome_unknown' && 'txn resolve --help',
        'Pause the target': target !== null && hold === null && `target pause ${operand(target)}`,
        'Resume the target':
          target !== null &&
          hold === 'paused' &&
          `target resume ${operand(target)}${pathOption(pausedPath)}`,
        'If it was restored': errorKind === 'parked' && gid && `txn release ${operand(gid)}`,
        'Once it is fixed':
          hold !== 'quarantine' && errorKind !== 'outcome_unknown' && `txn retry ${filter}`,
      }),
    ];
  },
});
