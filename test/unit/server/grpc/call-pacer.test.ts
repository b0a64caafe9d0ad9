import { describe, expect, it } from 'vitest';
import { CallPacer, type Connection } from '../../../../src/server/grpc/call-pacer.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

/** Connections named by letters; which calls have begun, and which connections are read. */
function setUp(names: string) {
  const clock = new ManualClock();
  const pacer = new CallPacer(clock);
  const read = new Set<string>();
  const begun: string[] = [];
  const ends = new Map<string, () => void>();
  const connections = new Map<string, Connection>();
  for (const name of names) {
    read.add(name);
    const connection = { resume: () => read.add(name), pause: () => read.delete(name) };
    ends.set(name, () => pacer.forget(connection));
    connections.set(name, connection);
    pacer.watch(connection);
  }
  const call = (name: string, ms: number): void => {
    const connection = connections.get(name);
    if (connection === undefined) throw new Error(`no connection ${name}`);
    pacer.schedule(connection, () => {
      begun.push(name);
      clock.stall(ms);
    });
  };
  return { begun, call, clock, ends, read: () => [...read].join(''), pacer };
}

describe('gRPC calls that arrive at once', () => {
  it('begin at once while they are few, and all connections are read', async () => {
    const { begun, call, clock, read } = setUp('abc');
    call('a', 1);
    call('b', 1);
    expect(begun).toEqual(['a', 'b']);
    await clock.advance(100);
    expect(read()).toBe('abc');
  });

  it('leave the event loop to others after five milliseconds', async () => {
    const { begun, call, clock } = setUp('a');
    for (let i = 0; i < 5; i += 1) call('a', 3);
    expect(begun).toHaveLength(2);
    clock.defer(() => begun.push('something else'));
    await clock.advance(100);
    expect(begun).toEqual(['a', 'a', 'a', 'a', 'something else', 'a']);
  });

  it('get longer slices while their backlog grows, so that admission control sees an overload', async () => {
    const { begun, call, clock } = setUp('a');
    const begunByIteration: number[] = [];
    const arrive = (): void => {
      for (let i = 0; i < 15; i += 1) call('a', 1);
      begunByIteration.push(begun.splice(0).length);
      if (begunByIteration.length < 10) clock.defer(arrive);
    };
    arrive();
    await clock.advance(1_000);
    expect([begunByIteration[0], Math.max(...begunByIteration)]).toEqual([5, 20]);
  });

  it('have their time also while other work takes long', async () => {
    const { begun, call, clock } = setUp('a');
    for (let i = 0; i < 12; i += 1) call('a', 1);
    let iterations = 0;
    const otherWork = (): void => {
      clock.stall(20);
      iterations += 1;
      if (begun.length < 12) clock.defer(otherWork);
    };
    clock.defer(otherWork);
    await clock.advance(1_000);
    expect(iterations).toBeLessThanOrEqual(3);
  });

  it('of one connection do not wait for all those of another', async () => {
    const { begun, call, clock } = setUp('ab');
    for (let i = 0; i < 6; i += 1) call('a', 5);
    call('b', 5);
    call('b', 5);
    await clock.advance(100);
    expect(begun.join('')).toBe('aababaaa');
  });

  it('keep all connections from being read, until fewer arrive', async () => {
    const { call, clock, read } = setUp('abcdefgh');
    call('a', 5);
    expect(read()).toBe('abcdefgh');
    call('a', 5);
    expect(read()).toBe('');
    const seen: string[] = [];
    const look = (): void => {
      seen.push(read());
      if (seen.length < 5) clock.defer(look);
    };
    clock.defer(look);
    await clock.advance(100);
    // The first has no waiting call any more when the others have had their turn.
    expect(seen).toEqual(['a', 'abc', 'abcdefg', 'abcdefgh', 'abcdefgh']);
  });

  it('are read again from connections that have no call waiting', async () => {
    const { call, clock, read } = setUp('ab');
    for (let i = 0; i < 4; i += 1) call('a', 5);
    const seen: string[] = [];
    const look = (): void => {
      seen.push(read());
      if (seen.length < 4) clock.defer(look);
    };
    clock.defer(look);
    await clock.advance(100);
    expect(seen).toEqual(['b', 'b', 'ba', 'ba']);
  });

  it('do not keep a connection that has closed', async () => {
    const { call, clock, ends, read } = setUp('ab');
    call('a', 5);
    call('a', 5);
    ends.get('b')?.();
    await clock.advance(100);
    expect(read()).toBe('a');
  });
});
