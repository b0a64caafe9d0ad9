// Disaster recovery: `assent backup` and `assent quarantine`. A restored cluster starts in
// quarantine: it calls no service until an operator releases it. A transaction is "uncertain" if
// the old cluster may have taken it further than the restored data shows.

import type { ResponseOf } from '../../contract/index.ts';
import type { Cluster } from '../cluster.ts';
import { command } from '../definition.ts';
import { CHANGE_OPTIONS, flag, list, optional, REASON, text } from '../parameters.ts';
import { numberText, pluralize } from '../text.ts';
import { GID } from './filter.ts';

type Quarantine = ResponseOf<'GET /v1/quarantine'>;

/** A node flushes its state to disk before it sends the first byte. */
const BACKUP_IDLE_TIMEOUT_MS = 45_000;
/**
 * Releasing the quarantine can take this long, because the node first marks every uncertain
 * transaction.
 */
const RELEASE_TIMEOUT_MS = 600_000;
const NOT_QUARANTINED = 'The cluster is not in quarantine.';

const save = command({
  name: 'backup save',
  summary: 'Save a backup to a new file that only you can read.',
  details:
    'The first available endpoint sends it, so list a follower first. The file appears only after its checksums are verified and it is synced to disk.',
  example: 'monday.backup',
  args: { file: text('file', 'Output file.') },
  options: {
    compress: flag('Compress it with gzip, even if backup.compression is none.'),
    recipients: optional(
      list(text('key', 'Encrypt it for these public keys of age. Defaults to backup.recipients.')),
    ),
    reason: optional(REASON),
  },
  prints: ['backup'],
  run: ({ file, reason, compress, recipients: recipientsArg }, session) =>
    session.withProgress(async (progress) => {
      const { checkedBackup } = await import('../backup-frames.ts');
      const { writeFileAtomically } = await import('../atomic-file.ts');
      const { encrypterFor, compressAndEncrypt } = await import('../backup-packing.ts');
      encrypterFor(recipientsArg ?? []);
      const saved = { file, endpoint: '', index: 0, bytes: 0, compressed: false, encrypted: false };
      async function* content() {
        const { endpoint, headers, chunks } = await openPlainBackup(session.cluster, reason);
        const recipients =
          recipientsArg ??
          String(headers['assent-backup-recipients'] ?? '')
            .split(',')
            .filter(Boolean);
        saved.endpoint = endpoint;
        saved.index = Number(headers['assent-backup-index']);
        saved.compressed = compress || headers['assent-backup-compression'] === 'gzip';
        saved.encrypted = recipients.length > 0;
        for await (const chunk of await compressAndEncrypt(
          checkedBackup(chunks),
          saved.compressed,
          recipients,
        )) {
          saved.bytes += chunk.length;
          progress.update(`${(saved.bytes / 2 ** 20).toFixed(1)} MiB from ${endpoint}`);
          yield chunk;
        }
      }
      await writeFileAtomically(file, content());
      return saved;
    }),
  show: ({ file, endpoint, index, bytes, compressed, encrypted }) => [
    `Saved ${file} (${pluralize(bytes, 'byte')}${compressed ? ', compressed' : ''}${encrypted ? ', encrypted' : ''}).`,
    `It is from ${endpoint}, covers the log up to index ${numberText(index)}, and is intact.`,
  ],
});

async function openPlainBackup(cluster: Cluster, reason: string | undefined) {
  return await cluster.open('/v1/backup', { reason, plain: true }, BACKUP_IDLE_TIMEOUT_MS);
}

const keygen = command({
  name: 'backup keygen',
  summary: 'Write a secret key for encrypted backups to a new file, and print its public key.',
  details:
    'It needs no cluster. Keep the file away from the nodes: no backup can be read without it.',
  example: 'backup.key',
  args: { file: text('file', 'Output file.') },
  prints: ['backupKey'],
  async run({ file }) {
    const { writeFileAtomically } = await import('../atomic-file.ts');
    const { text: content, recipient } = await (await import('../backup-packing.ts')).newKey();
    await writeFileAtomically(file, content);
    return { file, recipient };
  },
  show: ({ recipient }) => recipient,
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
  const count = (outcome: string) =>
    numberText(unfinished.filter(({ onRelease }) => onRelease === outcome).length);
  const heldCount = unfinished.filter(({ uncertain }) => uncertain).length;
  const held =
    heldCount === 0
      ? ''
      : ` ${numberText(heldCount)} of them are uncertain, and need a release of their own.`;
  return `Of ${pluralize(unfinished.length, 'unfinished transaction')}, a release lets ${count('goOn')} continue, ${count('wait')} wait and ${count('rollBack')} roll back.${held}`;
}

function certaintyLabelOf({ uncertain, uncommitted }: Quarantine['unfinished'][number]): string {
  if (uncertain !== true) return 'released';
  return uncommitted === true ? 'uncommitted' : 'uncertain';
}

const status = command({
  name: 'quarantine status',
  summary: 'Show the quarantine status, and what a release would do.',
  prints: ['GET /v1/quarantine'],
  run: (_input, { cluster }) => quarantineOf(cluster),
  show(quarantine, view) {
    const { quarantined, origin, unfinished } = quarantine;
    if (!quarantined && unfinished.length === 0) return NOT_QUARANTINED;
    return [
      `${quarantined ? 'The cluster is in quarantine.' : NOT_QUARANTINED}${origin ? ` Its data is from ${origin.time}.` : ''}`,
      quarantine.copied === true && 'A majority of the nodes runs on copied data directories.',
      forecastText(quarantine),
      view.section(
        view.table(unfinished, {
          gid: ({ gid }) => gid,
          type: ({ type }) => type,
          status: (one) => view.state(one.status),
          mark: certaintyLabelOf,
          'on release': ({ onRelease }) => onRelease,
          detail: ({ detail }) => detail,
        }),
      ),
      view.next({
        'Release one': unfinished.some(({ uncertain }) => uncertain) && 'txn release GID',
        'Release sleeping workflows':
          unfinished.some(({ uncertain, type }) => uncertain && type === 'workflow') &&
          'txn release --all --dry-run',
        'If the copies are the latest': quarantine.copied === true && 'quarantine release --moved',
        'Accept new transactions': quarantined && 'quarantine release',
      }),
    ];
  },
});

function decisionCommand(verb: 'submit' | 'abort', summary: string, consequence: string) {
  const endpoint = `POST /v1/quarantine/${verb}` as const;
  return command({
    name: `quarantine ${verb}`,
    summary,
    example: 'order-7',
    args: { gid: GID },
    options: CHANGE_OPTIONS,
    prints: [endpoint],
    needsConfirmation: true,
    plan: ({ gid }) => `${gid} will be ${consequence} after the release. This cannot be undone.`,
    run: ({ gid, reason }, { cluster }) =>
      cluster.call(endpoint, { gid, reason }, { effect: 'idempotent' }),
    show: (result) => `${result.gid} is ${result.status}.`,
  });
}

const release = command({
  name: 'quarantine release',
  summary: 'End the quarantine, so that the cluster calls services again.',
  details:
    'Uncertain transactions stay on hold until "assent txn release", and schedules stay paused until "assent schedule resume".',
  options: {
    moved: flag('The data directories were only moved, and lack nothing. Hold no transaction.'),
    ...CHANGE_OPTIONS,
  },
  prints: ['POST /v1/quarantine/release'],
  needsConfirmation: true,
  async plan({ moved }, { cluster }) {
    const quarantine = await quarantineOf(cluster);
    if (!quarantine.quarantined) return NOT_QUARANTINED;
    const unfinished = quarantine.unfinished.map((one) => ({ ...one, uncertain: false }));
    const warning = moved ? ' If the copies are out of date, decisions may be reversed.' : '';
    return `${forecastText(moved ? { ...quarantine, unfinished } : quarantine)}${warning} This cannot be undone.`;
  },
  run: ({ reason, moved }, { cluster }) =>
    cluster.call('POST /v1/quarantine/release', moved ? { reason, moved } : { reason }, {
      effect: 'idempotent',
      extraTimeoutMs: RELEASE_TIMEOUT_MS,
    }),
  show: () =>
    'The cluster is released. "assent quarantine status" lists the transactions that are still on hold, and "assent schedule list" the schedules that the restore has paused.',
});

export const RECOVERY_COMMANDS = [
  save,
  keygen,
  status,
  decisionCommand('submit', 'Submit a restored prepared transaction, and release it.', 'executed'),
  decisionCommand(
    'abort',
    'Abort a restored prepared TCC or XA transaction, and release it.',
    'rolled back',
  ),
  release,
];
