// The leader executes commands once; every node, the leader too, makes the changes that the entry carries.

import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type {
  AppliedEntry,
  Command,
  OperationRequest,
} from '../../../../src/engine/commands/index.ts';
import { Machine, type MachineOptions } from '../../../../src/engine/machine/index.ts';
import { LeaderExecution } from '../../../../src/engine/replica/leader-execution.ts';
import { ReplicatedMachine } from '../../../../src/engine/replica/replicated-machine.ts';
import type { Store } from '../../../../src/engine/store/index.ts';
import type { OperationResult } from '../../../../src/engine/transaction/index.ts';
import { type CommandsEntry, InvariantViolation } from '../../../../src/raft/index.ts';
import { DEFAULTS, result, START_MS, sagaInput } from '../machine/fixtures.ts';
import { contents, StoreFixture, settle } from '../store/harness.ts';

const SESSION: Command = { kind: 'openSession', nodeId: 1, bootId: 1 };
const LIMITS = { entryBytesMax: 1 << 20, sliceMsMax: 1_000, unappliedBytesMax: 1 << 20 };

/** A node that has applied everything it was given. */
class Node {
  readonly store: Store;
  readonly execution: LeaderExecution;
  readonly applied: AppliedEntry[] = [];
  /** The store's applied index at each notification. */
  readonly visibleIndexes: number[] = [];
  readonly fatals: Error[] = [];
  readonly #machine: ReplicatedMachine;
  /** What each look at the clock takes. */
  tickMs = 0;
  #nowMs = 0;

  private constructor(store: Store, options: MachineOptions, limits: typeof LIMITS) {
    const clock = {
      monotonicMs: () => (this.#nowMs += this.tickMs),
      defer: (run: () => void) => void setImmediate(run),
    };
    const never = (): never => {
      throw new Error('not in this test');
    };
    this.store = store;
    const read = store.apply.get.bind(store.apply);
    this.execution = new LeaderExecution(new Machine(options), { clock, read }, limits);
    this.#machine = new ReplicatedMachine({
      store,
      execution: this.execution,
      clock,
      sliceMsMax: 5,
      fatal: (error) => void this.fatals.push(error),
      onApplied: (entry) => {
        this.applied.push(entry);
        this.visibleIndexes.push(store.appliedIndex);
      },
      onDocuments: () => undefined,
      onNoop: never,
    });
  }

  static async open(options: MachineOptions = {}, limits = LIMITS): Promise<Node> {
    return new Node(await new StoreFixture(1).open(), options, limits);
  }

  apply(...entries: readonly CommandsEntry[]): Promise<void> {
    return new Promise((resolve) => this.#machine.apply(entries, resolve));
  }

  resultOf(seq: number): OperationResult | undefined {
    const operations = this.applied.flatMap((entry) => entry.operations);
    return operations.find(({ opId }) => opId.seq === seq)?.result;
  }
}

/** Makes entries on a leader, one after the other. */
class Log {
  readonly #leader: Pick<Node, 'execution'>;
  #index = 0;
  #seq = 0;
  term = 1;

  constructor(leader: Pick<Node, 'execution'>) {
    this.#leader = leader;
    leader.execution.lead(this.term);
  }

  append(...commands: readonly Command[]): CommandsEntry {
    this.#index += 1;
    const at = { index: this.#index, term: this.term, timeMs: START_MS + this.#index };
    const { content } = this.#leader.execution.build(commands, at);
    return { kind: 'commands', ...at, commands: content };
  }

  operation(request: OperationRequest): Command {
    this.#seq += 1;
    const opId = { nodeId: 1, bootId: 1, seq: this.#seq };
    return { kind: 'operation', opId, lowestOpenSeq: 1, request };
  }

  submit(gid: string, steps = 2): Command {
    const transaction = sagaInput(gid, steps);
    return this.operation({ kind: 'submit', transaction, defaults: DEFAULTS });
  }

  stop(gid: string): Command {
    return this.operation({ kind: 'forceStop', gid, by: 'a test', reason: '' });
  }
}

async function expectEqual(one: Node, other: Node): Promise<void> {
  expect(await contents(one.store)).toEqual(await contents(other.store));
  expect(one.store.apply.digest()).toBe(other.store.apply.digest());
  expect([one.fatals, other.fatals]).toEqual([[], []]);
}

describe('a leader', () => {
  it('executes on what it has appended itself, whether that is applied or not', async () => {
    const leader = await Node.open();
    const log = new Log(leader);
    const entries = [
      log.append(SESSION, log.submit('g')),
      log.append(log.stop('g')),
      log.append(log.submit('g'), log.submit('h')),
    ];
    await leader.apply(...entries);
    expect(leader.resultOf(1)).toMatchObject({ kind: 'success', status: 'submitted' });
    expect(leader.resultOf(2)).toMatchObject({ kind: 'success', status: 'failed' });
    expect(leader.resultOf(3)).toMatchObject({ kind: 'failure' });
    expect(leader.resultOf(4)).toMatchObject({ kind: 'success', status: 'submitted' });
  });

  it('LV1: sees a later change of its own when only an earlier one of the same transaction is applied', async () => {
    const leader = await Node.open();
    const log = new Log(leader);
    const submitted = log.append(SESSION, log.submit('g'));
    const stopped = log.append(log.stop('g'));
    await leader.apply(submitted);
    await leader.apply(stopped, log.append(log.submit('g')));
    expect(leader.resultOf(3)).toMatchObject({ kind: 'failure' });
  });

  it('makes the same entries, however far it is behind with applying them', async () => {
    const entriesWith = async (lag: number): Promise<readonly CommandsEntry[]> => {
      const leader = await Node.open();
      const log = new Log(leader);
      const entries = [log.append(SESSION)];
      for (let at = 0; at < 12; at += 1) {
        const earlier = [1, 2, 3, 4].map((back) => log.submit(`g${at - back}`));
        entries.push(log.append(log.submit(`g${at}`), log.stop(`g${at - 2}`), ...earlier));
        if (at >= lag) await leader.apply(...entries.slice(at - lag, at - lag + 1));
      }
      return entries;
    };
    const neverApplied = await entriesWith(12);
    for (const lag of [0, 1, 2, 3, 5]) expect(await entriesWith(lag)).toEqual(neverApplied);
  });

  it('LV2: sees its earlier change again when a later one of the same key is taken back', async () => {
    const statusChanged = (_state: unknown, before: unknown): void => {
      if (before !== undefined) throw new Error('a defect');
    };
    const statusListener = () => ({ statusChanged, forget: () => undefined });
    const leader = await Node.open({ features: [{ statusListener }] });
    const log = new Log(leader);
    await leader.apply(log.append(SESSION, log.submit('g'), log.stop('g'), log.submit('g')));
    expect(leader.resultOf(2)).toMatchObject({ kind: 'error' });
    expect(leader.resultOf(3)).toMatchObject({ kind: 'success', status: 'submitted' });
    expect(leader.applied[0]?.changes).toHaveLength(1);
  });

  it('LE1: executes nothing before the first entry of its own term is applied', async () => {
    const leader = await Node.open();
    expect(leader.execution.isReady()).toBe(false);
    const at = { index: 1, term: 1, timeMs: START_MS };
    expect(() => leader.execution.build([SESSION], at)).toThrow('cannot execute yet');
    leader.execution.lead(1);
    expect(leader.execution.isReady()).toBe(true);
    expect(() => leader.execution.build([SESSION], { ...at, term: 2 })).toThrow();
  });

  it('LE2: forgets what it executed when it stops leading: others may have replaced it', async () => {
    const leader = await Node.open();
    const log = new Log(leader);
    await leader.apply(log.append(SESSION));
    log.append(log.submit('lost'), log.stop('lost'));
    leader.execution.stopLeading();
    const next = new Log(leader);
    // The place of what was lost is taken by something else.
    next.append(SESSION);
    next.term = 1;
    const entry = next.append(next.submit('lost'));
    leader.execution.stopLeading();
    await leader.apply(entry);
    expect(leader.resultOf(1)).toMatchObject({ kind: 'success', status: 'submitted' });
  });

  it('stops if another entry is applied in place of one that it still executes on', async () => {
    const leader = await Node.open();
    const entry = new Log(leader).append(SESSION);
    void leader.apply({ ...entry, term: 2 });
    await settle();
    expect(leader.fatals).toEqual([expect.any(InvariantViolation)]);
    expect(leader.store.appliedIndex).toBe(0);
  });

  it('LE4: waits while much is not applied, and ends an entry that is large or takes long', async () => {
    const limits = { entryBytesMax: 3_000, sliceMsMax: 5, unappliedBytesMax: 4_000 };
    const leader = await Node.open({}, limits);
    const log = new Log(leader);
    const first = log.append(SESSION);
    const submits = Array.from({ length: 20 }, (_, at) => log.submit(`g${at}`));
    const at = { index: 2, term: 1, timeMs: START_MS };
    const built = leader.execution.build(submits, at);
    expect(built.includedCount).toBeGreaterThan(1);
    expect(built.includedCount).toBeLessThan(20);
    expect(leader.execution.isReady()).toBe(true);
    leader.execution.build(submits.slice(built.includedCount), { ...at, index: 3 });
    expect(leader.execution.isReady()).toBe(false);
    await leader.apply(first, { kind: 'commands', ...at, commands: built.content });
    expect(leader.execution.isReady()).toBe(true);
  });

  it('answers an operation whose execution fails, leaves nothing of it, and does the others', async () => {
    const leader = await Node.open({
      isLarge: ({ gid, branches }) => {
        if (gid === 'bad' && branches.length > 0) throw new Error('a defect');
        return false;
      },
    });
    const follower = await Node.open();
    const log = new Log(leader);
    const entry = log.append(SESSION, log.submit('a'), log.submit('bad'), log.submit('b'));
    await leader.apply(entry);
    await follower.apply(entry);
    expect(leader.resultOf(2)).toEqual({
      kind: 'error',
      message: 'nothing was changed: internal error',
    });
    expect(leader.resultOf(3)).toMatchObject({ kind: 'success' });
    expect(leader.applied[0]?.changes.map(({ gid }) => gid)).toEqual(['a', 'b']);
    expect(leader.applied[0]?.faults).toMatchObject([{ gid: 'bad' }]);
    expect([...(await contents(leader.store)).keys()].join()).not.toContain('bad');
    await expectEqual(leader, follower);
  });

  it('stops when its state cannot be read, instead of answering that there is nothing', async () => {
    const clock = { monotonicMs: () => 0 };
    const read = (): never => {
      throw new Error('damaged');
    };
    const execution = new LeaderExecution(new Machine(), { clock, read }, LIMITS);
    execution.lead(1);
    const log = new Log({ execution });
    expect(() => log.append(log.submit('g'))).toThrow('damaged');
  });
});

describe('a follower', () => {
  it('LE3: tells its clients what came out, and which transactions to look at', async () => {
    const leader = await Node.open();
    const follower = await Node.open();
    const log = new Log(leader);
    await follower.apply(log.append(SESSION, log.submit('ü')), log.append(log.submit('ü')));
    expect(follower.applied[0]).toMatchObject({
      changes: [],
      changedGids: ['ü'],
      sessionsOpened: [{ nodeId: 1, bootId: 1 }],
    });
    expect(follower.resultOf(1)).toMatchObject({ kind: 'success', gid: 'ü' });
    expect(follower.resultOf(2)).toMatchObject({ kind: 'success' });
  });

  it('stops at an entry that it cannot read, and applies none behind it', async () => {
    const follower = await Node.open();
    const log = new Log(await Node.open());
    const first = log.append(SESSION);
    const unreadable = { ...log.append(log.submit('a')), commands: [Uint8Array.of(200, 0)] };
    void follower.apply(first, unreadable, log.append(log.submit('b')));
    await settle();
    expect(follower.fatals.map(String)).toEqual([expect.stringContaining('200')]);
    expect(follower.store.appliedIndex).toBe(1);
  });

  it.each([
    ['leaves a gap', { index: 3 }],
    ['was applied already', { index: 1 }],
    ['has a lower term', { term: 0 }],
  ])('stops at an entry that %s, before it changes anything', async (_what, position) => {
    const follower = await Node.open();
    const log = new Log(await Node.open());
    await follower.apply(log.append(SESSION));
    const before = await contents(follower.store);
    void follower.apply({ ...log.append(log.submit('a')), ...position });
    await settle();
    expect(follower.fatals).toEqual([expect.any(InvariantViolation)]);
    expect(await contents(follower.store)).toEqual(before);
  });

  it('RM2: notifies listeners when an entry is visible, and before the next one is', async () => {
    const follower = await Node.open();
    const log = new Log(await Node.open());
    await follower.apply(
      log.append(SESSION),
      log.append(log.submit('a')),
      log.append(log.stop('a')),
    );
    expect(follower.visibleIndexes).toEqual([1, 2, 3]);
  });

  it('RM1: applies many entries over several turns, each of them whole', async () => {
    const leader = await Node.open();
    const follower = await Node.open();
    const log = new Log(leader);
    const entries = Array.from({ length: 9 }, (_, at) =>
      log.append(...(at === 0 ? [SESSION] : []), log.submit(`g${at}`)),
    );
    follower.tickMs = 3;
    const applying = follower.apply(...entries);
    const seen = new Set<number>();
    while (follower.applied.length < entries.length) {
      await settle();
      seen.add(follower.applied.length);
    }
    await applying;
    expect(seen.size).toBeGreaterThan(3);
  });
});

describe('all nodes', () => {
  const gid = fc.constantFrom('a', 'b', 'c', 'ü');
  const step = fc.oneof(
    fc.record({ kind: fc.constant('submit' as const), gid, steps: fc.constantFrom(1, 2, 70) }),
    fc.record({ kind: fc.constant('stop' as const), gid }),
    fc.record({
      kind: fc.constant('result' as const),
      gid,
      row: fc.nat(3),
      attempt: fc.integer({ min: 1, max: 3 }),
    }),
    fc.record({ kind: fc.constant('purge' as const), gid }),
    fc.record({ kind: fc.constant('topic' as const), gid }),
  );
  const turn = fc.record({
    commands: fc.array(step, { minLength: 1, maxLength: 4 }),
    /** Entries that are applied then, on each of them. */
    leaderApplies: fc.boolean(),
    followerApplies: fc.boolean(),
    flushes: fc.constantFrom('leader', 'follower', 'nobody'),
  });

  it('hold the same after the same entries, however far each of them is with applying and flushing', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(turn, { maxLength: 12 }), async (turns) => {
        const leader = await Node.open();
        const follower = await Node.open();
        const log = new Log(leader);
        const waiting = new Map<Node, CommandsEntry[]>([
          [leader, []],
          [follower, []],
        ]);
        const catchUp = async (node: Node): Promise<void> => {
          await node.apply(...(waiting.get(node)?.splice(0) ?? []));
        };
        const append = (...commands: readonly Command[]): void => {
          const entry = log.append(...commands);
          for (const entries of waiting.values()) entries.push(entry);
        };
        append(SESSION);
        for (const { commands, leaderApplies, followerApplies, flushes } of turns) {
          append(...commands.map((one) => commandOf(log, one)));
          if (leaderApplies) await catchUp(leader);
          if (followerApplies) await catchUp(follower);
          if (flushes !== 'nobody') await (flushes === 'leader' ? leader : follower).store.flush();
        }
        await catchUp(leader);
        await catchUp(follower);
        await expectEqual(leader, follower);
      }),
      { numRuns: 60 },
    );
  });
});

type Step =
  | { readonly kind: 'submit'; readonly gid: string; readonly steps: number }
  | { readonly kind: 'stop' | 'purge' | 'topic'; readonly gid: string }
  | {
      readonly kind: 'result';
      readonly gid: string;
      readonly row: number;
      readonly attempt: number;
    };

function commandOf(log: Log, step: Step): Command {
  const { gid } = step;
  switch (step.kind) {
    case 'submit':
      return log.submit(gid, step.steps);
    case 'stop':
      return log.stop(gid);
    case 'topic':
      return log.operation({ kind: 'subscribe', topic: gid, url: 'http://s', remark: '' });
    case 'purge':
      return { kind: 'purge', gids: [gid] };
    case 'result': {
      const results = [result(step.row, 'unknown', { attempt: step.attempt })];
      const more = { expectStatus: 'submitted', decision: undefined, retries: 0 } as const;
      return { kind: 'advance', gid, results, ...more };
    }
  }
}
