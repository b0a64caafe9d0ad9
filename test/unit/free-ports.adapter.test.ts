import { once } from 'node:events';
import { createServer } from 'node:net';
import { describe, expect, it, onTestFinished } from 'vitest';
import { allocatePorts } from '../support/free-ports.ts';

describe('the ports for tests', () => {
  it('differ between allocators that start at the same block, while nothing listens on them', async () => {
    const allocators = [allocatePorts(7), allocatePorts(7)];
    const ports: number[] = [];
    for (let turn = 0; turn < 300; turn += 1) {
      for (const allocator of allocators) ports.push((await allocator.next()).value);
    }
    expect(new Set(ports).size).toBe(600);
  });

  it('leave out a port that is in use', async () => {
    const allocator = allocatePorts(7);
    const taken = (await allocator.next()).value + 1;
    const server = createServer().listen(taken, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    expect((await allocator.next()).value).toBeGreaterThan(taken);
  });
});
