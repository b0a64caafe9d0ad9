import { describe, expect, it } from 'vitest';
import { UnfinishedCalls } from '../../../../src/server/grpc/unfinished-calls.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

function setUp() {
  const clock = new ManualClock();
  const calls = new UnfinishedCalls(clock);
  const names: string[] = [];
  /** Returns what finishes each of the calls. */
  const connect = (name: string, callsEach: number, connections = 1) =>
    Array.from({ length: connections }, () => {
      const connection = { destroy: () => void names.push(name) };
      return Array.from({ length: callsEach }, () => calls.began(connection));
    }).flat();
  const ended = async () => {
    await clock.advance(0);
    return names;
  };
  return { clock, connect, ended };
}

describe('beyond 4,096 calls without a message', () => {
  it('the client with the most of them is disconnected, and not before', async () => {
    const { connect, ended } = setUp();
    connect('fewer', 450, 7);
    connect('most', 500);
    connect('rest', 446);
    expect(await ended()).toEqual([]);
    connect('last', 1);
    expect(await ended()).toEqual(['most']);
  });

  it('a client with one slow call is not disconnected for a flood that began after it', async () => {
    const { clock, connect, ended } = setUp();
    connect('innocent', 1);
    await clock.advance(1_000);
    connect('most', 500);
    connect('fewer', 450, 8);
    expect(await ended()).toEqual(['most']);
  });

  it.each([
    [15, 256, 1],
    [3_700, 1, 4],
  ])(
    'those who make no progress go, and not who has the most at a time: %i connections with %i each',
    async (connections, callsEach, endedCount) => {
      const { clock, connect, ended } = setUp();
      connect('still', callsEach, connections);
      await clock.advance(1_000);
      connect('busy', 400);
      expect(await ended()).toEqual(Array.from({ length: endedCount }, () => 'still'));
    },
  );

  it('a message that arrives counts as progress of its connection', async () => {
    const { clock, connect, ended } = setUp();
    const [finish] = connect('busy', 500);
    connect('still', 256, 14);
    await clock.advance(1_000);
    finish?.();
    connect('last', 20);
    expect(await ended()).toEqual(['still']);
  });

  it('the calls of a client that was disconnected make room only once', async () => {
    const { connect, ended } = setUp();
    const finishes = connect('most', 500);
    connect('fewer', 450, 8);
    for (const finish of finishes) finish();
    connect('later', 250, 2);
    expect(await ended()).toEqual(['most', 'fewer']);
  });
});
