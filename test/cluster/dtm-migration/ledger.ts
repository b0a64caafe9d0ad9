// The services: every call passes a barrier, and the ledger shows what has taken effect.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { Barrier } from '../../support/bank.ts';

/** The clients record the first phase of every branch that is rolled back as `try`. */
const UNDOES: Readonly<Record<string, string>> = {
  compensate: 'action',
  cancel: 'try',
  rollback: 'try',
};

export async function startLedger() {
  const barrier = new Barrier();
  /** By gid: such as `01 action`. What was undone is taken out. */
  const effects = new Map<string, string[]>();
  const calls = new Map<
    string,
    { op: string; branchId: string; body: Buffer; headers: object }[]
  >();
  const state = { isDown: true };
  const apply = (gid: string, branchId: string, op: string) => {
    const origin = UNDOES[op];
    if (!barrier.passes(gid, branchId, op, origin)) return;
    const done = effects.get(gid) ?? [];
    effects.set(
      gid,
      origin === undefined
        ? [...done, `${branchId} ${op}`]
        : done.filter((one) => one !== `${branchId} ${origin}`),
    );
  };
  const serve = async (request: IncomingMessage, response: ServerResponse) => {
    const { pathname, searchParams } = new URL(request.url!, 'http://ledger');
    const [gid, branchId, op] = ['gid', 'branch_id', 'op'].map(
      (name) => searchParams.get(name)!,
    ) as [string, string, string];
    const body = await buffer(request);
    calls.set(gid, [...(calls.get(gid) ?? []), { op, branchId, body, headers: request.headers }]);
    // `lost` takes effect, but nobody hears of it.
    const fails = state.isDown && (pathname === '/down' || pathname === '/lost');
    const acts = pathname === '/ok' || pathname === '/lost' || (pathname === '/down' && !fails);
    if (acts) apply(gid, branchId, op);
    response.writeHead(fails ? 500 : pathname === '/refuse' ? 409 : 200).end();
  };
  const server = createServer((request, response) => void serve(request, response));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    state,
    apply,
    url: (path: 'ok' | 'down' | 'lost' | 'refuse' | 'check') => `${base}/${path}`,
    effectsOf: (gid: string) => (effects.get(gid) ?? []).toSorted(),
    callsOf: (gid: string) => calls.get(gid) ?? [],
    close: () => {
      server.close();
      server.closeAllConnections();
    },
  };
}

export type Ledger = Awaited<ReturnType<typeof startLedger>>;
