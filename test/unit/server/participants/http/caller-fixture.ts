// HTTP callers and loopback services, which end with each test.

import dns from 'node:dns';
import type { LookupFunction } from 'node:net';
import { afterEach } from 'vitest';
import type { EgressPolicy } from '../../../../../src/engine/targets/index.ts';
import {
  DEFAULT_PARTICIPANTS_CONFIG,
  HttpCaller,
  type ParticipantsConfig,
} from '../../../../../src/server/participants/index.ts';
import { OPEN_EGRESS } from '../../../../support/open-egress.ts';
import { type Answer, startService, type TestService } from '../../../../support/scheduler-http.ts';
import { SOCKET_THREAD } from '../../../../support/socket-thread.ts';
import { turnClock } from '../../../../support/turn-clock.ts';

const services: TestService[] = [];
const callers: HttpCaller[] = [];

/** Each test file calls this, because a worker loads a module only once. */
export function closeAfterEach(): void {
  afterEach(async () => {
    await Promise.all(callers.splice(0).map((caller) => caller.close()));
    await Promise.all(services.splice(0).map((service) => service.close()));
  });
}

export async function service(answer: Answer, port?: number): Promise<TestService> {
  const started = await startService(answer, port);
  services.push(started);
  return started;
}

export function caller(
  over: Partial<ParticipantsConfig> = {},
  egress: EgressPolicy = OPEN_EGRESS,
  lookup: LookupFunction = dns.lookup,
  clock = turnClock,
) {
  const made = new HttpCaller(
    {
      clock,
      egress,
      lookup,
      tlsThreadFile: SOCKET_THREAD,
    },
    { ...DEFAULT_PARTICIPANTS_CONFIG, userAgent: 'assent/test', ...over },
  );
  callers.push(made);
  return made;
}

export const ok: Answer = (_request, response) => {
  response.end('{"dtm_result":"SUCCESS"}');
};
