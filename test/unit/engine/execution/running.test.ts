import { expect, test } from 'vitest';
import { TransactionCache } from '../../../../src/engine/execution/transaction-cache.ts';
import {
  allocateBytes,
  SHARED_BLOCK_BYTES,
  sharedBlockNumber,
} from '../../../../src/engine/state/format.ts';
import { Replica, sagaInput } from '../machine/fixtures.ts';

test('unfinished transactions are remembered until 32 MiB of records were written after them', () => {
  const replica = new Replica();
  replica.submit(sagaInput('g', 1));
  const transaction = replica.get('g');
  const running = new TransactionCache();
  const remember = (gid: string): void => {
    const record = allocateBytes(500);
    const blockNumber = sharedBlockNumber();
    const keys = { gid, definition: `d${gid}`, state: `s${gid}` };
    running.set(gid, { keys, definition: record, state: record, transaction, blockNumber });
  };
  // Each of them keeps a whole block in memory, whatever has become of the other records in it.
  const blockCount = (32 * 1024 * 1024) / SHARED_BLOCK_BYTES;
  for (let at = 0; at < 2 * blockCount; at += 1) {
    remember(`slow${at}`);
    for (let others = 0; others < SHARED_BLOCK_BYTES / 1_000; others += 1) allocateBytes(1_000);
  }
  const remembered = Array.from({ length: 2 * blockCount }, (_, at) => running.get(`slow${at}`));
  const count = remembered.filter((one) => one !== undefined).length;
  expect(count).toBeGreaterThan(blockCount / 2);
  expect(count).toBeLessThanOrEqual(blockCount);
  expect(remembered.at(-1)).toBeDefined();
});
