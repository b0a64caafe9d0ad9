// The process that carries out one case, at lower priority: in life the attacker has a machine of its own.
// Whatever it leaves open is closed by its end.

import { getPriority, setPriority } from 'node:os';
import { CASES } from './cases/index.ts';
import { Attack } from './lib/attack.ts';
import type { AttackOptions } from './lib/protocol.ts';

const NICENESS = 19;
const SECONDS_MAX = 15;

setPriority(Math.min(19, getPriority() + NICENESS));
const { name, nodes } = JSON.parse(process.argv[2] ?? '') as AttackOptions;
const chosen = CASES.find((one) => one.name === name);
if (chosen === undefined) throw new Error(`there is no case ${name}`);

const attack = new Attack(nodes);
const timeIsUp = new Promise<void>((resolve) => {
  setTimeout(resolve, (chosen.secondsMax ?? SECONDS_MAX) * 1000);
});
await Promise.race([chosen.attack(attack), timeIsUp]);
process.send?.(attack.report(), () => process.exit(0));
