// A few bytes of HTTP/2 can stand for very long headers.

import { Metadata } from '@grpc/grpc-js';
import { expect, it } from 'vitest';
import { limitMetadata } from '../../../../src/server/grpc/library-patches.ts';

const REQUEST = { ':method': 'POST', 'grpc-timeout': '5S' };

limitMetadata();

it('metadata of a usual size is read whole', () => {
  const headers = { ...REQUEST, 'x-text': 'a', 'x-trace-bin': 'AQID' };
  expect(Metadata.fromHttp2Headers(headers).getMap()).toEqual({
    'grpc-timeout': '5S',
    'x-text': 'a',
    'x-trace-bin': Buffer.from([1, 2, 3]),
  });
});

it.each([
  ['text', { 'x-text': 'a'.repeat(8_000), 'x-more': 'a'.repeat(200) }],
  ['many parts', { 'x-parts-bin': ','.repeat(300) }],
  ['other metadata of gRPC', { 'grpc-tags-bin': 'a'.repeat(60_000) }],
  ['a header of the protocol', { 'grpc-accept-encoding': 'a'.repeat(60_000) }],
])('of too much %s, only the short headers of the protocol are read', (_what, more) => {
  expect(Metadata.fromHttp2Headers({ ...REQUEST, ...more }).getMap()).toEqual({
    'grpc-timeout': '5S',
  });
});
