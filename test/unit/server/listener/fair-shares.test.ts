// One address cannot take all connections or handshakes of a port, and may use all that nobody else wants.

import { Socket } from 'node:net';
import { describe, expect, it } from 'vitest';
import { Connections } from '../../../../src/server/listener/listening.ts';
import { HandshakePacer } from '../../../../src/server/tls/handshake-pacer.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

describe('a full port', () => {
  function port(connectionsMax: number) {
    const connections = new Connections<object>({ connectionsMax, sendTimeoutMs: 60_000 });
    const open = (address: string, isBusy = true): Socket => {
      const socket = Object.defineProperty(new Socket(), 'remoteAddress', { value: address });
      if (connections.accept(socket) && isBusy) connections.requestBegan(socket, {});
      return socket;
    };
    const many = (length: number, address: string, isBusy = true) =>
      Array.from({ length }, () => open(address, isBusy));
    return { open, many };
  }
  const living = (sockets: readonly Socket[]) =>
    sockets.filter(({ destroyed }) => !destroyed).length;

  it('is shared evenly with an address that has kept it busy', () => {
    const { many } = port(10);
    const first = many(12, '10.0.0.1');
    expect(living(first)).toBe(10);
    const second = many(12, '10.0.0.2');
    expect([living(first), living(second)]).toEqual([5, 5]);
  });

  it.each([true, false])(
    'keeps a new client while another address goes on connecting (busy: %s)',
    (isBusy) => {
      const { open, many } = port(10);
      many(10, '10.0.0.1', isBusy);
      const newcomer = open('10.0.0.2', false);
      many(100, '10.0.0.1', isBusy);
      expect(newcomer.destroyed).toBe(false);
    },
  );

  it('closes no busy connection while there is an idle one', () => {
    const { open, many } = port(10);
    const [busy, idle] = [many(9, '10.0.0.1'), open('10.0.0.2', false)];
    open('10.0.0.3');
    expect([living(busy), idle.destroyed]).toEqual([9, true]);
  });

  it('counts an IPv6 network as one address', () => {
    const { open } = port(4);
    const network = [1, 2, 3, 4].map((host) => open(`fd00::${host}`));
    expect([open('10.0.0.1').destroyed, living(network)]).toEqual([false, 3]);
  });
});

describe('TLS handshakes', () => {
  function port() {
    const clock = new ManualClock();
    const [begun, evicted] = [[] as string[], [] as string[]];
    const pacer = new HandshakePacer<string>({
      clock,
      begin: (one) => begun.push(one),
      evict: (one) => evicted.push(one),
    });
    const add = (client: string, count: number) => {
      for (let at = 0; at < count; at += 1) pacer.add(client, `${client}${at}`);
    };
    return { clock, pacer, add, begun, evicted };
  }

  it('of a new address do not wait behind a flood, and other work runs between them', async () => {
    const { clock, add, begun } = port();
    add('a', 1_000);
    add('b', 1);
    let countAtOtherWork = 0;
    clock.defer(() => {
      countAtOtherWork = begun.length;
    });
    await clock.advance(1);
    expect([begun.indexOf('b0'), countAtOtherWork]).toEqual([5, 8]);
  });

  it.each([
    [80, 20],
    [1_000, 32],
  ])('begin in step with the load: after an iteration of %i ms, %i do', async (busyMs, count) => {
    const { clock, add, begun } = port();
    clock.defer(() => clock.stall(busyMs));
    add('a', 1_000);
    let begunInNext = 0;
    clock.defer(() => {
      begunInNext = begun.length - 4;
    });
    await clock.advance(1);
    expect(begunInNext).toBe(count);
  });

  it('are not evicted because a busy node takes long for their iterations', async () => {
    const { clock, add, begun, evicted } = port();
    let whileBusy: unknown;
    const work = (left: number): void => {
      whileBusy = [begun.length, evicted.length];
      clock.stall(700);
      if (left > 1) clock.defer(() => work(left - 1));
    };
    clock.defer(() => work(4));
    add('a', 100);
    await clock.advance(3_000);
    expect(whileBusy).toEqual([64, 0]);
  });

  it('are bounded for each address and in total, and go on as others end or stall', async () => {
    const { clock, pacer, add, begun, evicted } = port();
    add('a', 100);
    await clock.advance(1);
    expect(begun).toHaveLength(64);
    pacer.delete('a0');
    await clock.advance(1);
    expect(begun).toHaveLength(65);
    for (const client of 'bcde') add(client, 50);
    await clock.advance(500);
    expect([begun.length, evicted]).toEqual([1 + 256, []]);
    await clock.advance(1_000);
    expect([begun.length, begun.length - evicted.length - 1]).toEqual([300, 256]);
  });
});
