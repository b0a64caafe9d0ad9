// 1.0.0-rc.5 knows a wait only by a distant time. Its records must get their reason, and keep that
// reason when they are written again.

import { describe, expect, it } from 'vitest';
import { packVersioned, unpackVersioned } from '../../../../src/engine/state/format.ts';
import { decodeState, encodeState } from '../../../../src/engine/state/record-codec.ts';
import { lastAttempt, NEVER_MS } from '../../../../src/engine/transaction/index.ts';
import { DAY_MS, START_MS } from '../machine/fixtures.ts';

// The times and texts are rc.5's, so they are not imported. Times count from the record's creation.
const YEAR_9999 = 253_370_764_800_000 - START_MS;
const TEN_YEARS = 5 + 3_650 * DAY_MS;
const HELD = 'it comes from restored data, and waits for its release';

type Fields = readonly unknown[];

/** The state record of a submitted transaction. */
function record(due: number, row: unknown = 10_000, ...tail: Fields): Fields {
  return [1, START_MS, 7, null, null, '', 1, 0, due, 10_000, null, [row], ...tail];
}

function parked(reason: string, until = YEAR_9999): Fields {
  return record(until, 10_000, '', [reason, 7, until, 1]);
}

/** An open row whose only attempt began at 5, and had an unknown outcome. */
function attempted(retryAt: number, kind: string | undefined, detail = ''): Fields {
  const evidence = kind === undefined ? [] : [null, null, [null, kind, 'sent']];
  const attempt = [1, 1, 5, 2, 3, detail, retryAt, ...evidence];
  return [0, 0, 7, null, false, retryAt, 10_000, 1, 0, 1, [attempt], []];
}

const WITHOUT_RECEIPT = attempted(TEN_YEARS, 'no_receipt');
const RECORDS = [
  ['a signal', record(YEAR_9999 - 1), 'event'],
  ['a key', record(YEAR_9999 - 1, 10_000, '', null, null, null, '{"isQueued":true}'), 'turn'],
  ['a receipt', record(TEN_YEARS, WITHOUT_RECEIPT), 'receipt'],
  ['a resolution', record(TEN_YEARS, attempted(TEN_YEARS, 'outcome_unknown')), 'resolution'],
  [
    'a resolution, without an error kind',
    record(TEN_YEARS, attempted(TEN_YEARS, undefined, 'outcome unknown, and not repeated: why')),
    'resolution',
  ],
  ['a resolution, without a row', record(YEAR_9999), 'resolution'],
  ['a retry at its limit', parked('too many attempts'), 'retryLimit'],
  ['the retry of a refused start', parked('its start was refused'), 'refusedStart'],
  ['a release', parked(HELD), 'restore'],
  [
    'the release of an uncommitted change',
    parked(`${HELD}; its last change may not have been committed`),
    'uncommittedRestore',
  ],
  ['the end of a fault', parked('a bug', 60_000), undefined],
  ['a backoff', record(60_000, attempted(60_000, 'no_receipt')), undefined],
  ['other work beside a parked call', record(60_000, WITHOUT_RECEIPT), undefined],
] as const;

function decoded(fields: Fields) {
  return decodeState({ gid: 'g', type: 'saga' }, packVersioned(1, fields));
}

describe.each(RECORDS)("rc.5's record that waits for %s", (_what, fields, reason) => {
  it(`has the reason ${reason}`, () => {
    const { waitsFor, parked: parking } = decoded(fields);
    expect(waitsFor).toBe(reason);
    if (parking !== undefined) expect(parking.cause).toBe(reason ?? 'fault');
  });

  it('is the same after it is written again', () => {
    const bytes = encodeState(decoded(fields));
    expect(decodeState({ gid: 'g', type: 'saga' }, bytes)).toEqual(decoded(fields));
  });
});

it.each([
  ['stays parked', WITHOUT_RECEIPT, NEVER_MS],
  ['is due if an operator has retried it', WITHOUT_RECEIPT.with(5, 9), START_MS + 9],
])('a call that rc.5 has parked %s', (_what, row, retryAtMs) => {
  const progress = decoded(record(9, row)).branches[0]!;
  expect([progress.retryAtMs, lastAttempt(progress)?.parkedFor]).toEqual([retryAtMs, 'receipt']);
});

it('a parked row has a retry time beside its mark, without which 1.0.0-rc.6 would send the call', () => {
  const bytes = encodeState(decoded(record(TEN_YEARS, WITHOUT_RECEIPT)));
  const [row] = unpackVersioned('state', 1, bytes)[11] as readonly Fields[];
  expect([row?.[5], row?.[12]]).toEqual([expect.any(Number), 0]);
});
