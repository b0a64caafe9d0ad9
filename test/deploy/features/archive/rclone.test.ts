// rclone's S3 server, which ignores If-None-Match, and pages its lists in its own way.

import { spawn } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import { Bucket } from '../../../../src/features/archive/s3.ts';
import { freePort } from '../../../support/free-ports.ts';
import { until } from '../../../support/local-cluster.ts';
import { stopProcess } from '../../../support/processes.ts';
import { destinationFolder } from '../../../unit/features/archive/helpers.ts';
import { configWith, testEgress } from '../../../unit/server/fakes.ts';
import { tool } from '../../tools.ts';

it('replaces no file, and lists foreign names rightly across pages', async () => {
  const folder = destinationFolder();
  mkdirSync(`${folder}/bucket/p`, { recursive: true });
  const foreign = Array.from({ length: 1_100 }, (_, at) => `a & <b> "${1_000 + at}"`);
  for (const name of foreign) writeFileSync(`${folder}/bucket/p/${name}`, '');
  const address = `127.0.0.1:${await freePort()}`;
  const args = ['serve', 's3', '--addr', address, '--auth-key', 'tester,not-a-secret', folder];
  const rclone = spawn(tool('rclone'), args, {
    stdio: 'ignore',
    env: { HOME: destinationFolder() },
  });
  onTestFinished(() => stopProcess(rclone));
  const { s3 } = configWith({
    's3.endpoint': `http://${address}`,
    's3.accessKeyId': 'tester',
    's3.secretAccessKey': 'not-a-secret',
  });
  const bucket = new Bucket('s3://bucket/p/', s3, testEgress(), new AbortController().signal);
  await until('rclone serves', 90_000, () => bucket.list());

  await bucket.probe();
  const put = (text: string) => bucket.put('own', Readable.from([Buffer.from(text)]));
  await put('first');
  await expect(put('second')).rejects.toThrow('exists already');
  expect(readFileSync(`${folder}/bucket/p/own`, 'utf8')).toBe('first');
  expect((await bucket.list()).map(({ name }) => name)).toEqual([...foreign, 'own']);
});
