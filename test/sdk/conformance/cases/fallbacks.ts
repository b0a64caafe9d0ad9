// What a handler's end after a refusal means for its repeats (docs/reference/barriers.md §Fallbacks).

import { expect } from 'vitest';
import { callBranch } from '../lib/branch-call.ts';
import { instruct, OK } from '../lib/participants.ts';
import type { Case, Cases } from '../lib/stage.ts';

const REFUSAL = instruct({ fail: 'no funds' });
const ERROR = instruct({ throw: 'timeout' });
const ONGOING = instruct({ ongoing: 'short' });

type Request = readonly [handler: 'declared' | 'undeclared' | 'without', status: number];

/** The barrier's function refuses once. `replies` steer the code that runs after that. */
function afterRefusal(
  type: string,
  replies: readonly (typeof OK)[],
  requests: readonly Request[],
  effects: readonly string[] = [],
): Case {
  return async (s) => {
    const database = await s.world.database();
    const app = await s.app([], { database: database.url });
    s.services.on('handler', REFUSAL, ...replies, OK);
    for (const [handler, status] of requests) {
      const route = handler === 'without' ? 'call' : 'fallback';
      const payload = JSON.stringify({ declare: handler === 'declared' });
      expect(await callBranch(app, route, { gid: s.gid, trans_type: type }, payload)).toMatchObject(
        { status },
      );
    }
    expect(await database.effects(s.gid)).toEqual(effects);
  };
}

export const FALLBACKS: Cases = {
  'a declared fallback outlasts every error': afterRefusal(
    'msg',
    [ERROR, ERROR],
    [
      ['declared', 500],
      ['declared', 500],
      ['declared', 200],
    ],
  ),
  'a repeat that misses a declared fallback cannot refuse': afterRefusal(
    'saga',
    [ERROR],
    [
      ['declared', 500],
      ['without', 500],
    ],
  ),
  'an undeclared fallback outlasts one error, and its success is final': afterRefusal(
    'msg',
    [ERROR],
    [
      ['undeclared', 500],
      ['undeclared', 200],
      ['undeclared', 200],
    ],
  ),
  'an error after a refusal does not block that refusal': afterRefusal(
    'saga',
    [ERROR],
    [
      ['undeclared', 500],
      ['without', 409],
    ],
  ),
  'an undeclared fallback outlasts repeated errors and polls': afterRefusal(
    'msg',
    [ERROR, ERROR, ONGOING],
    [
      ['undeclared', 500],
      ['undeclared', 500],
      ['undeclared', 500],
      ['undeclared', 200],
    ],
  ),
  'a call that stays refused is an error from its second poll on': afterRefusal(
    'msg',
    [ONGOING, ONGOING],
    [
      ['undeclared', 425],
      ['undeclared', 500],
    ],
  ),
  'a declared fallback may poll for ever': afterRefusal(
    'msg',
    [ONGOING, ONGOING, ONGOING],
    [
      ['declared', 425],
      ['declared', 425],
      ['declared', 425],
      ['declared', 200],
    ],
  ),
  'a handler that passes its refusal on runs its call again': afterRefusal(
    'msg',
    [ERROR, ERROR],
    [
      ['undeclared', 500],
      ['undeclared', 500],
      ['without', 409],
      ['without', 200],
    ],
    ['action'],
  ),
  'no declared fallback begins after the compensation': async (s) => {
    const database = await s.world.database();
    const app = await s.app([], { database: database.url });
    s.services.on('handler', REFUSAL, ERROR, OK);
    const pay = () => callBranch(app, 'fallback', { gid: s.gid }, '{"declare":true}');
    expect(await pay()).toMatchObject({ status: 500 });
    const compensation = await callBranch(app, 'call', { gid: s.gid, op: 'compensate' });
    expect(compensation).toMatchObject({ status: 200 });
    expect(await pay()).toMatchObject({
      status: 500,
      body: expect.stringContaining('was compensated') as unknown,
    });
    expect(await database.effects(s.gid)).toEqual([]);
  },
};
