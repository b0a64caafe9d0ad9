// No transaction can keep the others out of the archive.

import { buffer, text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import type { AdminCommand } from '../../../../src/engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../../../../src/engine/commands/index.ts';
import { recordTimeJump } from '../../../../src/engine/execution/time-jumps.ts';
import { byKey, indexPairsOf, type Pair } from '../../../../src/engine/history/index.ts';
import { getUnexpired } from '../../../../src/engine/state/history.ts';
import {
  HISTORY_KEYS_FROM,
  isHistoryKey,
  type StateReader,
  watermarkOf,
} from '../../../../src/engine/state/index.ts';
import {
  definitionKey,
  payloadKey,
  rowsKey,
  stateKey,
} from '../../../../src/engine/state/keyspace.ts';
import { archiveIfDue } from '../../../../src/features/archive/archive.ts';
import { archiveLine } from '../../../../src/features/archive/archive-line.ts';
import type { ExportContext } from '../../../../src/features/archive/context.ts';
import { ARCHIVE_MACHINE } from '../../../../src/features/archive/engine.ts';
import { systemIo } from '../../../../src/features/archive/io.ts';
import { LiveSettings } from '../../../../src/server/config/index.ts';
import { DAY_MS, DEFAULTS, Replica, result, sagaInput } from '../../engine/machine/fixtures.ts';
import { keyedInput } from '../../engine/machine/keyed-fixtures.ts';
import { configWith, testEgress } from '../../server/fakes.ts';
import { type ArchiveLine, linesOf } from './helpers.ts';

/** A machine with an archive in memory. */
class Archiving extends Replica {
  readonly lines: ArchiveLine[] = [];

  constructor() {
    super({ features: [ARCHIVE_MACHINE] });
  }

  finish(gid: string, more = {}): void {
    this.submit(sagaInput(gid, 1, more));
    this.advance(gid, 'submitted', [result(1, 'success')], { to: 'succeed' });
  }

  give(name: string, given: object): void {
    const input = JSON.stringify(given);
    this.operate({ kind: 'directive', name, input, actor: CLUSTER_ACTOR, reason: '' });
  }

  #history(range: Parameters<StateReader['range']>[0]): readonly Pair[] {
    const records = [...this.state.values].filter(
      ([key]) => isHistoryKey(key) && getUnexpired(this.state, key),
    );
    return indexPairsOf(records, range).toSorted(byKey).slice(0, range.limit);
  }

  archive(fileMax?: Parameters<typeof archiveIfDue>[2]): Promise<number> {
    this.nowMs += 30 * DAY_MS;
    const reader: StateReader = {
      get: async (key) => this.state.get(key),
      range: async (range) =>
        range.gte < HISTORY_KEYS_FROM
          ? this.state.keys(range).map((key) => [key, this.state.get(key)!])
          : this.#history(range),
    };
    const replica = {
      store: {
        reader,
        apply: { get: (key: string) => this.state.get(key), appliedTimeMs: this.nowMs },
      },
      raft: { logTimeNowMs: () => this.nowMs, aheadOfWallMs: () => 0 },
      expiryHorizonMs: async () => this.nowMs,
      extension: () => undefined,
    };
    const context = {
      deps: {
        replica,
        config: configWith({}),
        io: systemIo(new LiveSettings(configWith({})), testEgress()),
      },
      yieldIfOver: async () => undefined,
      succeeded: async () => undefined,
      write: async (_name: string, content: AsyncIterable<Uint8Array>) =>
        this.lines.push(...linesOf(await buffer(content))),
      propose: async ({ name }: AdminCommand, given: { archived?: unknown[] }) => {
        this.give(name, given);
        return given.archived?.length;
      },
    };
    return archiveIfDue(context as unknown as ExportContext, false, fileMax);
  }
}

it.each([
  ['its state', stateKey('a')],
  ['its definition', definitionKey('a')],
  ['its rows', rowsKey('a', 0)],
  ['a payload', payloadKey('a', 0)],
])('a transaction that has lost %s is named and kept, and the next is archived', async (_, key) => {
  const replica = new Archiving();
  for (const gid of ['a', 'b']) replica.finish(gid, { payloads: [Buffer.alloc(20_000, 'x')] });
  replica.state.delete(key);
  await expect(replica.archive()).rejects.toThrow('"a" is damaged');
  expect(replica.find('b')).toBeUndefined();
  await expect(replica.archive()).rejects.toThrow('"a" is damaged');
  expect(replica.lines.map(({ gid }) => gid)).toEqual(['b']);
});

it('a password with a blank or a quote is taken out of a URL, too', async () => {
  const replica = new Archiving();
  const step = { action: 'http://u:a canary@bank/do', compensate: 'http://u:"canary@bank/undo' };
  replica.finish('g', { steps: [step] });
  await replica.archive();
  expect(JSON.stringify(replica.lines)).toContain('http://[redacted]@bank/do');
  expect(JSON.stringify(replica.lines)).not.toContain('canary');
});

it("a line has the name, the labels and the options of steps, but not a step's credentials", async () => {
  const replica = new Archiving();
  const steps = [{ name: 'charge', headers: { Authorization: 'canary' } }];
  replica.finish('g', { options: { extensions: { name: 'checkout', labels: { a: 'b' }, steps } } });
  await replica.archive();
  expect(replica.lines).toMatchObject([
    {
      name: 'checkout',
      labels: { a: 'b' },
      steps: [{ name: 'charge', headers: { Authorization: '[redacted]' } }],
    },
  ]);
});

it("a password is taken out of the URL of a step's lookup", async () => {
  const replica = new Replica();
  const provider = { lookup: { url: 'http://u:canary@bank/find', settleMs: 1_000 } };
  replica.submit(keyedInput([{ provider }]));
  const expired = { transaction: replica.get('g'), payload: () => Promise.reject(new Error()) };
  const line = await text(archiveLine(expired, () => false));
  expect(line).toContain('{"url":"http://[redacted]@bank/find","settleMs":1000}');
  expect(line).not.toContain('canary');
});

it.each([
  ['a space', 'u:can ary', 'http://u:can ary@bank/do failed', '@bank/do failed'],
  ['a quote', 'u:can"ary', 'http://u:can"ary@bank/do failed', '@bank/do failed'],
  ['another path', 'u:can ary', 'http://u:can ary@bank/try failed', '@bank/try failed'],
  ['the start of another URL', 'bob@b:can ary', 'http://bob@b:can ary@bank/do', '@bank/do'],
  ['a truncated URL', 'u:can ary', 'http://u:can a', ''],
  ['a truncated URL and a suffix', 'u:canary', 'http://u:cana FAILURE', ' FAILURE'],
])('a password is taken out of a rollback reason with %s', async (_, userInfo, reason, rest) => {
  const replica = new Replica();
  replica.submit(sagaInput('g', 1));
  const { definition, state } = replica.get('g');
  const urls = ['http://bob@bank/undo', `http://${userInfo}@bank/do`];
  const branches = definition.branches.map((row, index) => ({ ...row, url: urls[index] ?? '' }));
  const transaction = {
    definition: { ...definition, branches },
    state: { ...state, rollbackReason: `url:${reason}` },
  };
  const line = await text(
    archiveLine({ transaction, payload: () => Promise.reject(new Error()) }, () => false),
  );
  expect(line).toContain(`"url:http://[redacted]${rest}"`);
});

it('the history is archived before its watermark rises, a changed transaction in its newest version', async () => {
  const replica = new Archiving();
  replica.give('expireHistory', { untilMs: 0 });
  replica.finish('a');
  replica.submit(sagaInput('changed', 1));
  replica.operate({ kind: 'forceStop', gid: 'changed', by: 'operator', reason: 'test' });
  replica.advance('changed', 'submitted', [result(1, 'success')]);
  const expiryMs = replica.nowMs + 3 * DAY_MS;
  replica.nowMs += 28 * DAY_MS;
  replica.submit(sagaInput('later', 1), { ...DEFAULTS, retentionMs: 90 * DAY_MS });
  replica.advance('later', 'submitted', [result(1, 'success')], { to: 'succeed' });
  await replica.archive();
  expect(replica.lines.map(({ gid }) => gid)).toEqual(['a', 'changed']);
  expect(JSON.stringify(replica.lines[1])).toContain('"succeed"');
  expect(watermarkOf(replica.state)).toBe(expiryMs);
  expect(replica.state.get(stateKey('changed'))).toBeUndefined();
});

it('a live copy is not archived again and again while a jump of time holds up the history', async () => {
  const replica = new Archiving();
  replica.give('expireHistory', { untilMs: 0 });
  replica.submit(sagaInput('held', 1), { ...DEFAULTS, retentionMs: 90 * DAY_MS });
  replica.advance('held', 'submitted', [result(1, 'success')], { to: 'succeed' });
  replica.nowMs += 365 * DAY_MS;
  recordTimeJump(replica.state, { toMs: replica.nowMs, byMs: 365 * DAY_MS });
  replica.submit(sagaInput('changed', 1));
  replica.operate({ kind: 'forceStop', gid: 'changed', by: 'operator', reason: 'test' });
  replica.advance('changed', 'submitted', [result(1, 'success')]);
  expect(await replica.archive()).toBeGreaterThan(0);
  replica.nowMs += 60 * DAY_MS;
  await replica.archive();
  expect(replica.lines.map(({ gid }) => gid)).toEqual(['held', 'changed']);
  expect(replica.state.get(stateKey('changed'))).toBeUndefined();
});

it('a full file ends between two milliseconds, because the watermark cannot divide one', async () => {
  const replica = new Archiving();
  replica.give('expireHistory', { untilMs: 0 });
  for (const gid of ['a', 'b', 'c']) replica.finish(gid);
  const expiryMs = replica.nowMs + 3 * DAY_MS;
  replica.nowMs += 1;
  replica.finish('next');
  await replica.archive({ count: 2, length: 1_000_000 });
  expect(replica.lines.map(({ gid }) => gid)).toEqual(['a', 'b', 'c']);
  expect(watermarkOf(replica.state)).toBe(expiryMs);
});
