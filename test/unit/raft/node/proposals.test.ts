import { describe, expect, it } from 'vitest';
import type { Priority } from '../../../../src/base/priority.ts';
import type { ProposeResult } from '../../../../src/raft/index.ts';
import { Proposals } from '../../../../src/raft/node/proposals.ts';
import { NO_OBSERVER } from '../../../../src/raft/node/status.ts';
import { ManualClock } from '../../../support/manual-clock.ts';

function setUp() {
  const clock = new ManualClock();
  const world = {
    busy: false,
    ready: true,
    /** Commands that an entry takes at most, whatever is offered. */
    takes: 100,
    appendMs: 0,
    open: true,
    preparingRoom: false,
    roomBytes: 1 << 20,
    overloaded: false,
    /** Of everything that was appended. */
    coreBytesMax: 10_000,
    leads: true,
    committed: 0,
    roundTripMs: 0,
    commitDelayMs: 0,
  };
  const entries: string[][] = [];
  const proposals: Proposals<string> = new Proposals<string>({
    clock,
    observer: NO_OBSERVER,
    busy: () => world.busy,
    wake: () => proposals.flush(),
    isReady: () => world.ready,
    append: (commands) => {
      const all = (result: ProposeResult) => ({ result, count: commands.length });
      if (!world.leads) return all({ accepted: false, reason: 'notLeader', leaderId: 2, term: 5 });
      const bytes = [...entries.flat(), ...commands].join('').length;
      if (world.overloaded || bytes > world.coreBytesMax) {
        return all({ accepted: false, reason: 'overloaded', leaderId: 1, term: 5 });
      }
      const taken = commands.slice(0, world.takes);
      entries.push([...taken]);
      clock.stall(world.appendMs);
      return { result: { accepted: true, term: 5, index: entries.length }, count: taken.length };
    },
    refusal: (reason) => ({ accepted: false, reason, leaderId: 1, term: 5 }),
    leads: () => world.leads,
    admissionOpen: () => world.open,
    isPreallocating: () => world.preparingRoom,
    admissionCapacityBytes: () => world.roomBytes,
    isUncommitted: (index) => index > world.committed,
    roundTripMs: () => world.roundTripMs,
    commitDelayMs: () => world.commitDelayMs,
    limits: {
      entryBytesMax: 8,
      entryCommandsMax: 3,
      commandBytesMax: 100,
      queueBytesMax: 20,
      admissionWaitMsMax: 4_000,
      largeCommandBytesMin: 11,
      appendSliceMsMax: 5,
      commitDelayMsMax: 100,
    },
  });
  const results: string[] = [];
  const propose = (name: string, priority: Priority = 'admission') => {
    proposals.propose(name, name.length, priority, (result) => {
      results.push(`${name} ${result.accepted ? `@${result.index}` : result.reason}`);
    });
  };
  return { clock, entries, proposals, propose, results, world };
}

describe('proposals', () => {
  it('share an entry when they arrive in one turn', async () => {
    const { clock, entries, propose, results } = setUp();
    propose('a');
    propose('b');
    expect(results).toEqual([]);
    await clock.advance(0);
    expect(entries).toEqual([['a', 'b']]);
    expect(results).toEqual(['a @1', 'b @1']);
  });

  it('gather while a write is in flight', async () => {
    const { clock, entries, proposals, propose, world } = setUp();
    world.busy = true;
    propose('a');
    await clock.advance(5);
    propose('b');
    await clock.advance(5);
    expect(entries).toEqual([]);
    world.busy = false;
    proposals.flush();
    expect(entries).toEqual([['a', 'b']]);
  });

  it('are cut into entries by bytes and count, and one command is always allowed', async () => {
    const { clock, entries, propose } = setUp();
    for (const name of ['aaaa', 'bbbb', 'c', 'd', 'e']) propose(name);
    await clock.advance(0);
    propose('0123456789');
    await clock.advance(0);
    expect(entries).toEqual([['aaaa', 'bbbb'], ['c', 'd', 'e'], ['0123456789']]);
  });

  it('pass large ones, of which each waits for the commit of the one before', async () => {
    const { clock, entries, proposals, propose, world } = setUp();
    propose('LARGE-00001');
    await clock.advance(0);
    propose('LARGE-00002');
    propose('a');
    await clock.advance(0);
    expect(entries).toEqual([['LARGE-00001'], ['a']]);
    world.committed = 1;
    proposals.schedule();
    await clock.advance(0);
    expect(entries).toEqual([['LARGE-00001'], ['a'], ['LARGE-00002']]);
  });

  it('that are large leave others three times as much time as the last of them took', async () => {
    const { clock, entries, proposals, propose, world } = setUp();
    propose('LARGE-00001');
    await clock.advance(0);
    await clock.advance(200);
    world.committed = 1;
    proposals.committed();
    propose('LARGE-00002');
    await clock.advance(599);
    expect(entries).toEqual([['LARGE-00001']]);
    await clock.advance(2);
    expect(entries).toEqual([['LARGE-00001'], ['LARGE-00002']]);
  });

  it('that are large do not rest for the time that the network took', async () => {
    const { clock, entries, proposals, propose, world } = setUp();
    world.roundTripMs = 60;
    propose('LARGE-00001');
    await clock.advance(0);
    await clock.advance(70);
    world.committed = 1;
    proposals.committed();
    propose('LARGE-00002');
    await clock.advance(29);
    expect(entries).toEqual([['LARGE-00001']]);
    await clock.advance(2);
    expect(entries).toEqual([['LARGE-00001'], ['LARGE-00002']]);
  });

  it('that are large wait while the log prepares its next file, and small ones do not', async () => {
    const { clock, entries, propose, results, world } = setUp();
    world.preparingRoom = true;
    propose('LARGE-00001');
    propose('a');
    await clock.advance(1_000);
    expect(entries).toEqual([['a']]);
    world.preparingRoom = false;
    await clock.advance(20);
    expect(entries).toEqual([['a'], ['LARGE-00001']]);
    world.preparingRoom = true;
    world.open = false;
    world.committed = 2;
    propose('LARGE-00002');
    await clock.advance(0);
    expect(results.at(-1)).toBe('LARGE-00002 admissionClosed');
  });

  it('are refused when this node no longer leads, however large', async () => {
    const { clock, proposals, propose, results, world } = setUp();
    propose('LARGE-00001');
    await clock.advance(0);
    propose('LARGE-00002');
    await clock.advance(0);
    expect(results).toEqual(['LARGE-00001 @1']);
    // Nothing that this node appended is its own to wait for any more.
    world.committed = Number.POSITIVE_INFINITY;
    world.leads = false;
    proposals.schedule();
    await clock.advance(0);
    expect(results).toEqual(['LARGE-00001 @1', 'LARGE-00002 notLeader']);
  });

  it('wait, and are answered by nobody, while nothing can be built yet', async () => {
    const { clock, entries, proposals, propose, results, world } = setUp();
    world.ready = false;
    propose('a');
    await clock.advance(50);
    expect([entries, results]).toEqual([[], []]);
    world.ready = true;
    proposals.schedule();
    await clock.advance(0);
    expect(entries).toEqual([['a']]);
  });

  it('that an entry had no room for go into the next one, in order', async () => {
    const { clock, entries, propose, results, world } = setUp();
    world.takes = 1;
    for (const name of ['a', 'b', 'c']) propose(name);
    await clock.advance(0);
    expect(entries).toEqual([['a'], ['b'], ['c']]);
    expect(results).toEqual(['a @1', 'b @2', 'c @3']);
  });

  it('leave the turn to others when making entries takes long', async () => {
    const { clock, entries, propose, results, world } = setUp();
    world.appendMs = 3;
    for (const name of ['aaaaa', 'bbbbb', 'ccccc']) propose(name);
    propose('p', 'progress');
    const turns: number[] = [];
    while (results.length < 4) {
      turns.push(entries.length);
      await clock.advance(0);
    }
    expect(entries).toEqual([['p', 'aaaaa'], ['bbbbb'], ['ccccc']]);
    expect(turns).toEqual([0, 2]);
  });

  it('put progress before admission', async () => {
    const { clock, entries, propose } = setUp();
    propose('a');
    propose('p', 'progress');
    await clock.advance(0);
    expect(entries).toEqual([['p', 'a']]);
  });

  it('of the admission queue have their turn, however much time progress takes', async () => {
    const { clock, entries, propose, world } = setUp();
    world.appendMs = 10;
    propose('a');
    for (let turn = 0; turn < 10; turn += 1) {
      for (let count = 0; count < 9; count += 1) propose('p', 'progress');
      await clock.advance(1);
    }
    expect(entries.flat()).toContain('a');
    expect(entries.flat().filter((command) => command === 'p').length).toBeGreaterThan(20);
  });

  it('are refused for load in the admission queue only; each queue has its own bound', async () => {
    const { clock, propose, results, world } = setUp();
    world.busy = true;
    propose('0123456789');
    propose('0123456789');
    propose('x');
    propose('p', 'progress');
    expect(results).toEqual([]);
    await clock.advance(0);
    expect(results).toEqual(['x overloaded']);
  });

  it('of the admission queue are refused when they have waited for too long, and those behind them are not', async () => {
    const { clock, entries, proposals, propose, results, world } = setUp();
    world.busy = true;
    propose('old');
    propose('result', 'progress');
    propose('LARGE-old-one');
    await clock.advance(1);
    propose('new');
    await clock.advance(4_000);
    expect(results).toEqual([]);
    world.busy = false;
    proposals.flush();
    await clock.advance(0);
    expect(entries).toEqual([['result'], ['new']]);
    expect(results).toEqual(['old overloaded', 'result @1', 'new @2', 'LARGE-old-one overloaded']);
  });

  it('of the admission queue are refused when commits lag or the disk is short', async () => {
    const { clock, entries, propose, results, world } = setUp();
    world.roomBytes = 2;
    propose('aa');
    propose('b');
    propose('p', 'progress');
    await clock.advance(0);
    expect(results).toEqual(['b overloaded', 'p @1', 'aa @1']);
    world.open = false;
    propose('c');
    propose('q', 'progress');
    await clock.advance(0);
    expect(results.slice(3)).toEqual(['c admissionClosed', 'q @2']);
    expect(entries).toEqual([['p', 'aa'], ['q']]);
  });

  it('of the progress queue wait, in order, while the core has no room', async () => {
    const { clock, entries, proposals, propose, results, world } = setUp();
    world.overloaded = true;
    propose('p', 'progress');
    propose('q', 'progress');
    await clock.advance(0);
    expect(results).toEqual([]);
    world.overloaded = false;
    proposals.schedule();
    await clock.advance(0);
    expect(entries).toEqual([['p', 'q']]);
  });

  it('of the progress queue keep their order, also when only a later one would find room', async () => {
    const { clock, entries, proposals, propose, results, world } = setUp();
    world.coreBytesMax = 10;
    for (const name of ['aaaaa', 'bbbbbbb', 'cc']) propose(name, 'progress');
    propose('d');
    await clock.advance(0);
    expect(entries).toEqual([['aaaaa']]);
    expect(results).toEqual(['aaaaa @1', 'd overloaded']);
    world.coreBytesMax = 100;
    proposals.committed();
    await clock.advance(0);
    expect(entries).toEqual([['aaaaa'], ['bbbbbbb'], ['cc']]);
  });

  it('are told who leads when this node does not', async () => {
    const { clock, propose, results, world } = setUp();
    world.leads = false;
    propose('a');
    propose('p', 'progress');
    await clock.advance(0);
    expect(results).toEqual(['p notLeader', 'a notLeader']);
  });

  it('are all answered when the node stops, and refused afterwards', async () => {
    const { clock, proposals, propose, results, world } = setUp();
    world.busy = true;
    propose('a');
    propose('LARGE-00001');
    propose('p', 'progress');
    proposals.stop();
    propose('z');
    await clock.advance(0);
    expect(results).toEqual(['p notLeader', 'a notLeader', 'LARGE-00001 notLeader', 'z notLeader']);
  });

  it('that are large have their turn, however much time small ones take', async () => {
    const { clock, entries, propose, world } = setUp();
    world.appendMs = 10;
    propose('LARGE-00001');
    for (let turn = 0; turn < 10; turn += 1) {
      for (let count = 0; count < 9; count += 1) propose('s');
      await clock.advance(1);
    }
    expect(entries).toContainEqual(['LARGE-00001']);
  });

  it('that are large are all refused while the log takes nothing new', async () => {
    const { clock, propose, results, world } = setUp();
    world.open = false;
    for (let count = 1; count <= 5; count += 1) propose(`LARGE-0000${count}`);
    await clock.advance(1_000);
    expect(results).toHaveLength(5);
  });

  it('may be larger than the queue if nothing else waits', async () => {
    const { clock, propose, results } = setUp();
    propose('x'.repeat(30));
    await clock.advance(1);
    expect(results).toEqual([`${'x'.repeat(30)} @1`]);
  });

  it('of impossible size are refused: another node may allow more', async () => {
    const { clock, propose, results } = setUp();
    propose('x'.repeat(101));
    await clock.advance(1);
    expect(results).toEqual([`${'x'.repeat(101)} tooLarge`]);
  });

  it('of impossible size are not judged by a node that does not lead: the leader may allow them', async () => {
    const { clock, propose, results, world } = setUp();
    world.leads = false;
    propose('x'.repeat(101));
    await clock.advance(1);
    expect(results).toEqual([`${'x'.repeat(101)} notLeader`]);
  });
});

describe('the commit delay', () => {
  async function afterFirstEntry() {
    const stage = setUp();
    stage.world.commitDelayMs = 10;
    stage.propose('a');
    await stage.clock.advance(0);
    return stage;
  }

  it('gathers the commands that follow an entry, and holds none after a quiet time', async () => {
    const { clock, entries, propose } = await afterFirstEntry();
    for (const name of 'bc') {
      propose(name, 'progress');
      await clock.advance(4);
    }
    expect(entries).toEqual([['a']]);
    await clock.advance(2);
    expect(entries).toEqual([['a'], ['b', 'c']]);
    await clock.advance(10);
    propose('d');
    await clock.advance(0);
    expect(entries.at(-1)).toEqual(['d']);
  });

  it.each([[['b', 'c', 'd']], [['bbbb', 'cccc']]])('ends when %s fill an entry', async (names) => {
    const { clock, entries, propose } = await afterFirstEntry();
    for (const name of names) propose(name);
    await clock.advance(0);
    expect(entries).toEqual([['a'], names]);
  });

  it('has a limit', async () => {
    const { clock, entries, propose, world } = await afterFirstEntry();
    world.commitDelayMs = 5_000;
    propose('b');
    await clock.advance(100);
    expect(entries).toEqual([['a'], ['b']]);
  });

  it('does not hold what a time slice has left', async () => {
    const { clock, entries, propose, world } = await afterFirstEntry();
    Object.assign(world, { takes: 1, appendMs: 5, commitDelayMs: 100 });
    for (const name of 'bcd') propose(name);
    await clock.advance(20);
    expect(entries.flat()).toEqual(['a', 'b', 'c', 'd']);
  });

  it('does not hold the refusals of a follower', async () => {
    const { clock, propose, results, world } = setUp();
    Object.assign(world, { leads: false, commitDelayMs: 10 });
    for (const name of 'ab') {
      propose(name);
      await clock.advance(0);
    }
    expect(results).toEqual(['a notLeader', 'b notLeader']);
  });
});
