// assent txn acknowledge: takes transactions off the list of problems.

import { command } from '../definition.ts';
import { many, optional, REASON } from '../parameters.ts';
import { GID } from './filter.ts';

const ONE = 'POST /v1/transactions/{gid}/acknowledge';
const MANY = 'POST /v1/problems/acknowledge';
const BATCH_SIZE = 100;

export const ACKNOWLEDGE_COMMAND = command({
  name: 'txn acknowledge',
  summary: 'Take interrupted workflows and contradicted payments off the list of problems.',
  details:
    'The transactions themselves do not change. Complete their skipped steps, or correct your books, first.',
  example: 'payout-7 payout-8 --reason "booked by hand"',
  args: { gid: many(GID) },
  options: { reason: optional(REASON) },
  prints: [ONE, MANY],
  async run({ gid: gids, reason }, { cluster }) {
    const [gid] = gids;
    if (gid !== undefined && gids.length === 1) return await cluster.call(ONE, { gid, reason });
    const all = { acknowledged: [] as string[], notListed: [] as string[] };
    for (let at = 0; at === 0 || at < gids.length; at += BATCH_SIZE) {
      const batch = await cluster.call(MANY, { gids: gids.slice(at, at + BATCH_SIZE), reason });
      all.acknowledged.push(...batch.acknowledged);
      all.notListed.push(...batch.notListed);
    }
    return all;
  },
  show: (result) =>
    'gid' in result
      ? [`Acknowledged ${result.gid}.`]
      : [
          `Acknowledged ${result.acknowledged.length} of the transactions.`,
          ...result.notListed.map((gid) => `${gid} was not on the list.`),
        ],
});
