// Reads complete copies of the audit log from nodes and files, and exports them.
//
// A file is JSON Lines. The first line declares the range of records, so truncation is detected.

import type { OutputOf } from '../contract/command.ts';
import { writeFileAtomically } from './atomic-file.ts';
import { type Anchor, type Bounds, Chain } from './audit-chain.ts';
import { type Cluster, problemAt } from './cluster.ts';
import { Failure } from './failure.ts';
import { readLines } from './input-files.ts';
import type { Progress } from './progress.ts';
import { jsonLine, numberText, parsedOrUndefined } from './text.ts';

type Copy = OutputOf<'auditCopies'>['copies'][number];

const PAGE = { order: 'oldest', limit: 1_000 } as const;
const UNKNOWN = { first: null, last: null, head: null };

/** In the JSON output, `whole` means that the hash chain is intact, and `unread` unavailable. */
function copyOf(source: string, chain: Chain): Copy {
  const verdict = chain.verdict();
  return { source, state: verdict.problem === null ? 'whole' : 'broken', ...verdict };
}

function headerLine({ first, last }: Bounds): string {
  return jsonLine({ format: 'assent-audit-1', first, last });
}

/** The current records, page by page. */
async function readLog(cluster: Cluster, progress: Progress) {
  let page = await cluster.call('GET /v1/audit', PAGE);
  const { first, last } = page;
  async function* pages() {
    for (let from = first; ; ) {
      yield page.records.filter(({ seq }) => seq <= last);
      if (page.next === null || page.next > last || page.next <= from) return;
      from = page.next;
      progress.update(
        `record ${numberText(from)} of ${numberText(last)}`,
        (from - first) / (last - first),
      );
      page = await cluster.call('GET /v1/audit', { ...PAGE, from });
      if (page.first > from)
        throw new Failure(
          'failed',
          'BROKEN_OFF',
          'old records were dropped faster than they were read',
          'Try again.',
        );
    }
  }
  return { bounds: { first, last }, pages: pages() };
}

/** Writes the audit log to a file, even if its hash chain is broken, because that is evidence. */
export async function exportLog(cluster: Cluster, path: string, progress: Progress): Promise<Copy> {
  const { bounds, pages } = await readLog(cluster, progress);
  const chain = new Chain(bounds, []);
  async function* lines() {
    yield `${headerLine(bounds)}\n`;
    for await (const records of pages) {
      for (const record of records) chain.add(record);
      yield records.map((record) => `${jsonLine(record)}\n`).join('');
    }
  }
  await writeFileAtomically(path, lines());
  return copyOf(path, chain);
}

/**
 * Verifies each node's copy. The log may grow meanwhile, so the heads (each copy's newest record)
 * can differ. But reads are linearizable, so each copy must contain the heads that all nodes
 * reported earlier.
 */
export async function checkNodes(
  cluster: Cluster,
  knownHeads: readonly Anchor[],
  progress: Progress,
): Promise<Copy[]> {
  const heads = await cluster.each(async (node, knownFrom) => {
    const { records } = await node.call('GET /v1/audit', { limit: 1 });
    return records.map(({ seq, hash }) => ({ seq, hash, knownFrom }));
  });
  const anchors = [...knownHeads, ...heads.flatMap(({ response }) => response ?? [])];
  const copies = await cluster.each(async (node, endpoint) => {
    const failure = heads.find((head) => head.endpoint === endpoint)?.failure;
    if (failure !== undefined) throw failure;
    const { bounds, pages } = await readLog(node, progress);
    const chain = new Chain(bounds, anchors);
    for await (const records of pages) for (const record of records) chain.add(record);
    return copyOf(endpoint, chain);
  });
  return copies.map(({ endpoint: source, response, failure }) =>
    failure === undefined
      ? response
      : { source, state: 'unread', ...UNKNOWN, problem: problemAt(source, failure) },
  );
}

export async function checkFile(
  path: string,
  knownHeads: readonly Anchor[],
  signal: AbortSignal,
): Promise<Copy> {
  let chain: Chain | undefined;
  for await (const line of readLines(path)) {
    signal.throwIfAborted();
    // An editor may have added blank lines.
    if (line.trim() === '') continue;
    const value = parsedOrUndefined(line);
    if (chain !== undefined) {
      // A line must be exactly as exported, because a duplicate JSON key could show a reader
      // something other than what the hash covers.
      chain.add(value !== undefined && jsonLine(value) === line ? value : undefined);
      continue;
    }
    const bounds = (value ?? {}) as Bounds;
    if (line !== headerLine(bounds) || ![bounds.first, bounds.last].every(Number.isSafeInteger))
      break;
    chain = new Chain(bounds, knownHeads);
  }
  if (chain !== undefined) return copyOf(path, chain);
  return {
    source: path,
    state: 'broken',
    ...UNKNOWN,
    problem: 'its first line is not the header of an audit log export',
  };
}
