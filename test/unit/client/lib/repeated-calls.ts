// A cluster in memory, and deliveries of the same call to a handler that pays.

import { type Branch, serveBranch } from '../../../../src/client/index.ts';
import { S, world } from '../typed-workflows/world.ts';

export const QUERY = 'gid=g&trans_type=saga&branch_id=01&op=action';
export const TCC = { try: `${S}/try`, confirm: `${S}/confirm`, cancel: `${S}/cancel` };

export async function started() {
  const at = await world();
  const { cluster } = at;
  const { client } = cluster;
  return {
    ...at,
    at,
    client,
    pay: (to: string, options = {}) =>
      client
        .saga(options)
        .add({ action: `${S}/${to}`, compensate: '' })
        .submit(),
    /** One delivery of the same call. Returns the body of the response. */
    deliver: async (handler: (branch: Branch) => Promise<unknown>, query = QUERY) =>
      (await cluster.run(serveBranch(query, handler))).body,
    paid: async () => {
      await cluster.skip('1m');
      const urls = cluster.calls.map(({ url }) => url).filter((url) => url.startsWith(S));
      return urls.map((url) => new URL(url).pathname.slice(1)).sort();
    },
  };
}

/** Throws at its first call. */
export function lossOnce(): () => void {
  let count = 0;
  return () => {
    count += 1;
    if (count === 1) throw new Error('lost');
  };
}

export function gate() {
  let open = (): void => undefined;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { open, opened };
}
