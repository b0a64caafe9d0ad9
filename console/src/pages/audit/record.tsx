// One audit record, with its values before and after.

import { href, type ResponseOf } from '../../data/index.ts';
import {
  Card,
  CopyButton,
  Difference,
  Facts,
  GidLink,
  Link,
  Modal,
  Status,
  TargetLink,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useWords } from './words.ts';
export type AuditRecord = ResponseOf<'GET /v1/audit'>['records'][number];

/** The leaves of a value, by their paths. */
function leavesOf(value: unknown, path = ''): (readonly [string, string])[] {
  if (value === null || value === undefined) return path === '' ? [] : [[path, 'null']];
  if (typeof value !== 'object' || Array.isArray(value)) return [[path, JSON.stringify(value)]];
  return Object.entries(value).flatMap(([key, inner]) =>
    leavesOf(inner, path === '' ? key : `${path}.${key}`),
  );
}

export function Subject({ action, subject }: Pick<AuditRecord, 'action' | 'subject'>) {
  if (action.startsWith('target.')) return <TargetLink target={subject} />;
  const address = action.startsWith('job.')
    ? href('/job', { id: subject })
    : href('/audit', { subject });
  // A retry through dtm's routes can be about many transactions, which its subject then lists or counts.
  if (action.startsWith('txn.') && !subject.includes(' ')) return <GidLink gid={subject} />;
  return (
    subject !== '' && (
      <Link href={address}>
        <UntrustedText text={subject} mono />
      </Link>
    )
  );
}

export function RecordDialog({
  record,
  onClose,
}: {
  readonly record: AuditRecord;
  readonly onClose: () => void;
}) {
  const words = useWords();
  const { actor } = record;
  const before = new Map(leavesOf(record.before));
  const after = new Map(leavesOf(record.after));
  const changes = [...new Set([...before.keys(), ...after.keys()])].map((path) => ({
    name: path || words.value,
    before: before.get(path),
    after: after.get(path),
  }));
  const text = (value: string, mono = false) => <UntrustedText text={value || '–'} mono={mono} />;
  return (
    <Modal title={words.record(record.seq)} onClose={onClose}>
      <div className="stack">
        <Facts
          items={[
            [words.action, text(record.action, true)],
            [words.subject, text(record.subject, true)],
            [words.outcome, <Status key="outcome" value={record.outcome} />],
            [words.reason, text(record.reason)],
            [words.when, <Time key="time" ms={record.timeMs} absolute />],
            [words.actor, text(`${actor.name} (${actor.method})`)],
            [words.roles, text(actor.roles.join(', '))],
            [words.from, text(actor.address, true)],
            [words.node, record.nodeId],
            [words.index, record.index],
          ]}
        />
        {changes.length > 0 && (
          <Card title={words.change}>
            <Difference changes={changes} />
          </Card>
        )}
        <Facts
          items={[
            [words.hash, text(record.hash, true)],
            [words.previousHash, text(record.previousHash, true)],
          ]}
        />
        <div className="row">
          <CopyButton text={JSON.stringify(record)}>{words.copy}</CopyButton>
        </div>
      </div>
    </Modal>
  );
}

/** What a job does, which its id does not tell. */
export function JobAction({ action, after }: Pick<AuditRecord, 'action' | 'after'>) {
  const words = useWords();
  const job = action === 'job.start' ? (after as { action?: string; total?: number } | null) : null;
  if (job?.action === undefined) return null;
  return (
    <div className="small">
      <UntrustedText text={words.job(job.action, job.total ?? 0)} />
    </div>
  );
}
