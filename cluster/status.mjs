// Queries node status. Arguments: MODE NODE… (see nodes.mjs for NODE).
//   table, json     every node: role, term, indexes, lag, pid, addresses, folder
//   leader          prints the leader's id, or fails
//   backup          prints the id of the node to take a backup from, or fails
//   voters          prints the ids of the voters
//   phase           prints the node's startup phase, after waiting briefly for startup to finish
//   next            prints the id of the node to restart next: one that is not ready, else a follower
//   livez, readyz   fails unless every named node passes that probe

import { setTimeout as delay } from 'node:timers/promises';
// biome-ignore lint/correctness/useImportExtensions: listener.d.mts is only for the type checker
import { hasEnded } from './listener.mjs';
import { ask, backupSourceOf, leaderOf, look, nodeOf, votersOf } from './nodes.mjs';

const PHASE_WAIT_MS = 5000;

const mode = process.argv[2];
const nodes = process.argv.slice(3).map(nodeOf);

const probe = (path) =>
  Promise.all(nodes.map(async (node) => (await ask(node, path))?.status === 200));

/** Polls in-process, because a process per poll would take CPU from the starting node. */
async function phaseOf(node) {
  for (const giveUpAt = performance.now() + PHASE_WAIT_MS; ; await delay(100)) {
    const { phase = '' } = await look(node);
    const isOver = phase === 'running' || phase === 'waiting' || hasEnded(node.pid);
    if (isOver || performance.now() > giveUpAt) return phase;
  }
}

function printTable(seen) {
  const columns = ['id', 'state', 'role', 'term', 'lastIndex', 'commitIndex', 'appliedIndex'];
  columns.push('lag', 'pid', 'http', 'grpc', 'folder');
  const rows = [columns, ...seen.map((node) => columns.map((name) => String(node[name] ?? '-')))];
  const widths = columns.map((_, i) => Math.max(...rows.map((row) => row[i].length)));
  for (const row of rows) {
    console.log(
      row
        .map((cell, i) => cell.padEnd(widths[i]))
        .join('  ')
        .trimEnd(),
    );
  }
  for (const node of seen) {
    if (node.recovering)
      console.log(`node ${node.id} is recovering: ${JSON.stringify(node.recovering)}`);
  }
  const held = (leader ? [leader] : seen).find(({ quarantined }) => quarantined);
  if (held) {
    console.log(`
The cluster is in quarantine: it calls no service, and rejects new transactions.
See http://${held.http}/v1/quarantine and docs/operations/restore.md.`);
  }
}

/** Undefined if a quorum is up. */
function majorityProblem(seen, voters) {
  const working = seen.filter(({ id, state }) => state === 'up' && voters.includes(id)).length;
  const size = voters.length;
  const needed = Math.floor(size / 2) + 1;
  if (working >= needed) return undefined;
  if (seen.some(({ state }) => state === 'needs ASSENT_TOKEN'))
    return 'Set ASSENT_TOKEN to an admin token to see the status of the nodes.';
  const remedy = seen.some(({ state }) => state === 'paused')
    ? 'cluster/resume.sh leader resumes the paused ones, and cluster/up.sh starts those that are down'
    : 'cluster/up.sh starts those that are down';
  return `There is no quorum: ${working} of ${size} voters are up, and ${needed} are needed. The cluster is unavailable.
${remedy}.
If their data is lost, see docs/operations/lost-quorum.md and restore.md.`;
}

if (mode === 'livez' || mode === 'readyz') {
  process.exit(nodes.length > 0 && (await probe(`/${mode}`)).every(Boolean) ? 0 : 1);
}
if (mode === 'phase') {
  console.log(await phaseOf(nodes[0]));
  process.exit(0);
}
const seen = await Promise.all(nodes.map(look));
const leader = leaderOf(seen);
const voters = votersOf(seen);
const commitIndex = Math.max(0, ...seen.map((node) => node.commitIndex ?? 0));
for (const node of seen) {
  if (node.appliedIndex !== undefined) node.lag = commitIndex - node.appliedIndex;
  if (node.role === 'follower' && !voters.includes(node.id)) node.role = 'learner';
}
if (mode === 'leader') {
  if (leader === undefined) process.exit(1);
  console.log(String(leader.id));
} else if (mode === 'backup') {
  const source = backupSourceOf(seen, await probe('/readyz'));
  if (source === undefined) process.exit(1);
  console.log(String(source.id));
} else if (mode === 'voters') {
  console.log(voters.join('\n'));
} else if (mode === 'next') {
  const unready = seen[(await probe('/readyz')).indexOf(false)];
  console.log(String((unready ?? seen.find((node) => node !== leader) ?? leader).id));
} else if (mode === 'json') {
  console.log(JSON.stringify({ nodes: seen }, null, 2));
} else {
  printTable(seen);
  for (const id of voters) {
    if (seen.some((node) => node.id === id && node.state !== 'waiting')) continue;
    console.log(
      `node ${id} is a voter, but has no data here; replace it with cluster/replace.sh ${id}`,
    );
  }
  const problem = majorityProblem(seen, voters);
  if (problem !== undefined) console.log(`\n${problem}`);
}
