import { expect, it } from 'vitest';
import { replicaConfig } from '../../../../src/server/node/engine-config.ts';
import { configWith } from '../fakes.ts';

it('5.4.9, 11.36: by default, every wait of a request ends within 8 s', () => {
  const { coordinator } = replicaConfig(configWith({}));
  expect(coordinator.requestTimeoutMs + coordinator.waitGraceMs).toBeLessThan(8_000);
  expect(coordinator.waitLeaderMs).toBeLessThan(8_000);
  expect(coordinator.readTimeoutMs).toBeLessThan(8_000);
});
