// assent stuck: where an incident begins.

import type { AnswerOf } from '../../contract/index.ts';
import { command } from '../definition.ts';
import { integer, orElse } from '../parameters.ts';
import { counted, durationText, operand, shellWord } from '../text.ts';
import type { View } from '../view.ts';

export function stuckTable(
  groups: AnswerOf<'GET /v1/stuck'>['groups'],
  nowMs: number,
  view: View,
): string[] {
  return view.table(groups, {
    target: ({ target }) => target,
    error: ({ errorKind }) => view.colors.red(errorKind),
    stuck: ({ count }) => count,
    oldest: ({ oldestAgeMs }) => durationText(oldestAgeMs),
    tries: ({ attemptsMax }) => attemptsMax,
    'next try': ({ hold, nextTryMs }) =>
      hold === null
        ? view.when(nextTryMs && Math.max(nextTryMs, nowMs), nowMs)
        : view.colors.yellow(hold.replace('_', ' ')),
  });
}

export const STUCK_COMMAND = command({
  name: 'stuck',
  summary: 'Groups the transactions that are stuck by target and error.',
  options: { limit: orElse('30', integer('How many groups to show at most.', 1, 1_000)) },
  prints: ['GET /v1/stuck'],
  run: (input, { cluster }) => cluster.call('GET /v1/stuck', input),
  show({ count, groups, groupCount, complete, nowMs }, view) {
    const doubt =
      !complete && 'There were too many transactions to look at all, so more may be stuck.';
    const [largest] = groups;
    if (largest === undefined) return doubt || 'Nothing is stuck.';
    const {
      target,
      errorKind,
      hold,
      sampleGids: [gid],
    } = largest;
    const filter = `${target === null ? '' : `--target ${shellWord(target)} `}--error ${errorKind}`;
    return [
      view.colors.bold(`${counted(count, 'transaction is', 'transactions are')} stuck.`),
      doubt,
      view.section(stuckTable(groups, nowMs, view)),
      groupCount > groups.length && `and ${counted(groupCount - groups.length, 'smaller group')}`,
      view.next({
        'Ask why': gid && `txn explain ${operand(gid)}`,
        'Stop the calls': target !== null && hold === null && `target pause ${operand(target)}`,
        'End the pause': target !== null && hold === 'paused' && `target resume ${operand(target)}`,
        'If it was restored': errorKind === 'parked' && gid && `txn release ${operand(gid)}`,
        'Once it is mended': hold !== 'quarantine' && `txn retry ${filter}`,
      }),
    ];
  },
});
