// assent backup and assent quarantine: before and after a disaster.

import type { AnswerOf } from '../../contract/index.ts';
import type { Cluster } from '../cluster.ts';
import { command } from '../definition.ts';
import { CHANGE_OPTIONS, optional, REASON, text } from '../parameters.ts';
import { counted, numberText } from '../text.ts';
import { GID } from './filter.ts';

type Quarantine = AnswerOf<'GET /v1/quarantine'>;

/** A node writes its state to disk before it sends the first byte. */
const BACKUP_SILENCE_MS = 45_000;
/** A node marks every uncertain transaction before it answers. */
const HOLDING_MS = 600_000;
const NOT_QUARANTINED = 'The cluster is not in quarantine.';

const save = command({
  name: 'backup save',
  summary: 'Saves a backup in a new file that only you can read.',
  details:
    'The first endpoint that can sends it, so name a follower first. The file appears only when all its hashes are right and it is on disk.',
  example: 'monday.backup',
  args: { file: text('file', 'Where to save it.') },
  options: { reason: optional(REASON) },
  prints: ['backup'],
  run: ({ file, reason }, session) =>
    session.withProgress(async (progress) => {
      const { checkedBackup } = await import('../backup-frames.ts');
      const { writeWholeFile } = await import('../whole-file.ts');
      const saved = { file, endpoint: '', index: 0, bytes: 0 };
      async function* content() {
        const { endpoint, headers, pieces } = await session.cluster.open(
          '/v1/backup',
          { reason },
          BACKUP_SILENCE_MS,
        );
        saved.endpoint = endpoint;
        saved.index = Number(headers['assent-backup-index']);
        for await (const piece of checkedBackup(pieces)) {
          saved.bytes += piece.length;
          progress.update(`${(saved.bytes / 2 ** 20).toFixed(1)} MiB from ${endpoint}`);
          yield piece;
        }
      }
      await writeWholeFile(file, content());
      return saved;
    }),
  show: ({ file, endpoint, index, bytes }) => [
    `Saved ${file} (${counted(bytes, 'byte')}).`,
    `It is from ${endpoint}, has everything up to index ${numberText(index)}, and is whole.`,
  ],
});

async function quarantineOf(cluster: Cluster): Promise<Quarantine> {
  let page = await cluster.call('GET /v1/quarantine', {});
  const unfinished = [...page.unfinished];
  while (page.nextPosition !== '') {
    page = await cluster.call('GET /v1/quarantine', { position: page.nextPosition });
    unfinished.push(...page.unfinished);
  }
  return { ...page, unfinished };
}

function forecastText({ unfinished }: Quarantine): string {
  const count = (fate: string) =>
    numberText(unfinished.filter(({ onRelease }) => onRelease === fate).length);
  const heldCount = unfinished.filter(({ uncertain }) => uncertain).length;
  const held =
    heldCount === 0
      ? ''
      : ` ${numberText(heldCount)} of them are uncertain, and each needs a release of its own.`;
  return `Of ${counted(unfinished.length, 'unfinished transaction')}, a release lets ${count('goOn')} go on, ${count('wait')} wait and ${count('rollBack')} roll back.${held}`;
}

function markOf({ uncertain, uncommitted }: Quarantine['unfinished'][number]): string {
  if (uncertain !== true) return 'released';
  return uncommitted === true ? 'uncommitted' : 'uncertain';
}

const status = command({
  name: 'quarantine status',
  summary: 'Says whether the cluster is in quarantine, and what a release would do.',
  prints: ['GET /v1/quarantine'],
  run: (_input, { cluster }) => quarantineOf(cluster),
  show(quarantine, view) {
    const { quarantined, origin, unfinished } = quarantine;
    if (!quarantined && unfinished.length === 0) return NOT_QUARANTINED;
    return [
      `${quarantined ? 'The cluster is in quarantine.' : NOT_QUARANTINED}${origin ? ` Its data are those of ${origin.time}.` : ''}`,
      forecastText(quarantine),
      view.section(
        view.table(unfinished, {
          gid: ({ gid }) => gid,
          type: ({ type }) => type,
          status: (one) => view.state(one.status),
          mark: markOf,
          'on release': ({ onRelease }) => onRelease,
          detail: ({ detail }) => detail,
        }),
      ),
      view.next({
        'Let one go on': unfinished.some(({ uncertain }) => uncertain) && 'txn release GID',
        'Take new transactions': quarantined && 'quarantine release',
      }),
    ];
  },
});

function settling(verb: 'submit' | 'abort', summary: string, consequence: string) {
  const endpoint = `POST /v1/quarantine/${verb}` as const;
  return command({
    name: `quarantine ${verb}`,
    summary,
    example: 'order-7',
    args: { gid: GID },
    options: CHANGE_OPTIONS,
    prints: [endpoint],
    asks: true,
    plan: ({ gid }) =>
      `${gid} will be ${consequence} after the release. This cannot be taken back.`,
    run: ({ gid, reason }, { cluster }) =>
      cluster.call(endpoint, { gid, reason }, { effect: 'repeatable' }),
    show: (settled) => `${settled.gid} is ${settled.status}.`,
  });
}

const release = command({
  name: 'quarantine release',
  summary: 'Ends the quarantine, so that the cluster calls services again.',
  details: 'Uncertain transactions stay held until "assent txn release".',
  options: CHANGE_OPTIONS,
  prints: ['POST /v1/quarantine/release'],
  asks: true,
  async plan(_input, { cluster }) {
    const quarantine = await quarantineOf(cluster);
    return quarantine.quarantined
      ? `${forecastText(quarantine)} This cannot be taken back.`
      : NOT_QUARANTINED;
  },
  run: ({ reason }, { cluster }) =>
    cluster.call(
      'POST /v1/quarantine/release',
      { reason },
      { effect: 'repeatable', workMs: HOLDING_MS },
    ),
  show: () =>
    'The cluster is released. "assent quarantine status" lists the transactions that are still held.',
});

export const RESCUE_COMMANDS = [
  save,
  status,
  settling(
    'submit',
    'Submits a prepared transaction from restored data, and releases it.',
    'carried out',
  ),
  settling(
    'abort',
    'Aborts a prepared TCC or XA from restored data, and releases it.',
    'rolled back',
  ),
  release,
];
