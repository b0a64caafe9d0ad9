// The health check of a rolling restart. Arguments: EXCEPT NODE… (see nodes.mjs for the format).
// Succeeds if every node but the one with the id EXCEPT is ready, and has applied what the leader had committed
// when it was asked. Prints the id of the leader then, and otherwise what is wrong.

import { setTimeout as delay } from 'node:timers/promises';
import { ask, leaderOf, look, nodeOf, votersOf } from './nodes.mjs';

/** Under load a follower is always a moment behind. */
const CATCH_UP_MS = 2000;

const except = Number(process.argv[2]);
const nodes = process.argv.slice(3).map(nodeOf);

async function problemOf(id, commitIndex) {
  const node = nodes.find((candidate) => candidate.id === id);
  if (node === undefined) return `node ${id} is a voter, and has no folder here`;
  const ready = await ask(node, '/readyz');
  if (ready === undefined) return `node ${id} is not ${node.pid ? 'responding' : 'running'}`;
  if (ready.status !== 200) {
    const failed = String(ready.body).match(/\w+ failed/g) ?? [ready.status];
    return `node ${id} is not ready (${failed.join(', ')})`;
  }
  for (const giveUpAt = performance.now() + CATCH_UP_MS; ; await delay(50)) {
    const { appliedIndex = 0, state } = await look(node);
    if (state === 'needs ASSENT_TOKEN') return `node ${id} needs an admin token in ASSENT_TOKEN`;
    if (appliedIndex >= commitIndex) return undefined;
    if (performance.now() > giveUpAt) {
      return `node ${id} has applied ${appliedIndex} of ${commitIndex} entries`;
    }
  }
}

const seen = await Promise.all(nodes.map(look));
const leader = leaderOf(seen);
const ids = new Set([...nodes.map(({ id }) => id), ...votersOf(seen)]);
ids.delete(except);
const found = await Promise.all([...ids].map((id) => problemOf(id, leader?.commitIndex ?? 0)));
const problems = found.filter((problem) => problem !== undefined);
if (leader === undefined && ids.size > 0) problems.push('no node leads');
console.log(problems.join('; ') || String(leader?.id ?? ''));
process.exitCode = problems.length === 0 ? 0 : 1;
