// Which address of a target is called, and when the addresses are looked up.

import { ADDRCONFIG, lookup } from 'node:dns';
import { isIP, type LookupFunction } from 'node:net';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { choose } from '../../../../../src/server/participants/discovery/endpoint.ts';
import { Endpoints } from '../../../../../src/server/participants/discovery/endpoints.ts';
import {
  type Instance,
  resolveTarget,
  srvServiceOf,
} from '../../../../../src/server/participants/index.ts';
import { ManualClock } from '../../../../support/manual-clock.ts';
import { OPEN_EGRESS } from '../../../../support/open-egress.ts';

function at(port: number, weight = 1, priority = 0): Instance {
  return { host: '127.0.0.1', name: 'pay.test', port, weight, priority };
}

async function listing(...first: Instance[]) {
  const clock = new ManualClock();
  const questions: ((instances: Instance[]) => void)[] = [];
  const find = () => new Promise<Instance[]>((resolve) => questions.push(resolve));
  const directories = [{ refreshMs: 5_000, lists: () => true, find }];
  const endpoints = new Endpoints(
    'pay',
    { clock, lookup, egress: OPEN_EGRESS, directories },
    { addressRefreshMs: 5_000, countMax: 4, settled: () => undefined, dropped: () => undefined },
  );
  const answer = async (...instances: Instance[]) => {
    endpoints.invalidate();
    endpoints.refreshIfDue();
    questions.shift()?.(instances);
    await nextTurn();
  };
  await answer(...first);
  /** The ports of the next calls. */
  const turns = (count: number) =>
    Array.from(
      { length: count },
      () => choose(endpoints.list, clock.monotonicMs())?.resolved.port,
    ).join('');
  const refuses = (port: number) =>
    endpoints.report(
      endpoints.list.find(({ resolved: place }) => place.port === port)!,
      'unreachable',
    );
  return { clock, endpoints, questions, answer, turns, refuses };
}

it('calls are mixed by weight, and new weights count at once', async () => {
  const { turns, answer } = await listing(at(1, 30_000), at(2, 10_000));
  expect(turns(9)).toBe('112111211');
  await answer(at(1), at(2));
  expect(turns(4)).toBe('1212');
});

it('weight 0 comes behind other weights, a reserve behind both, and some address is always left', async () => {
  const { turns, refuses } = await listing(at(1), at(2, 0), at(3, 0), at(4, 9, 1));
  const seen = [1, 2, 3, 4].map((port) => {
    const before = turns(2);
    refuses(port);
    return before;
  });
  expect([...seen, turns(2)]).toEqual(['11', '23', '33', '44', '11']);
});

it('an address that is left out gets one call after each pause, which doubles up to a limit', async () => {
  const { clock, turns, refuses } = await listing(at(1), at(2, 1, 1));
  for (const pauseMs of [5_000, 10_000, 20_000, 40_000, 40_000]) {
    refuses(1);
    await clock.advance(pauseMs - 1);
    expect(turns(1)).toBe('2');
    await clock.advance(1);
    expect(turns(3)).toBe('122');
  }
});

it('a busy target never waits for a look-up, and one that was idle waits only briefly', async () => {
  const { clock, endpoints, questions, answer } = await listing(at(1));
  const after = async (delayMs: number) => {
    await clock.advance(delayMs);
    endpoints.refreshIfDue();
    return [questions.length, endpoints.isLookupBlocking];
  };
  expect(await after(4_999)).toEqual([0, false]);
  expect(await after(1)).toEqual([1, false]);
  expect(await after(60_000)).toEqual([1, false]);
  await answer(at(1));
  expect(await after(60_000)).toEqual([1, true]);
  expect(await after(500)).toEqual([1, false]);
});

it('of too many addresses the same stay in use, until one does not work', async () => {
  const all = [1, 2, 3, 4, 5].map((port) => at(port));
  const { turns, answer, refuses } = await listing(...all.slice(1));
  await answer(...all);
  expect(turns(4)).toBe('2345');
  refuses(3);
  await answer(...all);
  expect(turns(4)).toBe('2451');
});

it.each([
  ['http://pay.test', ['127.0.0.1 0', '127.0.0.2 0']],
  ['https://pay.test', ['127.0.0.1 0', '127.0.0.2 0', '::1 1']],
  ['pay.test:9000', ['127.0.0.1 0', '127.0.0.2 0', '::1 0']],
])('on a machine without IPv6, %s has the addresses and priorities %j', async (target, wanted) => {
  const system: LookupFunction = (_name, { hints }, done) => {
    const addresses = ['127.0.0.1', '127.0.0.2', ...(hints === ADDRCONFIG ? [] : ['::1'])];
    done(
      null,
      addresses.map((address) => ({ address, family: isIP(address) })),
    );
  };
  const { resolvedAddresses } = await resolveTarget({ lookup: system }, target, []);
  expect(resolvedAddresses.map(({ address, priority }) => `${address} ${priority}`)).toEqual(
    wanted,
  );
});

it.each([
  ['http://_http._tcp.pay.test', 'pay.test'],
  ['_grpc._tcp.pay.test:443', 'pay.test'],
  ['http://_http._tcp.pay.test:443', undefined],
  ['_grpc._tcp.pay.test:9000', undefined],
  ['http://_pay._blue.service.dc1.consul', 'service.dc1.consul'],
  ['http://_pay._blue.shop.test', undefined],
  ['https://_pay.test', undefined],
])('the target %s stands for the SRV records of %s', (target, service) => {
  expect(srvServiceOf(target)).toBe(service);
});
