// A store can answer with anything. That must cost the node little time and memory.

import { expect, it } from 'vitest';
import { Bucket } from '../../../../src/features/archive/s3.ts';
import { bucketUrl } from '../../../../src/features/archive/s3-requests.ts';
import { answering, crumbs, OK } from '../../../support/scripted-server.ts';
import { configWith, testEgress } from '../../server/fakes.ts';

const listOf = (items: string) => `${OK}\r\n<ListBucketResult>${items}</ListBucketResult>`;

async function listed(...answers: string[]) {
  const { origin } = await answering(...answers);
  const { s3 } = configWith({
    's3.endpoint': origin,
    's3.accessKeyId': 'id',
    's3.secretAccessKey': 'key',
  });
  return new Bucket('s3://bucket/', s3, testEgress(), new AbortController().signal).list();
}

it('an answer of S3 that comes byte by byte is given up, and asked for again', async () => {
  expect(await listed(crumbs(17_000), listOf(''))).toEqual([]);
});

it('a page of a list with far more files than S3 sends is refused', async () => {
  await expect(listed(listOf('<Contents/>'.repeat(100_001)))).rejects.toThrow('more than 100000');
  for (const broken of ['<Contents>', '<a>'.repeat(49_000) + '</a>'.repeat(49_000)])
    await expect(listed(listOf(broken))).rejects.toThrow('XML that cannot be read');
});

it('the size of a listed file is a whole number, whatever the store says', async () => {
  const items = ['12', 'many', '-1', '1e999'].map(
    (size) => `<Contents><Key>a</Key><Size>${size}</Size></Contents>`,
  );
  expect((await listed(listOf(items.join('')))).map(({ bytes }) => bytes)).toEqual([12, 0, 0, 0]);
});

it('the names in a list are unescaped once', async () => {
  const item = '<Contents><Key>a&amp;lt;&#38;&#x1F600;&quot;&odd;</Key></Contents>';
  expect((await listed(listOf(item)))[0]?.name).toBe('a&lt;&😀"&odd;');
});

it.each<[Record<string, string>, string, string]>([
  [{}, 'b', 'https://b.s3.us-east-1.amazonaws.com/'],
  [{}, 'a.b', 'https://s3.us-east-1.amazonaws.com/a.b/'],
  [{ 's3.region': 'cn-north-1' }, 'b', 'https://b.s3.cn-north-1.amazonaws.com.cn/'],
  [{ 's3.endpoint': 'http://store:9000/' }, 'b', 'http://store:9000/b/'],
  [
    { 's3.endpoint': 'https://oss.test', 's3.addressingStyle': 'virtual' },
    'b',
    'https://b.oss.test/',
  ],
])('with %j, the bucket %s is at %s', (flags, bucket, expected) => {
  expect(bucketUrl(configWith(flags).s3, bucket)).toBe(expected);
});
