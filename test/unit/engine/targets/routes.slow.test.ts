// Paths, prefixes and routes, and the rules and queues that follow them in the real scheduler.

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { matches } from '../../../../src/engine/descriptions/index.ts';
import { explain } from '../../../../src/engine/queries/index.ts';
import { summaryOf, tallyOf } from '../../../../src/engine/queries/tally.ts';
import { liveRoutesOf } from '../../../../src/engine/targets/live.ts';
import {
  calledPathOf,
  hasPrefix,
  prefixOf,
  RouteNames,
} from '../../../../src/engine/transaction/index.ts';
import { at, Leader, PAUSE, RESUME, S1 } from './leader.ts';

const TIMEOUT = { kind: 'hang', detail: 'POST /mail did not answer within 3000 ms' } as const;
const startingWith = (node: Leader, prefix: string) =>
  node.called.filter((gid) => gid.startsWith(prefix));

describe('a path', () => {
  it.each([
    ['http', 'http://gw/mail/send?to=a/b#c', '/mail/send'],
    ['http', 'https://ada:secret@gw//mail/./x/../%73end/', '/mail/send'],
    ['http', 'http://gw\\mail', '/mail'],
    ['http', 'http://gw', '/'],
    ['http', 'http://gw/x/%2e%2e/m%61il;v=1/a%3Ab%20c', '/mail/a:b%20c'],
    ['http', 'http://gw/users/a%2f..%5Cb/orders', '/users/a%2F..%5Cb/orders'],
    ['grpc', 'gw:9000/shop.Mail/Send', '/shop.Mail/Send'],
    ['grpc', 'dns:///gw:9000/shop.Mail/Send', '/shop.Mail/Send'],
    ['grpc', 'etcd://e1:2379/mail.rpc/shop.Mail/Send', '/shop.Mail/Send'],
    ['http', 'discovery://mail/api/v1/send', '/api/v1/send'],
    ['grpc', 'discovery://mail/api/v1/send', '/v1/send'],
  ] as const)('over %s, %s has %s', (protocol, url, path) => {
    expect(calledPathOf(protocol, url)).toBe(path);
  });

  it('is the same whether or not its URL needs parsing', () => {
    const pieces = ['/', '/', '/a', '/B-7', '.', '..', '~', ';', '?', '#', '%2e', 'x'.repeat(50)];
    fc.assert(
      fc.property(fc.array(fc.constantFrom(...pieces), { maxLength: 14, size: 'max' }), (parts) => {
        const path = `/${parts.join('')}`;
        expect(calledPathOf('http', `http://gw:81${path}`)).toBe(
          calledPathOf('http', `http://user@gw:81${path}`),
        );
      }),
      { numRuns: 2_000 },
    );
  });

  it('has a prefix only by whole segments', () => {
    const covered = (prefix: string) =>
      ['/mail', '/mail/send', '/mailbox', '/a/7/pay', '/'].filter((path) =>
        hasPrefix(path, prefix),
      );
    expect(covered('/mail')).toEqual(['/mail', '/mail/send']);
    expect(covered('/*/*/pay')).toEqual(['/a/7/pay']);
    expect(covered('/mail/*')).toEqual(['/mail/send']);
    expect(covered('/')).toHaveLength(5);
  });

  it('is given by operators in any spelling, but not as a URL', () => {
    expect(['mail/', ' /mail', '//m%61il', 'shop.Mail'].map(prefixOf)).toEqual([
      '/mail',
      '/mail',
      '/mail',
      '/shop.Mail',
    ]);
    for (const text of [' ', '/a?b', 'http://gw/mail', '/a'.repeat(9), 'a'.repeat(101)])
      expect(prefixOf(text), text).toBeUndefined();
  });

  it.each(['/..', '.', '/mail/%2E%2e', '/mail*', '/*mail/send'])('is not given as %s', (text) => {
    expect(prefixOf(text)).toBeUndefined();
  });
});

describe('routes', () => {
  it.each([
    ['/api/v2/orders/81723/pay', '/api/v2/orders/*/pay'],
    ['/orders/c0ffee00-aaaa-bbbb-cccc-abcdefabcdef', '/orders/*'],
    ['/charges/ch_8f3k21x9/refund', '/charges/*/refund'],
    ['/users/ada@example.com', '/users/*'],
    ['/shop.v1.Payments/Charge', '/shop.v1.Payments/Charge'],
  ])('have no ids: %s', (path, route) => {
    expect(new RouteNames(() => 128).routeOf(path)).toBe(route);
  });

  it('stay few when ids look like words, and leave room for other services', () => {
    const names = new RouteNames(() => 128);
    const word = (n: number) =>
      n.toString(26).replace(/\d/g, (digit) => 'qrstuvwxyz'[Number(digit)]!);
    const routes = Array.from({ length: 5_000 }, (_, n) =>
      names.routeOf(`/api/users/z${word(n)}/mail`),
    );
    expect(new Set(routes).size).toBe(33);
    expect(names.routeOf('/api/payments/charge')).toBe('/api/payments/charge');
  });

  it('keep a prefix that ends in * beyond their own depth', () => {
    const prefix = '/a/b/c/d/e/f/*';
    expect(new RouteNames(() => 128).routeOf('/a/b/c/d/e/f/g', [prefix])).toBe(prefix);
  });

  it('are bounded, and have exactly the prefixes of their paths', () => {
    const path = (...segments: string[]) =>
      fc.array(fc.constantFrom(...segments), { maxLength: 8 }).map((all) => `/${all.join('/')}`);
    const any = path('a', 'b', 'c', '7', '8', '*');
    fc.assert(
      fc.property(
        fc.array(any, { maxLength: 60 }),
        fc.array(any, { maxLength: 4 }),
        (paths, prefixes) => {
          const names = new RouteNames(() => 8);
          for (const one of paths) {
            const route = names.routeOf(one, prefixes);
            expect(prefixes.map((prefix) => hasPrefix(route, prefix))).toEqual(
              prefixes.map((prefix) => hasPrefix(one, prefix)),
            );
            expect(hasPrefix(one, route)).toBe(true);
          }
          expect(new Set(paths.map((one) => names.routeOf(one))).size).toBeLessThanOrEqual(2 * 9);
        },
      ),
    );
  });
});

describe('a paused path', () => {
  it('gets no call in any spelling, also under the next leader, and the others go on', async () => {
    const node = new Leader();
    node.caller.answer = () => ({ kind: 'success', queueMs: 50 });
    node.sagas('queued', 1, at('/mail/send'));
    node.changeTarget(S1, PAUSE, '/mail');
    node.sagas('odd', 1, at('//m%61il/1/x'));
    node.sagas('other', 1, at('/mailbox'));
    await node.clock.advance(5_000);
    node.leadAgain();
    node.changeTarget(S1, RESUME);
    await node.clock.advance(5_000);
    expect([node.called, node.targets.stats().pausedCount]).toEqual([['other0'], 1]);
    node.changeTarget(S1, RESUME, '/mail');
    await node.clock.advance(1_000);
    expect(node.called.toSorted()).toEqual(['odd0', 'other0', 'queued0']);
  });

  it('may name an id, and releases its backlog at its own rate when its time is over', async () => {
    const node = new Leader();
    node.changeTarget(S1, { kind: 'limits', limits: { releasePerSecond: 5 } }, '/tenants/42');
    node.changeTarget(S1, { kind: 'pause', forMs: 5_000 }, '/tenants/42');
    node.sagas('held', 20, at('/tenants/42/pay'));
    node.sagas('free', 1, at('/tenants/43/pay'));
    await node.clock.advance(4_999);
    expect(node.called).toEqual(['free0']);
    await node.clock.advance(4_100);
    expect(startingWith(node, 'held')).toHaveLength(20);
    expect(node.peak).toBeLessThanOrEqual(6);
    expect(node.history).toEqual(['resumed', 'paused', 'limited']);
  });

  it('is one of a bounded number, and no pause is evicted', () => {
    const node = new Leader();
    for (let n = 0; n < 16; n += 1) node.changeTarget(S1, PAUSE, `/p${n}`);
    expect(JSON.stringify(node.changeTarget(S1, PAUSE, '/more'))).toContain('16 paths');
    node.changeTarget(S1, RESUME, '/p3');
    node.changeTarget(S1, PAUSE, '/more');
    const paths = node.targets.recordOf(S1)?.paths ?? [];
    expect([paths.length, paths.every(({ pause }) => pause !== null)]).toEqual([16, true]);
  });
});

describe('calls that waited for a limit before a pause', () => {
  it('leave at the rate of release too', async () => {
    const node = new Leader({ callsPerTargetMax: 2 });
    node.sagas('g', 100);
    node.changeTarget(S1, PAUSE);
    await node.clock.advance(1_000);
    node.changeTarget(S1, RESUME);
    await node.clock.advance(6_000);
    expect(node.called).toHaveLength(100);
    expect(node.peak).toBeLessThanOrEqual(23);
  });
});

describe('the limits of a path', () => {
  it('count the calls that run already, and those of all its routes', async () => {
    const node = new Leader();
    node.caller.answer = () => ({ kind: 'success', afterMs: 100 });
    node.sagas('early', 2, at('/pay/in'));
    await node.clock.advance(10);
    node.changeTarget(S1, { kind: 'limits', limits: { concurrency: 3 } }, '/pay');
    let most = 0;
    node.caller.onWrite = () => {
      most = Math.max(most, node.caller.inflightCount + 1);
    };
    node.sagas('in', 10, at('/pay/in'));
    node.sagas('out', 10, at('/pay/out'));
    await node.clock.advance(1_000);
    expect([most, node.called.length]).toEqual([3, 22]);
  });
});

describe('routes that share a limit', () => {
  it('take turns at a rate, however slow one of them is', async () => {
    const node = new Leader();
    node.caller.answer = ({ url }) => ({
      kind: 'success',
      afterMs: url.endsWith('slow') ? 2_000 : 1,
    });
    node.changeTarget(S1, { kind: 'limits', limits: { callsPerSecond: 20 } });
    node.sagas('fast', 200, at('/fast'));
    node.sagas('slow', 200, at('/slow'));
    await node.clock.advance(5_000);
    expect(startingWith(node, 'slow').length / node.called.length).toBeCloseTo(0.5, 1);
  });

  it.each([
    ['an operator', {}, 10],
    ['the setting', { callsPerTargetMax: 10 }, null],
  ])('get the next free call under the concurrency of %s', async (_, config, concurrency) => {
    const node = new Leader({ ...config, adaptiveConcurrency: false });
    node.caller.answer = ({ url }) => (url.includes('mail') ? TIMEOUT : { kind: 'success' });
    node.changeTarget(S1, { kind: 'limits', limits: { concurrency } });
    node.sagas('mail', 500, at('/mail'));
    node.sagas('pay', 100, at('/pay'));
    await node.clock.advance(2_999);
    expect(node.called).toHaveLength(10);
    await node.clock.advance(200);
    expect(startingWith(node, 'pay')).toHaveLength(100);
  });
});

describe('a route that hangs', () => {
  it.each([
    ['calls', { callsMax: 1_000 }],
    ['running transactions', { runningMax: 1_000 }],
    ['memory', { memoryBytesMax: 2_000_000 }],
  ])("with all of its target's share of the %s delays no other route", async (_, config) => {
    const node = new Leader(config);
    node.caller.answer = ({ url }) =>
      url.includes('mail') ? TIMEOUT : { kind: 'success', afterMs: 50 };
    node.sagas('mail', 900, at('/mail'));
    await node.clock.advance(10);
    expect(node.caller.inflightCount).toBeLessThan(700);
    for (let second = 0; second < 20; second += 1) {
      node.sagas(`pay${second}-`, 10, at('/pay'));
      await node.clock.advance(1);
      expect(startingWith(node, 'pay')).toHaveLength(10 * (second + 1));
      await node.clock.advance(999);
    }
  });
});

describe('a call that waits', () => {
  const limits = (given: object) => (node: Leader) =>
    node.changeTarget(S1, { kind: 'limits', limits: given });
  const slow = { kind: 'success', afterMs: 2_500 } as const;

  it.each([
    ['pause', {}, (node: Leader) => node.changeTarget(S1, PAUSE, '/act'), slow],
    ['concurrency', {}, limits({ concurrency: 1 }), slow],
    ['rate', {}, limits({ callsPerSecond: 0.1 }), slow],
    ['connections', { callsPerTargetMax: 1 }, () => undefined, slow],
    ['connections', {}, () => undefined, { kind: 'success', queueMs: 2_500 } as const],
    ['node', { runningMax: 3 }, () => undefined, slow],
  ])('is shown with its time and the limit %s', async (limit, config, prepare, plan) => {
    const node = new Leader(config);
    node.caller.answer = () => plan;
    prepare(node);
    node.sagas('g', 3);
    await node.clock.advance(2_000);
    expect(node.targets.waits()).toMatchObject([{ target: S1, limit, longestMs: 2_000 }]);
    const waits = node.scheduler.throttle.waitsOf('g2', S1);
    expect(waits).toMatchObject([{ limit, waitedMs: 2_000 }]);
    const now = { nowMs: node.clock.nowMs, isQuarantined: false, holdOf: () => undefined };
    const { sentence } = explain(node.committedNow('g2')!, {
      ...now,
      isThrottled: () => false,
      waits,
    });
    expect(sentence).toContain('has been queued for 2 s because of');
    node.changeTarget(S1, RESUME, '/act');
    await node.clock.advance(30_000);
    expect([node.called.length, node.targets.waits()]).toEqual([3, []]);
    const routes = liveRoutesOf(node.scheduler.throttle.queues.get(S1)!, node.clock.nowMs);
    expect(routes).toMatchObject([{ route: '/act', inflight: 0, waits: [] }]);
  });
});

describe('a call that its transport refuses', () => {
  it('is no longer shown as waiting for a connection', async () => {
    const node = new Leader();
    node.caller.answer = () => ({ kind: 'notSent', reason: 'queueFull' });
    node.sagas('g', 1);
    await node.clock.advance(5);
    expect(node.caller.askedCount).toBeGreaterThan(0);
    expect(node.targets.waits().map(({ limit }) => limit)).not.toContain('connections');
  });
});

describe('stuck transactions', () => {
  it('are grouped and selected by route', async () => {
    const node = new Leader();
    node.caller.answer = () => ({ kind: 'unknown', detail: 'POST /x answered 500; only 200' });
    for (const id of [101, 102, 103]) node.sagas(`order${id}-`, 1, at(`/orders/${id}/pay`));
    node.sagas('mail', 2, at('/mail'));
    await node.clock.advance(100);
    const { nowMs } = node.clock;
    const all = node.called.map((gid) => node.committedNow(gid)!);
    const sketches = all.map((one) => summaryOf(one, nowMs)!);
    expect(tallyOf(sketches, { isThrottled: () => false }).groups).toMatchObject([
      { target: S1, route: '/orders/*/pay', count: 3 },
      { target: S1, route: '/mail', count: 2 },
    ]);
    for (const stuck of [true, undefined]) {
      const filter = { target: S1, path: '/orders/*/pay', stuck };
      expect(all.filter((one) => matches(filter, one, nowMs))).toHaveLength(3);
    }
  });
});
