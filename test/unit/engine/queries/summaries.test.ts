import fc from 'fast-check';
import { expect, it } from 'vitest';
import { Summaries } from '../../../../src/engine/queries/summaries.ts';
import { type Summary, tallyOf } from '../../../../src/engine/queries/tally.ts';

const PAGE_LENGTH = 16;
const time = fc.nat(50);
/** Mostly the first value, so that many summaries are alike. */
const mostly = <T>(usual: T, other: T) => fc.constantFrom(usual, usual, usual, usual, other);
const blocker = fc.record({
  row: fc.constant(0),
  target: mostly('bank', 'mail'),
  path: mostly('/pay', '/refund'),
  errorKind: mostly('timeout', 'not_called'),
  thrownAt: mostly(undefined, 'charge'),
  attemptCount: fc.nat(9),
  sinceMs: time,
  nextTryMs: fc.option(time, { nil: undefined, freq: 2 }),
});
const summary = fc.record({
  gid: fc.nat(150).map(String),
  status: mostly('submitted', 'aborting'),
  createdMs: time,
  name: mostly('order', undefined),
  blockers: fc.array(blocker, { maxLength: 1 }),
  ifHeld: fc.oneof(fc.constant([]), fc.array(blocker, { maxLength: 2 })),
  validUntilMs: time,
});
const change = fc.record({ summary, isEnd: mostly(false, true), nowMs: fc.nat(20) });
const context = { isThrottled: (target: string) => target === 'bank' };

it('merged pages give the tally and the expiries of their summaries, after any changes', () => {
  fc.assert(
    fc.property(fc.array(change, { minLength: 150, maxLength: 400 }), (changes) => {
      const summaries = new Summaries(PAGE_LENGTH);
      const plain = new Map<string, Summary>();
      for (const { summary: next, isEnd, nowMs } of changes) {
        expect(summaries.remove(next.gid)).toBe(plain.get(next.gid));
        plain.delete(next.gid);
        if (!isEnd) {
          summaries.add(next as Summary);
          plain.set(next.gid, next as Summary);
        }
        if (nowMs > 2) continue;
        const expired = [...plain.values()].filter(({ validUntilMs }) => validUntilMs <= nowMs);
        expect(new Set(summaries.expiredAt(nowMs))).toEqual(new Set(expired));
        expect(tallyOf(summaries.merged(), context)).toEqual(tallyOf(plain.values(), context));
      }
    }),
    { numRuns: 8 },
  );
});

function backlogOf(pageCount: number) {
  const summaries = new Summaries(PAGE_LENGTH);
  const waiting = { status: 'prepared', name: undefined, blockers: [], ifHeld: [] } as const;
  for (let at = 0; at < pageCount * PAGE_LENGTH; at += 1)
    summaries.add({ ...waiting, gid: `${at}`, createdMs: at, validUntilMs: 1 });
  return summaries;
}

it('a backlog is one summary for each page, also after most of it has ended', () => {
  const summaries = backlogOf(100);
  const before = [...summaries.merged()];
  expect(before).toHaveLength(100);

  summaries.remove('0');
  expect([...summaries.merged()].filter((one) => !before.includes(one))).toHaveLength(1);

  for (let at = 1; at < 100 * PAGE_LENGTH; at += 1)
    if (at % PAGE_LENGTH !== 1) summaries.remove(`${at}`);
  expect(tallyOf(summaries.merged(), context).byStatus.prepared).toBe(100);
  expect([...summaries.merged()].length).toBeLessThanOrEqual(100 / (PAGE_LENGTH / 4) + 1);
});

it('a count merges few of the pages that have changed, and later counts merge the others', () => {
  const summaries = backlogOf(100);
  for (let page = 0; page < 100; page += 1) summaries.remove(`${page * PAGE_LENGTH}`);
  const counts = Array.from({ length: 7 }, () => [...summaries.merged()]);
  expect(counts[0]!.filter(({ several }) => several !== undefined)).toHaveLength(16);
  expect(counts[6]).toHaveLength(100);
  for (const count of counts)
    expect(tallyOf(count, context).byStatus.prepared).toBe(100 * (PAGE_LENGTH - 1));
});

it('a group has the names of all its transactions, which differ in nothing else', () => {
  const summaries = new Summaries(PAGE_LENGTH);
  const call = { row: 0, target: 'bank', path: '/pay', errorKind: 'timeout' };
  const blockers = [{ ...call, attemptCount: 1, sinceMs: 0, nextTryMs: undefined }];
  const stuck = { status: 'submitted', blockers, ifHeld: [], validUntilMs: 1 } as const;
  for (const [at, name] of [undefined, 'refund', 'order', 'order'].entries())
    summaries.add({ ...stuck, gid: `${at}`, createdMs: at, name });
  expect(tallyOf(summaries.merged(), context).groups).toMatchObject([
    { count: 4, names: ['order', 'refund'] },
  ]);
});
