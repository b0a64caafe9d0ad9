// A shop saves orders, and sends a message or starts a transaction on each commit. Its clients retry
// under the same id. Each fault also hits the orders that are in flight beside it.

import { expect } from 'vitest';
import type { CommandResponse } from '../language.ts';
import type { App } from '../lib/app.ts';
import { proxyDatabase, withDeadlock } from '../lib/database-faults.ts';
import { RESET } from '../lib/http.ts';
import { json } from '../lib/participants.ts';
import { type Cases, type Stage, variable, workflow } from '../lib/stage.ts';
import { echo } from './on-commit.ts';

/** An attempt with such a fault never commits. */
const FATAL = ['deadlock', 'deadlock at the commit', 'lost prepare response'] as const;
const HARMLESS = ['lost commit response', 'lost submit', 'lost submit response'] as const;
const KILLS = [
  'service killed before the commit',
  'node killed after the prepare',
  'service killed after the commit',
  'node killed after the submit',
] as const;
const KINDS = ['saga', 'workflow', 'message'] as const;
const ORDERS = 36;
const AT_ONCE = 6;
/** Only a kill fails an attempt that has no fault. */
const RETRIES_MAX = KILLS.length + 2;

type Fault = (typeof FATAL | typeof HARMLESS | typeof KILLS)[number];

interface Order {
  readonly id: string;
  readonly kind: (typeof KINDS)[number];
  /** One for each of its first attempts. */
  readonly faults: readonly Fault[];
  /** Its client gives up after the faults. */
  readonly isAbandoned: boolean;
  /** Of the attempt in flight. */
  fault?: Fault | undefined;
}

function orderAt(prefix: string, at: number): Order {
  const [round, isAbandoned] = [Math.floor(at / KINDS.length), at % 4 === 3];
  const faults: Fault[] = [FATAL[round % 3]!];
  if (isAbandoned) faults.push(FATAL[(round + 1) % 3]!);
  else faults.push(at % 8 === 5 ? KILLS[(at - 5) / 8]! : HARMLESS[Math.floor(at / 4) % 3]!);
  const id = `${prefix}-${String(at).padStart(2, '0')}`;
  return { id, kind: KINDS[at % KINDS.length]!, faults, isAbandoned };
}

function save(s: Stage, [shop, worker]: readonly [App, App], order: Order, attempt: number) {
  const { id, kind } = order;
  const local = { checkBack: shop.url('check-back'), argument: { id, attempt } };
  const { action, compensate } = s.sagaStep('ship');
  if (kind === 'message') return shop.try('sendOnCommit', { ...local, id, action });
  if (kind === 'saga')
    return shop.try('sagaOnCommit', { ...local, gid: id, steps: [{ action, compensate }] });
  return shop.try('workflowOnCommit', { ...local, gid: id, workflow: 'main', ...worker.address });
}

export const CHAOS: Cases = {
  async 'every committed order runs once, no other order runs, and no id is used up'(s) {
    const [database, service] = await Promise.all([s.world.database(), s.process(), s.hurries()]);
    const proxy = await proxyDatabase(database.url);
    s.defer(() => proxy.close());
    const orders = Array.from({ length: ORDERS }, (_, at) => orderAt(s.gid, at));
    const attempts = new Set<string>();
    let restarts = Promise.resolve();

    async function kill(order: Order): Promise<void> {
      const isNode = order.fault?.startsWith('node') === true;
      order.fault = undefined;
      restarts = restarts.then(async () => {
        if (isNode) await s.node.restart();
        else {
          await shop.service.kill();
          shop.service = await s.process();
          await shop.deploy();
        }
      });
      await restarts;
    }

    const endpoint = await s.proxy(async ({ target, text }, forward) => {
      const change = /\/(prepare|submit)(?:Start)?$/.exec(target)?.[1];
      if (change === undefined) return await forward();
      const { gid } = JSON.parse(text) as { gid: string };
      const order = orders.find(({ id }) => gid.startsWith(id))!;
      const { fault = '' } = order;
      attempts.add(gid);
      if (change === 'submit' && fault === 'service killed after the commit') await kill(order);
      if (change === 'submit' && /^lost submit$|after the commit/.test(fault))
        return json({ message: 'broken' }, 500);
      const response = await forward();
      if (fault === `lost ${change} response`) {
        if (change === 'prepare') return json({ message: 'broken' }, 500);
        order.fault = undefined;
        return RESET;
      }
      const killed = change === 'prepare' ? /before the commit|after the prepare/ : /the submit/;
      if (killed.test(fault)) await kill(order);
      return response;
    });
    const workflows = [workflow([s.call('ship', { payload: variable('input') })])];
    const worker = await s.app(workflows);
    const shop = await s.app(workflows, { database: proxy.url, endpoints: [endpoint] }, service);
    s.services.on('handler', echo);

    /** Undefined if the service was killed. */
    async function tryOnce(order: Order, attempt: number): Promise<CommandResponse | undefined> {
      await restarts;
      const fault = order.faults[attempt];
      order.fault = fault;
      const work = () => save(s, [shop, worker], order, attempt).catch(() => undefined);
      if (fault === 'lost commit response') return await proxy.losingCommit(order.id, work);
      if (fault?.startsWith('deadlock') !== true) return await work();
      return await withDeadlock(
        database.url,
        order.id,
        fault === 'deadlock' ? 'insert' : 'commit',
        work,
      );
    }

    async function place(order: Order): Promise<void> {
      const { id, faults, isAbandoned } = order;
      for (const at of faults.keys()) await tryOnce(order, at);
      // A crash leaves its message to the check-back only if no retry follows.
      if (
        isAbandoned ||
        (faults.includes('lost submit') && (await database.effects(id)).length > 0)
      )
        return;
      let last: CommandResponse | undefined;
      for (let retry = 0; retry < RETRIES_MAX; retry += 1) {
        last = await tryOnce(order, faults.length + retry);
        if (last !== undefined && last.problem === undefined) return;
      }
      expect.fail(`${id} is used up after ${faults.join(', ')}: ${last?.problem?.message}`);
    }

    const queue = orders.values();
    const work = async (): Promise<void> => {
      for (const order of queue) await place(order);
    };
    await Promise.all(Array.from({ length: AT_ONCE }, work));
    await restarts;
    // The attempts first, because their ends start the others.
    for (const gids of [[...attempts], orders.map(({ id }) => id)])
      await s.until(async () => {
        const records = await Promise.all(gids.map((gid) => s.node.query(gid)));
        const open = gids.filter(
          (_, at) => !/^(?:succeed|failed)$/.test(records[at]?.status ?? 'failed'),
        );
        // Skips the backoffs that the kills have caused.
        await Promise.all(open.map((gid) => s.node.repair(gid, 'retry')));
        return open.length === 0 || undefined;
      });

    const saved = s.services.reports('handler').map(({ argument }) => argument as Saved);
    for (const { id, faults, isAbandoned } of orders) {
      const calls = s.services.to('ship').filter(({ query }) => query['gid']?.startsWith(id));
      // The cluster may repeat a call, which the receiver's barrier knows by these ids.
      const runs = new Map(calls.map(({ query, text }) => [query['gid'], JSON.parse(text)]));
      const attempt = Math.max(...saved.filter((one) => one.id === id).map((one) => one.attempt));
      expect(
        [await database.effects(id), [...runs.values()]],
        `after ${faults.join(', ')}`,
      ).toEqual(isAbandoned ? [[], []] : [['msg'], [{ id, attempt }]]);
    }
  },
};

interface Saved {
  readonly id: string;
  readonly attempt: number;
}
