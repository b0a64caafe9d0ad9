// URLs that have passed are remembered, which must not change an answer.

import { expect, it } from 'vitest';
import { checkBranchUrl } from '../../../../src/server/dtm/validation.ts';

it('a gRPC URL that has passed is still refused in a transaction over HTTP', () => {
  const url = 'bank:80/bank.Bank/Pay';
  checkBranchUrl(url, 'grpc', 'action');
  expect(() => checkBranchUrl(url, 'http', 'action')).toThrow('a gRPC service needs');
});

it('a URL that was refused is refused again', () => {
  for (let times = 0; times < 2; times += 1) {
    expect(() => checkBranchUrl('bank', 'grpc', 'action')).toThrow('must be empty');
  }
});
