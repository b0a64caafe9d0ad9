// A authorizer without a server, whose time passes only when a test says so.

import { Socket } from 'node:net';
import { systemClock } from '../../../../src/base/system.ts';
import { ruleOf } from '../../../../src/server/access/index.ts';
import { testAuthorizer } from '../fakes.ts';

export type Texts = Readonly<Record<string, string>>;

export const ADMIN_TOKEN = 'canary-of-the-first-admin-0123456789';
export const STRICT = {
  'listen.host': '127.0.0.1',
  'security.profile': 'strict',
  'security.adminToken': ADMIN_TOKEN,
  'egress.allow': '127.0.0.1',
};

export function bearer(secret: string | null): Texts {
  return { authorization: `Bearer ${secret ?? ''}` };
}

export function authorizerWith(flags: Texts = {}, ownerDenial?: string) {
  let nowMs = Date.now();
  const authorizer = testAuthorizer(
    flags,
    { ...systemClock, wallMs: () => nowMs, monotonicMs: () => nowMs },
    ownerDenial,
  );
  return {
    authorizer,
    pass: (durationMs: number): void => {
      nowMs += durationMs;
    },
    /** Returns the code of the refusal, or the name of the actor. */
    ask: async (
      route: string,
      headers: Texts = {},
      from: string | Socket = '10.0.0.1',
    ): Promise<string> => {
      const [way = '', path = ''] = route.split(' ');
      const socket =
        typeof from === 'string'
          ? Object.defineProperty(new Socket(), 'remoteAddress', { value: from })
          : from;
      const verdict = await authorizer.decide(ruleOf(way, path), {
        socket,
        headers: { host: 'localhost', ...headers },
      });
      return 'code' in verdict ? verdict.code : verdict.name;
    },
  };
}
