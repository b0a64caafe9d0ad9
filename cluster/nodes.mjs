// Queries the nodes of a local cluster, which the scripts name as id,httpPort,grpcPort,pid,folder.
//
// Invariant: nothing is sent to a port unless the process of that pid listens there.

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { text } from 'node:stream/consumers';
// biome-ignore lint/correctness/useImportExtensions: listener.d.mts is only for the type checker
import { isPaused, listensOn } from './listener.mjs';

// The scripts ask many times a second, each time in a new process. An import of node:http loads all that fetch
// needs on newer versions of Node, and this takes longer than the question.
const { request } = createRequire(import.meta.url)('node:http');

const TIMEOUT_MS = 1500;

export function nodeOf(argument) {
  const [name, port, grpcPort, pid, folder] = argument.split(',');
  return { id: Number(name) || name, port: Number(port), grpcPort, pid: Number(pid), folder };
}

/** The status and body of the response; undefined if there is none. */
export async function ask(node, path, options = {}) {
  let answer = await send(node, path, options);
  // Only a node that wants a token gets it, because the one in this shell may be that of another cluster.
  for (const token of [clusterToken(), process.env.ASSENT_TOKEN?.trim()]) {
    if (token && answer?.status === 401) answer = await send(node, path, { ...options, token });
  }
  return answer;
}

/** The token of admin-token.sh, if this cluster has one and this user may read it. */
function clusterToken() {
  try {
    return readFileSync(`${process.env.ASSENT_CLUSTER_DATA}/admin-token`, 'utf8').trim();
  } catch {
    return undefined;
  }
}

async function send({ pid, port }, path, { method, body, token, timeoutMs = TIMEOUT_MS }) {
  if (!pid || isPaused(pid) || !listensOn(pid, port)) return undefined;
  const headers = body ? { 'content-type': 'application/json' } : {};
  if (token) headers.authorization = `Bearer ${token}`;
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const sent = request({ host: '127.0.0.1', port, path, method, headers, signal, agent: false });
    const [response] = await once(sent.on('error', () => undefined).end(body), 'response');
    const said = await text(response);
    return { status: response.statusCode, body: said.startsWith('{') ? JSON.parse(said) : said };
  } catch {
    return undefined;
  }
}

/** A node's state, including its own status report. */
export async function look(node) {
  const { id, port, grpcPort, pid, folder } = node;
  const addresses = { http: `127.0.0.1:${port}`, grpc: `127.0.0.1:${grpcPort}` };
  const base = { id, pid: pid || null, ...addresses, folder };
  if (!pid) return { ...base, state: 'down' };
  if (isPaused(pid)) return { ...base, state: 'paused' };
  const { status, body: said } = (await ask(node, '/v1/node')) ?? {};
  if (status === 401 || status === 403) return { ...base, state: 'needs ASSENT_TOKEN' };
  if (said === undefined) return { ...base, state: 'no answer' };
  return { ...base, state: said.phase === 'waiting' ? 'waiting' : 'up', ...said };
}

/** Two nodes may briefly claim leadership; the higher term wins. */
export function leaderOf(seen) {
  return seen.filter((node) => node.role === 'leader').sort((a, b) => b.term - a.term)[0];
}

/** A follower that is ready, or else the leader. */
export function backupSourceOf(seen, ready) {
  const leader = leaderOf(seen);
  const followers = seen.filter((node, at) => ready[at] && node !== leader);
  return leader && (followers[0] ?? leader);
}

/** As the leader knows them, or else the node with the longest log. If none responds, all that have an id count. */
export function votersOf(seen) {
  const [longest] = seen.filter(({ voters }) => voters).sort((a, b) => b.lastIndex - a.lastIndex);
  return (leaderOf(seen) ?? longest)?.voters ?? seen.map(({ id }) => id).filter(Number.isInteger);
}
