// Who gives way when too many watch the health of a node.

import { EventEmitter } from 'node:events';
import { describe, expect, it } from 'vitest';
import { HealthService } from '../../../../src/server/grpc/health-service.ts';
import { Health } from '../../../../src/server/metrics/health.ts';
import { statusSource } from '../fakes.ts';

class FakeWatch extends EventEmitter {
  readonly request = { service: '' };
  readonly told: string[] = [];
  isRefused = false;
  #client: string;

  constructor(client: string) {
    super();
    this.#client = client;
    this.on('error', () => {
      this.isRefused = true;
    });
  }

  /** As the library does, it forgets the address when the connection ends. */
  leave(): void {
    this.#client = 'unknown';
    this.emit('cancelled');
  }

  getPeer(): string {
    return this.#client;
  }

  write({ status }: { readonly status: string }): void {
    this.told.push(status);
  }

  end(): void {}
}

function fixture(status = statusSource({})) {
  const service = new HealthService(new Health(status, 1_000), 'dtmgimp.Dtm');
  const handle = service.implementation['Watch'] as (call: unknown) => void;
  const watch = (client: string, count = 1): FakeWatch[] =>
    Array.from({ length: count }, () => {
      const call = new FakeWatch(client);
      handle(call);
      return call;
    });
  const refused = (calls: readonly FakeWatch[]): number[] =>
    calls.flatMap(({ isRefused }, index) => (isRefused ? [index] : []));
  return { service, watch, refused };
}

describe('when too many watch', () => {
  it('an address with many connections evicts only its own watchers', () => {
    const { service, watch, refused } = fixture();
    const others = watch('::1:80', 2);
    const flood = Array.from({ length: 1_000 }, (_, port) => watch(`::2:${port}`)).flat();
    expect([others, flood].map(refused)).toEqual([[], [0, 1]]);
    service.close();
  });

  it('within an address, the connection with the most watchers loses one', () => {
    const { service, watch, refused } = fixture();
    const [few, many] = [watch('::1:80'), watch('::1:81', 1_000)];
    expect([few, many].map(refused)).toEqual([[], [0]]);
    service.close();
  });

  it('the oldest watchers of the connection that has the most give way', () => {
    const { service, watch, refused } = fixture();
    const [few, many] = [watch('few:1', 100), watch('many:1', 900)];
    const late = watch('late:1', 3);
    expect([few, many, late].map(refused)).toEqual([[], [0, 1, 2], []]);
    service.close();
  });

  it('those that have left are not counted', () => {
    const { service, watch, refused } = fixture();
    for (const call of watch('gone:1', 1_000)) call.leave();
    const many = watch('many:1', 1_000);
    expect(refused(many)).toEqual([]);
    watch('late:1');
    expect(refused(many)).toEqual([0]);
    service.close();
  });
});

it('those who watch are told that a node is ready again', async () => {
  let leaderMissingMs = 0;
  const { service, watch } = fixture(statusSource({ leaderMissingMs: () => leaderMissingMs }));
  const [call] = watch('one:1');
  leaderMissingMs = 60_000;
  await expect.poll(() => call?.told.at(-1)).toBe('NOT_SERVING');
  leaderMissingMs = 0;
  await expect.poll(() => call?.told).toEqual(['SERVING', 'NOT_SERVING', 'SERVING']);
  service.close();
});
