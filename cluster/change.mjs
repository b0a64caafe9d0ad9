// Requests a cluster change, and shows its progress (see nodes.mjs for NODE). Arguments:
//   check ID '' NODE…        fails unless members can be changed, and ID, if it is not empty, is one of them
//   METHOD PATH BODY NODE…   sends this request, and retries it after transient errors
// Exits with 2 if the change was rejected, and with 1 if its outcome is unknown.

import { setTimeout as delay } from 'node:timers/promises';
import { ask, look, nodeOf } from './nodes.mjs';

const EXIT = { unknown: 1, refused: 2 };
const REPEAT_FOR_MS = 30_000;
/** The cluster times a change out long before this. */
const CHANGE_MS_MAX = 3_600_000;
const LIST_MS_MAX = 10_000;
const PROGRESS_EVERY_MS = 1000;

const [, , method, target, body, ...names] = process.argv;
// Longest logs first: a node that is catching up reports a stale membership.
const nodes = await Promise.all(
  names
    .map(nodeOf)
    .map(async (node) => ({ ...node, lastIndex: (await look(node)).lastIndex ?? 0 })),
);
nodes.sort((a, b) => b.lastIndex - a.lastIndex);

function fail(code, message) {
  console.error(message);
  process.exit(code);
}

/** The first response that is not a transient error, or else the last one. */
async function askAny(path, options) {
  let last;
  for (const node of nodes) {
    last = (await ask(node, path, options)) ?? last;
    if (last !== undefined && last.status !== 503) break;
  }
  return last;
}

async function insist(path, options) {
  if (!nodes.some(({ pid }) => pid))
    fail(EXIT.unknown, 'no node is running; run cluster/up.sh first');
  let told;
  for (const giveUpAt = performance.now() + REPEAT_FOR_MS; ; await delay(250)) {
    const answer = await askAny(path, options);
    if (answer !== undefined && answer.status !== 503) return answer;
    const why = answer?.body.message ?? 'no node answers';
    if (performance.now() > giveUpAt) fail(EXIT.unknown, `${why}; see cluster/status.sh`);
    if (why !== told) console.log(`  trying again: ${why}`);
    told = why;
  }
}

async function check(id) {
  const { status, body: list } = await insist('/v1/members', { timeoutMs: LIST_MS_MAX });
  if (status !== 200) fail(EXIT.unknown, list.message);
  const ids = list.members.map((member) => String(member.id));
  if (id !== '' && !ids.includes(id)) {
    fail(EXIT.refused, `node ${id} is not a member; the members are ${ids.join(', ')}`);
  }
}

/** A node of the previous release takes its own cluster version for the goal, and reports success. */
async function checkUpgraded() {
  const { status, body: list } = await insist('/v1/members', { timeoutMs: LIST_MS_MAX });
  if (status !== 200) fail(EXIT.unknown, list.message);
  const { members, clusterVersion } = list;
  const ids = members.filter((one) => one.clusterVersionMax <= clusterVersion).map(({ id }) => id);
  if (ids.length > 0 && members.some((one) => one.clusterVersionMax > clusterVersion))
    fail(EXIT.refused, `refused: these nodes are not upgraded yet: ${ids.join(', ')}`);
}

async function showProgress() {
  for (;;) {
    await delay(PROGRESS_EVERY_MS);
    const { members = [] } = (await askAny('/v1/members'))?.body ?? {};
    const newest = Math.max(0, ...members.map(({ appliedIndex }) => appliedIndex ?? 0));
    const news = members
      .filter(({ role, state }) => role === 'learner' || state !== 'well')
      .map(({ id, role, state, appliedIndex }) => {
        // A node that was just admitted does not respond until it has prepared its data.
        if (role === 'learner' && state === 'unreachable')
          return `waiting for learner ${id} to respond`;
        const place = appliedIndex ? `, at entry ${appliedIndex} of ${newest}` : '';
        return `${role} ${id} is ${state}${place}`;
      });
    const seconds = Math.round(performance.now() / 1000);
    console.log(`  ${seconds} s: ${news.join('; ') || 'waiting for the cluster'}`);
  }
}

async function change() {
  const isFinalize = target.endsWith('/finalize');
  if (isFinalize) await checkUpgraded();
  void showProgress();
  const { status, body: said } = await insist(target, { method, body, timeoutMs: CHANGE_MS_MAX });
  const { tolerance, voters, learners, clusterVersion } = said;
  if (tolerance) {
    const [before, after] = [tolerance.before, tolerance.after].map((count) =>
      count < 0 ? 'none (no majority)' : count,
    );
    console.log(`failure tolerance: ${before} before, ${after} after`);
  }
  if (status >= 500) fail(EXIT.unknown, `not finished: ${said.message}`);
  if (status !== 200) {
    // The scripts have an option in place of this field.
    const why = (said.message ?? 'a node is too old to know this request').replace(
      /acceptNoTolerance(=true)?/,
      '--accept-no-tolerance',
    );
    fail(EXIT.refused, `refused: ${why}`);
  }
  if (voters)
    console.log(`voters: ${voters.join(', ')}; learners: ${learners.join(', ') || 'none'}`);
  if (isFinalize) console.log(`the cluster version is ${clusterVersion}`);
}

await (method === 'check' ? check(target) : change());
process.exit(0);
