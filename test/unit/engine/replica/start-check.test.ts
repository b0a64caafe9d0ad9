import { expect, it, vi } from 'vitest';
import { StartCheck, type StartCheckDeps } from '../../../../src/engine/replica/start-check.ts';
import type { Message, TransportReceiver } from '../../../../src/raft/index.ts';
import { ManualClock } from '../../../support/manual-clock.ts';
import { SILENT } from '../../../support/raft-memory.ts';
import { MemoryState } from '../machine/fixtures.ts';

it('SK1: a copy counts as verified only when what it has caught up on is on its disk', async () => {
  const clock = new ManualClock();
  const onVerified = vi.fn();
  const raft = {
    status: () => ({ configuration: { voters: [1, 2], outgoing: [] }, leaderId: 2 }),
    readIndex: async () => 7,
    durableIndex: 6,
  };
  new StartCheck({
    nodeId: 1,
    bootId: 2,
    isCopy: true,
    copies: { recordReport: vi.fn(), withholdsReads: false },
    store: { apply: new MemoryState() },
    raft: () => raft,
    rpc: { handle: vi.fn(), isOlder: () => false, call: async () => ({}) },
    clock,
    logger: SILENT,
    fatal: vi.fn(),
    electionTimeoutMs: 1_000,
    onVerified,
    onRolledBack: vi.fn(),
  } as unknown as StartCheckDeps).start();
  await clock.advance(200);
  expect(onVerified).not.toHaveBeenCalled();
  raft.durableIndex = 7;
  await clock.advance(200);
  expect(onVerified).toHaveBeenCalledOnce();
});

it('CQ1: a copy in a quorum of copies votes only for a process that has confirmed their list', async () => {
  const clock = new ManualClock();
  const end = { lastLogTerm: 1, lastLogIndex: 1 };
  const configuration = { voters: [1, 2, 3], outgoing: [] };
  const check = new StartCheck({
    nodeId: 1,
    bootId: 2,
    isCopy: true,
    copies: { recordReport: vi.fn() },
    raft: () => ({ status: () => ({ configuration }) }),
    rpc: {
      handle: vi.fn(),
      isOlder: () => false,
      call: async (id: number) => ({ ...end, bootId: 5, isCopy: id === 2 }),
    },
    clock,
    logger: SILENT,
    electionTimeoutMs: 1_000,
  } as unknown as StartCheckDeps);
  const transport = {
    send: vi.fn(),
    sendSnapshot: vi.fn(),
    start: vi.fn<(receiver: TransportReceiver) => void>(),
  };
  const message = vi.fn();
  check.guard(transport).start({ message } as unknown as TransportReceiver);
  const isAdmitted = (fromBoot: number): boolean => {
    message.mockClear();
    const request: Message = {
      kind: 'requestVote',
      from: 3,
      to: 1,
      term: 2,
      fromBoot,
      transferId: 0,
      ...end,
    };
    transport.start.mock.calls[0]?.[0].message(request);
    return message.mock.calls.length > 0;
  };
  check.start();
  await clock.advance(10);
  // The first request to node 3 left before node 2 was known to be a copy.
  expect(isAdmitted(5)).toBe(false);
  await clock.advance(500);
  expect([isAdmitted(5), isAdmitted(6)]).toEqual([true, false]);
});
