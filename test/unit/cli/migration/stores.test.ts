// dtm's settings and its bolt file. test/cluster/dtm-migration has the other stores, with a real dtm.

import { copyFileSync, readdirSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { BoltStore } from '../../../../src/cli/migration/bolt-store.ts';
import { readDtmConfig } from '../../../../src/cli/migration/dtm-config.ts';
import type { DtmStore } from '../../../../src/cli/migration/store.ts';
import { localTimeParser } from '../../../../src/cli/migration/time-zone.ts';
import { recordedBolt } from '../../../support/dtm-bolt.ts';

function open(path: string): DtmStore {
  const store = new BoltStore(path);
  onTestFinished(() => store.close());
  return store;
}

async function headsOf(store: DtmStore, which: 'all' | 'unfinished') {
  const all: string[] = [];
  for await (const page of store.summaries(which))
    all.push(...page.map(({ gid, status }) => `${gid} ${status}`));
  return all;
}

describe('a bolt file', () => {
  it('gives every transaction with its own rows, and the topics', async () => {
    const store = open(recordedBolt());
    const gids = Array.from({ length: 450 }, (_, n) => `order${n}`);
    expect(await headsOf(store, 'all')).toEqual([
      'open prepared',
      ...gids.toSorted().map((gid) => `${gid} succeed`),
    ]);
    expect(await headsOf(store, 'unfinished')).toEqual(['open prepared']);
    for (const [n, { record }] of (await store.read([...gids, 'absent'])).entries()) {
      expect(record.rows.map(({ branchId, payload }) => `${branchId} ${payload}`)).toEqual([
        '01 0',
        '01 0',
        '02 1',
        '02 1',
      ]);
      expect(record.payloads.map(atob)).toEqual([
        `{"n":${n}}`,
        n === 7 ? 'x'.repeat(20_000) : '{}',
      ]);
    }
    expect(await store.statusOf('order')).toBeUndefined();
    expect(await store.topics()).toEqual([
      { name: 'orders', subscribers: [{ url: 'http://127.0.0.1:1/a', remark: 'first' }] },
    ]);
  });

  it('is fenced by its name, and an interrupted import goes on with it beside a new file', async () => {
    const path = recordedBolt();
    await open(path).fence();
    expect(readdirSync(dirname(path))).toEqual(['dtm.bolt.moving']);
    copyFileSync(`${path}.moving`, path);
    const resumed = open(path);
    expect(await resumed.statusOf('open')).toBe('moving-prep');
    await resumed.fence();
    await resumed.seal();
    expect(readdirSync(dirname(path))).toEqual(['dtm.bolt', 'dtm.bolt.moved']);
    expect(await headsOf(resumed, 'unfinished')).toEqual([]);
  });

  it('is refused if it is truncated, or another kind of file', async () => {
    const path = recordedBolt();
    truncateSync(path, 100_000);
    await expect(headsOf(open(path), 'all')).rejects.toThrow('truncated or corrupt');
    writeFileSync(path, 'Store: {}');
    expect(() => open(path)).toThrow('not a bolt file');
  });
});

describe("dtm's settings", () => {
  const YAML =
    "Store:\n  Driver: 'mysql'\n  Host: db\n  Password: 007\n  User:\nTimeZoneOffset: +8\nTimeoutToFail: 60 # s\n";
  const read = (content: string | Buffer, environment = {}) => {
    const dtmConfig = `${recordedBolt()}.yml`;
    writeFileSync(dtmConfig, content);
    return readDtmConfig({ dtmConfig, boltFile: '', timeZone: undefined }, environment);
  };

  it.each([
    YAML,
    YAML.replaceAll('\n', '\r'),
    `\ufeff${YAML.replaceAll('\n', '\r\n')}`,
    Buffer.from(`\ufeff${YAML}`, 'utf16le'),
  ])('are read from its file and its environment', (content) => {
    expect(
      read(content, { STORE_HOST: 'overridden', STORE_USER: 'root', STORE_REDIS_PREFIX: 'p' }),
    ).toMatchObject({
      store: {
        driver: 'mysql',
        host: 'db',
        port: 3_306,
        user: 'root',
        password: '007',
        redisPrefix: 'p',
        timeZone: '+8',
      },
      settings: { timeoutToFailMs: 60_000, retryIntervalMs: 10_000, hasLateResults: true },
    });
  });

  it('are refused with their cause, and without the password', () => {
    expect(() => read('Store: { Driver: sqlserver }')).toThrow('must be one of');
    expect(() => read('RetryInterval: 10s')).toThrow('RetryInterval must be a whole number');
    expect(() => read('Store: { Password: *secret }')).toThrow(/^(?!.*secret).*not valid YAML/);
    expect(() => read('Store: { Password: "secret')).toThrow(
      /^(?!.*secret).*not valid YAML.* in line 1/,
    );
  });
});

it.each([
  ['+8', '2026-07-01T04:00:00Z'],
  ['-03:30', '2026-07-01T15:30:00Z'],
  ['UTC', '2026-07-01T12:00:00Z'],
  ['Europe/Berlin', '2026-07-01T10:00:00Z'],
])("MySQL's noon in the zone %s is %s", (zone, time) => {
  expect(localTimeParser(zone)('2026-07-01 12:00:00')).toBe(Date.parse(time));
});
