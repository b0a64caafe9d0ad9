// assent audit: who did what, and whether the log of that was tampered with.

import type { OutputOf } from '../../contract/command.ts';
import { command } from '../definition.ts';
import type { Exit } from '../failure.ts';
import { integer, optional, orElse, parsed, text } from '../parameters.ts';
import { counted, timeText } from '../text.ts';
import type { Lines, View } from '../view.ts';

const list = command({
  name: 'audit list',
  summary: 'Lists who did what, the newest first.',
  details: 'With --json, a record also says from where, and how things were before and after.',
  example: '--action settings --limit 5',
  options: {
    actor: optional(text('name', 'Only what this actor did.')),
    action: optional(text('prefix', 'Only actions that begin so.')),
    subject: optional(text('name', 'Only what concerns this gid, target or the like.')),
    from: optional(integer('Begins at the record with this number.')),
    limit: orElse('30', integer('How many records to show at most.', 1, 1_000)),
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
    records.length === 0 && 'There are no such records.',
    view.table(records, {
      seq: ({ seq }) => String(seq),
      time: ({ timeMs }) => timeText(timeMs),
      actor: ({ actor }) =>
        actor.method === 'anonymous' ? `${actor.name} at ${actor.address}` : actor.name,
      action: ({ action, outcome }) =>
        outcome === 'done' ? action : `${action} (${view.state(outcome)})`,
      'subject and reason': ({ subject, reason }) =>
        [subject, reason && `"${reason}"`].filter(Boolean).join('  '),
    }),
    next !== null && ['', `For older records, add --from ${next}.`],
  ],
});

function showCopies({ copies }: OutputOf<'auditCopies'>, view: View): Lines {
  const isWhole = copies.every(({ state }) => state === 'whole');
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
    isWhole &&
      `The chain is whole${copies.length > 1 ? `, and the ${counted(copies.length, 'copy', 'copies')} agree` : ''}.`,
    isWhole &&
      head !== null && ['Note its head in another place, and give it to --head next time:', head],
  ];
}

function exitOf({ copies }: OutputOf<'auditCopies'>): Exit {
  if (copies.some(({ state }) => state === 'broken')) return 'unhealthy';
  return copies.some(({ state }) => state === 'unread') ? 'partly' : 'ok';
}

const save = command({
  name: 'audit export',
  summary: 'Saves the whole audit log in a new file, and checks its chain.',
  details: 'The first line says which records follow. Each further line is one record, as JSON.',
  example: 'audit.jsonl',
  args: { file: text('file', 'Where to save it.') },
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
  summary: 'Recomputes the chain of hashes in the copy of every endpoint, or in a file.',
  details:
    'It finds a changed byte, a missing record, a cut end, and copies that differ. Somebody who can write all copies can also make a new chain, which only --head finds.',
  args: { file: optional(text('file', 'A file of "assent audit export". Then no node is asked.')) },
  options: {
    head: optional(
      parsed(
        'seq:hash',
        'A head that was printed earlier. The log must still lead through it.',
        'a number, a colon and 64 hex digits',
        (word) => {
          const [, seq, hash] = /^([1-9]\d{0,14}):([0-9a-f]{64})$/.exec(word) ?? [];
          return hash === undefined ? undefined : [{ seq: Number(seq), hash, witness: '--head' }];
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
