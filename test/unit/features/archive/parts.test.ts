// The folder, the schedules, and what the settings of destinations may be.

import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { archiveLine } from '../../../../src/features/archive/archive-line.ts';
import { Folder } from '../../../../src/features/archive/folder.ts';
import { bucketUrl } from '../../../../src/features/archive/s3-requests.ts';
import { readSchedule } from '../../../../src/server/config/archive.ts';
import { loadConfig } from '../../../../src/server/config/index.ts';
import { Replica, sagaInput } from '../../engine/machine/fixtures.ts';
import { configWith } from '../../server/fakes.ts';
import { type ArchiveLine, destinationFolder } from './helpers.ts';

const content = (...texts: string[]) => Readable.from(texts.map((text) => Buffer.from(text)));

describe('a folder', () => {
  it('keeps a file private, never replaces it, and removes what a dead process has left', async () => {
    const folder = new Folder(destinationFolder(), 'c', new AbortController().signal);
    expect(await folder.put('a', content('one', 'two'))).toBe(6);
    writeFileSync(`${folder.location}.part-1`, '');
    expect(await folder.list()).toEqual([{ name: 'a', bytes: 6 }]);
    await expect(folder.put('a', content('three'))).rejects.toThrow('exists already');
    expect(readFileSync(`${folder.location}a`, 'utf8')).toBe('onetwo');
    expect(readdirSync(folder.location)).toEqual(['a']);
    expect(['', 'a'].map((name) => statSync(folder.location + name).mode & 0o777)).toEqual([
      0o700, 0o600,
    ]);
  });

  it('completes no file whose content has ended because the work was stopped', async () => {
    const end = new AbortController();
    const folder = new Folder(destinationFolder(), 'c', end.signal);
    async function* half() {
      yield Buffer.from('half');
      end.abort();
    }
    await expect(folder.put('a', half())).rejects.toThrow('aborted');
    expect(readdirSync(folder.location)).toEqual([]);
  });
});

it('a line of the archive has every payload byte for byte', async () => {
  const payloads = [Buffer.of(0xff, 0, 0xed, 0xa0, 0x80), Buffer.from('\ufeff{"ü":\n1.0}\0')];
  const replica = new Replica();
  replica.submit(sagaInput('g', 2, { payloads, protocol: 'grpc' }));
  const expired = {
    transaction: replica.get('g'),
    payload: () => Promise.reject(new Error('none is apart')),
  };
  let text = '';
  for await (const piece of archiveLine(expired, () => false)) text += piece;
  const line = JSON.parse(text) as ArchiveLine;
  expect(line.payloads.map(({ data, encoding }) => Buffer.from(data, encoding))).toEqual(payloads);
});

it.each([
  ['6h', '2026-03-01T05:59:59Z', '2026-03-01T06:00Z'],
  ['6h', '2026-03-01T06:00:00Z', '2026-03-01T12:00Z'],
  ['30 2 * * *', '2026-03-01T02:29:59.900Z', '2026-03-01T02:30Z'],
  ['30 2 * * *', '2026-03-01T02:30:00Z', '2026-03-02T02:30Z'],
])('by the schedule %s, a backup of %s is followed by one at %s', (text, last, next) => {
  expect(readSchedule(text)?.(Date.parse(last))).toBe(Date.parse(next));
});

it.each([
  ['backup.schedule', '3600', 'must be an interval'],
  ['backup.schedule', '', 'must be an interval'],
  ['backup.schedule', '0 0 30 2 *', 'must be an interval'],
  ['backup.schedule', '2999-01-01T00:00:00', 'must be an interval'],
  ['backup.keep', '0', 'from 1'],
  ['backup.destination', 'backups', 'must be an absolute path'],
  ['backup.destination', 's3://bucket/../other', 'must be an absolute path'],
  ['backup.destination', 's3://id:sec/ret@bucket', 'not "s3://…@bucket"'],
  ['backup.destination', 's3://bucket', 'needs s3.accessKeyId'],
  ['archive.destination', '/archive', 'cannot be set for one node'],
])('a node does not start if %s is "%s"', (name, value, complaint) => {
  expect(() => configWith({ [name]: value })).toThrow(complaint);
});

it('the variables of AWS count where no setting does, and never complete another key', () => {
  const environment = { AWS_REGION: 'eu-west-1', AWS_ACCESS_KEY_ID: 'i', AWS_SESSION_TOKEN: 't' };
  const s3 = (...flags: [string, string][]) =>
    loadConfig({ file: undefined, environment, flags: new Map(flags) }).config.s3;
  expect(s3()).toMatchObject({ accessKeyId: 'i', sessionToken: 't' });
  expect(s3(['s3.accessKeyId', 'own'])).toMatchObject({ accessKeyId: 'own', sessionToken: '' });
  expect(bucketUrl(s3(), 'abc')).toBe('https://abc.s3.eu-west-1.amazonaws.com/');
  expect(bucketUrl(s3(['s3.region', 'r']), 'a.c')).toBe('https://s3.r.amazonaws.com/a.c/');
});
