import { expect, it, onTestFinished, vi } from 'vitest';
import type { Coordinator } from '../../../src/client/coordinator/coordinator.ts';
import { SYSTEM_CLOCK } from '../../../src/client/core/clock.ts';
import { CoordinatorError, LeaseLostError } from '../../../src/client/core/errors.ts';
import { Lease } from '../../../src/client/dtm-workflows/lease.ts';

const LEASE_MS = 6_000;

it.each([
  ['the process was paused', () => vi.advanceTimersByTime(LEASE_MS)],
  // The monotonic clock stands still meanwhile.
  ['the machine was suspended', () => vi.setSystemTime(Date.now() + LEASE_MS)],
])('no step starts on a lease that was taken over while %s', async (_how, passTime) => {
  vi.useFakeTimers({ toFake: ['Date', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const registerBranch = () =>
    Promise.reject(
      new CoordinatorError('this run does not hold the lease of the workflow', 500, 'unknown'),
    );
  const lease = new Lease(
    { coordinator: { registerBranch } as unknown as Coordinator, clock: SYSTEM_CLOCK },
    { gid: 'g', transactionType: 'workflow', options: {} },
    { run: 'mine', durationMs: LEASE_MS },
    performance.now(),
  );
  onTestFinished(() => lease.stopHeartbeats());
  await expect(lease.confirm(undefined)).resolves.toBeUndefined();
  passTime();
  await expect(lease.confirm(undefined)).rejects.toBeInstanceOf(LeaseLostError);
});
