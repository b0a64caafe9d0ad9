// Commands treat a transaction in the history as they treat a live one, until the watermark passes it.

import { expect, it } from 'vitest';
import { migrationCursorOf } from '../../../../src/engine/admin/index.ts';
import { countRecords } from '../../../../src/engine/backup/index.ts';
import { byKey } from '../../../../src/engine/history/index.ts';
import { type Change, encodeEffects } from '../../../../src/engine/replica/effects.ts';
import { changesOf } from '../../../../src/engine/replica/index.ts';
import {
  definitionKey,
  gidOfExpiryKey,
  recordedTraceOf,
  watermarkOf,
} from '../../../../src/engine/state/index.ts';
import type { StateImage } from '../../../../src/engine/store/index.ts';
import { DAY_MS, result, START_MS, sagaInput } from '../machine/fixtures.ts';
import { WithHistory } from '../machine/history-fixtures.ts';

const EXPIRY_MS = START_MS + 3 * DAY_MS;
const LARGE = { payloads: [Buffer.alloc(20_000, 'x')] };

const pair = () => [new WithHistory(), new WithHistory().expire(0)] as const;

it('TT5: a finished transaction is one record, and answers as it did in the live state', () => {
  const [live, history] = pair();
  for (const replica of [live, history]) replica.finish('g');
  expect([live.placeOf('g'), history.placeOf('g')]).toEqual(['live', 'history']);
  expect(history.state.keys({ gte: '\x01', lt: '\x07' })).toEqual([]);
  expect(history.get('g')).toEqual(live.get('g'));
  for (const input of [sagaInput('g', 1), sagaInput('g', 2)])
    expect(history.submit(input)).toEqual(live.submit(input));
  expect(history.placeOf('g')).toBe('history');
});

it('a gid is new again exactly when the watermark has passed it, even in the same entry', () => {
  const [, replica] = pair();
  replica.finish('g');
  replica.nowMs += 30 * DAY_MS;
  replica.expire(EXPIRY_MS - 1);
  expect(replica.submit(sagaInput('g', 1))).toMatchObject({ status: 'succeed' });
  replica.expire(EXPIRY_MS);
  expect(replica.submit(sagaInput('g', 2))).toMatchObject({ kind: 'success', status: 'submitted' });
});

it('state/history.ts HR2: the watermark neither goes back nor passes cluster time, and waits for an archive', () => {
  const [, replica] = pair();
  expect(watermarkOf(replica.expire(EXPIRY_MS).expire(5).state)).toBe(START_MS);
  replica.nowMs += DAY_MS;
  replica.give('changeSettings', { basedOn: 0, values: { 'archive.destination': '/a' } });
  expect(watermarkOf(replica.expire(EXPIRY_MS).state)).toBe(START_MS);
});

it('state/history.ts HR1: a late result makes a live copy, which is not purged before its record has expired', () => {
  const [live, history] = pair();
  for (const replica of [live, history]) replica.finishWithLateResult('g');
  expect([history.placeOf('g'), history.rows('g')]).toEqual(['live,history', 'prepared succeed']);
  expect(history.get('g')).toEqual(live.get('g'));
  const indexes = (replica: WithHistory) => replica.state.keys({ gte: '\x03', lt: '\x07' });
  expect(indexes(history)).toEqual(indexes(live));
  history.migrate();
  history.nowMs += 30 * DAY_MS;
  history.apply({ kind: 'purge', gids: ['g'] });
  expect(history.rows('g')).toBe('prepared succeed');
  history.expire(EXPIRY_MS).apply({ kind: 'purge', gids: ['g'] });
  expect(history.submit(sagaInput('g', 2))).toMatchObject({ code: 'ACCEPTED_BEFORE' });
});

it('HR3: the migration moves what is intact and not expired, and changes nothing else', () => {
  const replica = new WithHistory();
  replica.finish('expired');
  replica.nowMs = EXPIRY_MS;
  for (const gid of ['damaged', 'small']) replica.finish(gid);
  replica.finish('large', LARGE);
  replica.state.delete(definitionKey('damaged'));
  const before = replica.get('small');
  replica.expire(0).migrate();
  const places = ['expired', 'damaged', 'large', 'small'].map((gid) => replica.placeOf(gid));
  expect(places).toEqual(['live', 'live', 'history', 'history']);
  expect(replica.get('small')).toEqual(before);
  expect(gidOfExpiryKey(migrationCursorOf(replica.state)!)).toBe('small');
  replica.give('migrateHistory', { candidates: [] });
  expect(migrationCursorOf(replica.state)).toBeNull();
});

it('a census counts a transaction once, and not after its expiry', async () => {
  const [, replica] = pair();
  replica.finish('expired');
  replica.nowMs = EXPIRY_MS;
  replica.expire(EXPIRY_MS).finish('kept');
  replica.finishWithLateResult('changed');
  async function* pairs() {
    yield* [...replica.state.values].sort(byKey);
  }
  const image = { meta: { timeMs: replica.nowMs }, pairs } as unknown as StateImage;
  const counts = { transactionCount: 2, lastMinuteCount: 2, problems: [] };
  expect(await countRecords(image)).toMatchObject(counts);
});

it('the trace of a transaction is still found when it has ended', () => {
  const [, replica] = pair();
  const context = { traceId: 'a'.repeat(32), spanId: 'b'.repeat(16), flags: 1, state: '' };
  replica.finish('traced', {
    trace: { context, anchor: { parentId: undefined, startMs: 1, term: 0 } },
  });
  replica.finish('other');
  expect(replica.placeOf('traced')).toBe('history');
  expect(recordedTraceOf(replica.state, 'traced')?.context).toEqual(context);
  expect(recordedTraceOf(replica.state, 'other')).toBeUndefined();
});

it('the event stream shows the end of a transaction, and not its deletion', () => {
  const [, replica] = pair();
  replica.submit(sagaInput('g', 1));
  const changes: Change[] = [];
  replica.state.put = (key, value) => void changes.push({ kind: 'put', key, value, isNew: false });
  replica.state.delete = (key) => void changes.push({ kind: 'delete', key });
  const applied = replica.advance('g', 'submitted', [result(1, 'success')], { to: 'succeed' });
  const commands = [encodeEffects(changes, applied)];
  const { transactions } = changesOf([
    { kind: 'commands', index: 1, term: 1, timeMs: 1, commands },
  ]);
  expect(transactions).toEqual([{ gid: 'g', status: 'succeed' }]);
});
