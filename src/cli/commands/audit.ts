// assent audit: lists, exports and verifies the audit log. Its records form a hash chain, whose
// head is the sequence number and hash of the last one. A copy is one node's log, or an export.

import type { OutputOf } from '../../contract/command.ts';
import { command } from '../definition.ts';
import type { Exit } from '../failure.ts';
import { integer, optional, orElse, parsed, text } from '../parameters.ts';
import { pluralize, timeText } from '../text.ts';
import type { Lines, View } from '../view.ts';

/** The subject of a job's record is only its id, so this adds what the job does. */
function actionText({ action, after }: { action: string; after?: unknown }): string {
  const job = action === 'job.start' ? (after as { action?: string; total?: number } | null) : null;
  return job?.action === undefined ? action : `${action}: ${job.action} ${job.total ?? ''}`;
}

const list = command({
  name: 'audit list',
  summary: 'List audit records, newest first.',
  details: 'With --json, records also have the client address and the values before and after.',
  example: '--action settings --limit 5',
  options: {
    actor: optional(text('name', 'Filter by actor.')),
    action: optional(text('prefix', 'Filter by action prefix.')),
    subject: optional(text('name', 'Filter by subject, such as a gid or a target.')),
    from: optional(integer('Start at this sequence number.')),
    limit: orElse('30', integer('Maximum number of records.', 1, 1_000)),
  },
  prints: ['GET /v1/audit'],
  async run(input, { cluster }) {
    let page = await cluster.call('GET /v1/audit', input);
    const records = [...page.records];
    while (page.next !== null && records.length < input.limit) {
      page = await cluster.call('GET /v1/audit', {
        ...input,
        from: page.next,
        limit: input.limit - records.length,
      });
      records.push(...page.records);
    }
    return { ...page, records };
  },
  show: ({ records, next }, view) => [
    records.length === 0 && 'No matching records.',
    view.table(records, {
      seq: ({ seq }) => String(seq),
      time: ({ timeMs }) => timeText(timeMs),
      actor: ({ actor }) =>
        actor.method === 'anonymous' ? `${actor.name} at ${actor.address}` : actor.name,
      action: (record) =>
        record.outcome === 'done'
          ? actionText(record)
          : `${record.action} (${view.state(record.outcome)})`,
      'subject and reason': ({ subject, reason }) =>
        [subject, reason && `"${reason}"`].filter(Boolean).join('  '),
    }),
    next !== null && ['', `For older records, add --from ${next}.`],
  ],
});

/** A copy's state is `whole` (its hash chain is intact), `broken`, or `unread` (unavailable). */
function showCopies({ copies }: OutputOf<'auditCopies'>, view: View): Lines {
  const isIntact = copies.every(({ state }) => state === 'whole');
  const [{ head } = { head: null }] = copies.toSorted((a, b) => (a.last ?? 0) - (b.last ?? 0));
  return [
    view.table(copies, {
      copy: ({ source }) => source,
      records: ({ first, last }) => (last ? `${String(first)} to ${last}` : null),
      state: ({ state }) => view.state(state),
    }),
    '',
    copies.map(
      ({ source, problem, state }) =>
        problem !== null &&
        (state === 'unread' ? `Not checked: ${problem}.` : `${source}: ${problem}.`),
    ),
    isIntact &&
      `The hash chain is intact${copies.length > 1 ? `, and the ${pluralize(copies.length, 'copy', 'copies')} agree` : ''}.`,
    isIntact &&
      head !== null && ['Store this head elsewhere, and pass it to --head next time:', head],
  ];
}

function exitOf({ copies }: OutputOf<'auditCopies'>): Exit {
  if (copies.some(({ state }) => state === 'broken')) return 'unhealthy';
  return copies.some(({ state }) => state === 'unread') ? 'partly' : 'ok';
}

const save = command({
  name: 'audit export',
  summary: 'Export the audit log to a new file, and verify its hash chain.',
  details: 'The file is JSON Lines: a header with the range of records, then one record per line.',
  example: 'audit.jsonl',
  args: { file: text('file', 'Output file.') },
  prints: ['auditCopies'],
  async run({ file }, session) {
    const { exportLog } = await import('../audit-copies.ts');
    return {
      copies: [
        await session.withProgress((progress) => exportLog(session.cluster, file, progress)),
      ],
    };
  },
  show: showCopies,
  exit: exitOf,
});

const verify = command({
  name: 'audit verify',
  summary: 'Verify the hash chain on every endpoint, or in an exported file.',
  details:
    'Detects modified and missing records, truncation, and copies that differ. Only --head detects a chain that was rewritten on all nodes.',
  args: { file: optional(text('file', 'A file from "assent audit export", to verify offline.')) },
  options: {
    head: optional(
      parsed(
        'seq:hash',
        'A head from an earlier run, which the log must still contain.',
        'a number, a colon and 64 hex digits',
        (arg) => {
          const [, seq, hash] = /^([1-9]\d{0,14}):([0-9a-f]{64})$/.exec(arg) ?? [];
          return hash === undefined ? undefined : [{ seq: Number(seq), hash, knownFrom: '--head' }];
        },
      ),
    ),
  },
  prints: ['auditCopies'],
  async run({ file, head = [] }, session) {
    const { checkFile, checkNodes } = await import('../audit-copies.ts');
    if (file !== undefined)
      return { copies: [await checkFile(file, head, session.terminal.signal)] };
    return {
      copies: await session.withProgress((progress) => checkNodes(session.cluster, head, progress)),
    };
  },
  show: showCopies,
  exit: exitOf,
});

export const AUDIT_COMMANDS = [list, save, verify];
