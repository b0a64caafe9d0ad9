// Functions that a worker keeps between wake-ups (docs/workflow-protocol.md, "Suspended functions").

import { expect } from 'vitest';
import type { Statement } from '../language.ts';
import { exchange } from '../lib/http.ts';
import { json, UNAVAILABLE } from '../lib/participants.ts';
import { type Cases, GO, type Stage, variable, workflow } from '../lib/stage.ts';

const earlySteps = (s: Stage) => Array.from({ length: 20 }, (_, at) => s.call(`early-${at}`));

/** Starts a workflow with a long journal. `leases` tells for each wake-up whether it was resumed. */
async function long(s: Stage, rest: readonly Statement[]) {
  const leases: boolean[] = [];
  let suspensions = 0;
  const endpoint = await s.proxy(async (request, forward) => {
    const response = await forward();
    const view = JSON.parse(response.body) as { run?: { resumed?: true }; resumption?: object };
    if (request.text.includes('"resumes"') && view.run) leases.push(view.run.resumed === true);
    if (view.resumption) suspensions += 1;
    return response;
  });
  const app = await s.app([workflow([...earlySteps(s), ...rest])], { endpoints: [endpoint] });
  return {
    run: await s.start(app),
    leases,
    suspended: (count: number) => s.until(() => Promise.resolve(suspensions >= count || undefined)),
  };
}

export const SUSPENDED: Cases = {
  async 'a kept function does not act on a response that an operator has replaced'(s) {
    s.services.on('payout', UNAVAILABLE);
    const { run, suspended } = await long(s, [
      { ...GO, async: true },
      s.call('payout', { result: true, retry: { initialMs: 300_000 } }),
      { do: 'await', name: 'go' },
      s.call('book', { payload: variable('payout') }),
    ]);
    const resolve = (id: string) => {
      const how = { branchId: 'payout', op: 'action', response: JSON.stringify({ id }) };
      return s.until(async () => (await s.node.repair(s.gid, 'resolve-branch', how)) || undefined);
    };
    await suspended(1);
    await resolve('wrong');
    await run.until('has taken the response', ({ pending }) =>
      pending.every(({ kind }) => kind === 'signal'),
    );
    await resolve('right');
    await run.signal();
    await run.smoothResult();
    expect(s.services.payloads('book')).toEqual([{ id: 'right' }]);
  },

  async 'a kept function is replayed unless its lease is resumed'(s) {
    s.services.on('quote', json({ id: 'lost' }));
    let token: string | undefined;
    let recorded = 'lost';
    // As after a restore: the node knows no such token, and has another result.
    const endpoint = await s.proxy(async (request, forward) => {
      if (token !== undefined && request.text.includes(token)) {
        recorded = 'kept';
        const text = request.text.replace(token, 'x'.repeat(token.length));
        const response = await exchange(s.node.origin, { ...request, text });
        return { ...response, body: response.body.replace('lost', recorded) };
      }
      const response = await forward();
      token ??= (JSON.parse(response.body) as { resumption?: { token: string } }).resumption?.token;
      return response;
    });
    const body = [
      ...earlySteps(s),
      s.call('quote', { result: true }),
      { do: 'sleep', name: 'nap', ms: 1_000 } as const,
      s.call('book', { payload: variable('quote') }),
    ];
    const run = await s.start(await s.app([workflow(body)], { endpoints: [endpoint] }));
    await run.smoothResult();
    // Another instance, or one that has not kept the function yet, offers no token.
    expect(s.services.payloads('book')).toEqual([{ id: recorded }]);
  },

  async 'a kept function goes on after timers and signals, and repeats no step'(s) {
    const naps = [1, 2, 3].flatMap((at): Statement[] => [
      { do: 'sleep', name: `nap-${at}`, ms: 200 },
      s.call(`after-${at}`),
    ]);
    const { run, leases, suspended } = await long(s, [
      GO,
      ...naps,
      s.call('book', { payload: { go: variable('go') } }),
    ]);
    await suspended(1);
    await run.signal();
    await run.smoothResult();
    expect(leases).toContain(true);
    expect(s.services.payloads('book')).toEqual([{ go: 'now' }]);
    expect(s.services.trace).toEqual([...new Set(s.services.trace)]);
  },

  async 'a cancellation of a kept function compensates its code'(s) {
    const { run, leases, suspended } = await long(s, [s.code('hold'), GO, s.call('book')]);
    await suspended(1);
    await run.cancel();
    await run.failure();
    expect(leases).not.toContain(true);
    expect(s.services.counts('undo-hold', 'undo-early-0', 'book')).toEqual([1, 1, 0]);
  },
};
