// Where a queue's address is valid, and which queues a token with a prefix may name.

import { describe, expect, it } from 'vitest';
import { denialOfOperation } from '../../../../src/engine/authorization/index.ts';
import type { Actor } from '../../../../src/engine/commands/index.ts';
import { validateInput } from '../../../../src/engine/execution/index.ts';
import { targetNameOf } from '../../../../src/engine/transaction/index.ts';
import { checkBranchUrl, checkCallbackUrl } from '../../../../src/server/dtm/validation.ts';
import { bareInput, DEFAULTS } from '../../engine/machine/fixtures.ts';

const PROTOCOLS = ['http', 'grpc', 'json-rpc', undefined] as const;
const check = (url: string, type: 'msg' | 'workflow') => () =>
  checkCallbackUrl(url, { type, protocol: 'http' }, 'query_prepared');

describe("a queue's address", () => {
  const addresses = ['queue:shop', 'queue:Shop.eu:1@a-b_c', 'queue:80a', 'queue:s?barrier=db'];

  it.each(addresses)('QA1: %s is no URL of a call, in any protocol', (address) => {
    for (const protocol of PROTOCOLS)
      expect(() => checkBranchUrl(address, protocol, 'url')).toThrow('url must be');
  });

  it('names a barrier in a check-back, and nowhere else', () => {
    expect(check('queue:shop', 'workflow')).not.toThrow();
    expect(check('queue:shop?barrier=db', 'msg')).not.toThrow();
    expect(check('queue:shop', 'msg')).toThrow('must be like queue:NAME?barrier=NAME');
    expect(check('queue:shop?barrier=db', 'workflow')).toThrow('must be like queue:NAME,');
  });

  it.each(['', '8080', 'a b', '//shop', 'a/b', 'é', '-a', 'a'.repeat(101), 'a\n', 'a?x=1'])(
    'rejects the name %j',
    (name) => expect(check(`queue:${name}`, 'workflow')).toThrow('must be like queue:NAME'),
  );

  it('leaves a gRPC service on the host "queue" callable', () => {
    const url = 'queue:9000/shop.Orders/Check';
    expect(() => checkCallbackUrl(url, { type: 'msg', protocol: 'grpc' }, 'url')).not.toThrow();
    expect(targetNameOf(url)).toBe('queue:9000');
  });

  it('is one target for the workflows and the check-backs, in its own case', () => {
    expect(['queue:Shop', 'queue:Shop?barrier=db'].map(targetNameOf)).toEqual([
      'queue:Shop',
      'queue:Shop',
    ]);
  });

  it("is rejected for dtm's workflows, whose clients cannot poll", () => {
    const input = bareInput('g', { type: 'workflow', queryPrepared: 'queue:shop' });
    expect(validateInput(input, 'typedWorkflow')).toBeUndefined();
    expect(validateInput(input, 'dtmWorkflow')).toMatchObject({ kind: 'error' });
  });
});

describe('a request that names a queue', () => {
  const actor: Actor = {
    method: 'token',
    name: 'shop',
    roles: ['service'],
    address: '',
    gidPrefix: 'shop-',
  };
  const requestsOf = (queue: string) => {
    const workflow = bareInput('shop-1', { type: 'workflow', queryPrepared: `queue:${queue}` });
    const message = (queryPrepared: string) => bareInput('shop-2', { type: 'msg', queryPrepared });
    const checkedBack = message(`queue:${queue}?barrier=db`);
    const defaults = DEFAULTS;
    return [
      { kind: 'startWorkflow', transaction: workflow, defaults, run: 'r', events: [] },
      { kind: 'prepare', transaction: checkedBack, defaults },
      { kind: 'submit', transaction: checkedBack, defaults },
      { kind: 'prepareStart', transaction: checkedBack, start: bareInput('shop-1'), defaults },
      { kind: 'prepareStart', transaction: message('http://a/'), start: workflow, defaults },
    ] as const;
  };

  it("is allowed only if the queue has the token's prefix", () => {
    for (const request of requestsOf('shop-eu'))
      expect(denialOfOperation(request, actor)).toBeUndefined();
    for (const request of requestsOf('bank'))
      expect(denialOfOperation(request, actor)).toBe(
        'shop may only use queues that begin with "shop-"',
      );
  });
});
