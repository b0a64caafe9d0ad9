// What operators have done to a transaction.

import { href, useDenial, useRead } from '../../data/index.ts';
import { Card, Link, QueryState, Status, Time, UntrustedText } from '../../ui/index.ts';
import type { Repairs } from './model.ts';
import { useWords } from './words.ts';

export function RepairList({ repairs }: Pick<Repairs, 'repairs'>) {
  const words = useWords();
  if (repairs.length === 0) return <p className="muted">{words.noRepairs}</p>;
  return (
    <ol className="one-records" aria-label={words.repairs}>
      {repairs.map(({ seq, action, atMs, by, reason, jobId, branchId, op, outcome }) => (
        <li key={seq}>
          <div className="row">
            <strong>
              {action === 'resolve-branch'
                ? words.recorded[outcome ?? 'unknown']
                : words.actions[action]}
            </strong>
            {branchId !== null && <UntrustedText mono text={`${branchId} ${op ?? ''}`} />}
            {jobId !== null && <Link href={href('/job', { id: jobId })}>{words.job(jobId)}</Link>}
          </div>
          <Signature by={by} atMs={atMs} reason={reason} />
        </li>
      ))}
    </ol>
  );
}

function Signature({ by, atMs, reason }: { by: string; atMs: number; reason: string }) {
  return (
    <>
      <UntrustedText text={reason} />
      <div className="small muted">
        <UntrustedText text={by} /> · <Time ms={atMs} />
      </div>
    </>
  );
}

export function AuditRecords({
  gid,
  repairs = [],
}: { gid: string } & Partial<Pick<Repairs, 'repairs'>>) {
  const words = useWords();
  // A job is audited once, under its own id.
  const jobIds = [...new Set(repairs.flatMap(({ jobId }) => jobId ?? []))];
  const denial = useDenial('audit:read');
  const query = useRead(
    'GET /v1/audit',
    { subject: gid, limit: 8 },
    { enabled: denial === undefined },
  );
  if (denial !== undefined)
    return (
      <Card title={words.audit}>
        <p className="muted">{denial}</p>
      </Card>
    );
  return (
    <Card
      title={words.audit}
      actions={<Link href={href('/audit', { subject: gid })}>{words.allRecords}</Link>}
    >
      {jobIds.map((id) => (
        <p key={id} className="one-job-records">
          <Link href={href('/audit', { subject: id })}>{words.recordsOfJob(id)}</Link>
        </p>
      ))}
      <QueryState query={query}>
        {({ records, next }) =>
          records.length === 0 ? (
            jobIds.length === 0 && (
              <p className="muted">{next === null ? words.noRecords : words.noRecentRecords}</p>
            )
          ) : (
            <ol className="one-records" aria-label={words.audit}>
              {[...records].reverse().map(({ seq, action, outcome, actor, timeMs, reason }) => (
                <li key={seq}>
                  <div className="row">
                    <UntrustedText mono text={action} />
                    <Status value={outcome} />
                  </div>
                  <Signature by={actor.name} atMs={timeMs} reason={reason} />
                </li>
              ))}
            </ol>
          )
        }
      </QueryState>
    </Card>
  );
}
