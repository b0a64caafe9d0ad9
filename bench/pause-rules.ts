// What pause rules add to the processor time of a saga that matches none. Two replicas in one process
// take turns, one with the rules and one without. The result is the median of the rounds' ratios.
//
//   npm run bench -- pause-rules --rules 1000

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { pauseTransactions } from '../src/engine/admin/index.ts';
import { CLUSTER_ACTOR } from '../src/engine/commands/index.ts';
import { conditions, conditionsLine } from './lib/conditions.ts';
import { openReplica, runSagas } from './lib/lone-replica.ts';

const { values } = parseArgs({
  options: {
    rules: { type: 'string', default: '1000' },
    rounds: { type: 'string', default: '301' },
  },
});
const WARM_UP_ROUNDS = 10;
const LOAD = {
  count: 1_000,
  clients: 64,
  extensions: { name: 'payout', labels: { seller: 'none', region: 'eu' } },
};

const directory = mkdtempSync(join(tmpdir(), 'assent-pause-rules-'));
const plain = await openReplica(join(directory, 'plain'));
const ruled = await openReplica(join(directory, 'ruled'));
try {
  console.log(conditionsLine(conditions()));
  for (let rule = 0; rule < Number(values.rules); rule += 1) {
    const selector = `${['gid:order-', 'name:flow-', 'label:seller='][rule % 3] ?? ''}${rule}`;
    const result = await ruled.admin.propose(
      pauseTransactions,
      { selector },
      { actor: CLUSTER_ACTOR },
    );
    if (result.kind !== 'done') throw new Error(JSON.stringify(result));
  }
  const ratios: number[] = [];
  for (let round = -WARM_UP_ROUNDS; round < Number(values.rounds); round += 1) {
    const [first, second] = round % 2 === 0 ? [plain, ruled] : [ruled, plain];
    const ratio = (await runSagas(first, LOAD)).micros / (await runSagas(second, LOAD)).micros;
    if (round >= 0) ratios.push(first === ruled ? ratio : 1 / ratio);
  }
  ratios.sort((a, b) => a - b);
  const at = (share: number): string =>
    (ratios[Math.round(share * (ratios.length - 1))] ?? 0).toFixed(3);
  console.log(
    `with ${values.rules} rules, a saga takes ${at(0.5)} times the processor time (quartiles ${at(0.25)} and ${at(0.75)})`,
  );
} finally {
  await Promise.all([plain.stop(), ruled.stop()]);
  rmSync(directory, { recursive: true, force: true });
}
