// A job's progress and failures.

import { useState } from 'react';
import { href, type ResponseOf, useRead } from '../../data/index.ts';
import {
  Button,
  Empty,
  GidLink,
  Link,
  Progress,
  QueryState,
  ServerText,
  Table,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { useWords } from './words.ts';
import './jobs.css';

export type Job = ResponseOf<'GET /v1/jobs/{id}'>;

export function JobBar({ job }: { job: Job }) {
  const words = useWords();
  const tone = ({ running: 'info', done: 'good', stopped: 'neutral' } as const)[job.status];
  return (
    <Progress
      label={words.progress}
      value={job.status === 'done' ? job.total : job.done + job.skipped + job.failed}
      max={job.total}
      tone={job.failed > 0 ? 'warn' : tone}
    />
  );
}

interface Props {
  readonly job: Job;
  readonly previewCount?: number;
}

/** Accounts for the transactions that were counted, but that the job never reached. */
function Rest({ job, previewCount = 0 }: Props) {
  const words = useWords();
  const count = Math.max(job.total, previewCount) - job.done - job.skipped - job.failed;
  return job.status === 'done' && count > 0 && <p>{words.rest(count)}</p>;
}

export function JobSummary(props: Props) {
  const { id, done, skipped } = props.job;
  const words = useWords();
  return (
    <>
      <p>
        {words.states.done} {words.changed(done, skipped)}
      </p>
      <Rest {...props} />
      <Link href={href('/job', { id })}>{words.openJob}</Link>
    </>
  );
}

export function JobProgress({ job, previewCount }: Props) {
  const words = useWords();
  const format = useFormat();
  return (
    <div className="stack">
      <p role="status">{words.states[job.status]}</p>
      <JobBar job={job} />
      <dl className="job-counts">
        {(['total', 'done', 'skipped', 'failed'] as const).map((name) => (
          <div key={name} data-tone={name === 'failed' && job.failed > 0 ? 'bad' : undefined}>
            <dt className="small muted">{words.counts[name]}</dt>
            <dd>{format.number(job[name])}</dd>
          </div>
        ))}
      </dl>
      <Rest job={job} previewCount={previewCount} />
      {job.skipped > 0 && <p className="small muted">{words.skippedHint}</p>}
      {job.action !== 'force-stop' && job.done > 0 && (
        <p className="small muted">{words.changedHint}</p>
      )}
    </div>
  );
}

export function Failures({ job, limit }: { job: Job; limit: number }) {
  const words = useWords();
  const [cursors, setCursors] = useState<readonly number[]>([]);
  const query = useRead(
    'GET /v1/jobs/{id}/failures',
    { id: job.id, from: cursors.at(-1), limit },
    { keepPrevious: true },
  );
  return (
    <QueryState query={query}>
      {({ failures, next }) => (
        <>
          <Table
            label={words.failures}
            rows={failures}
            rowKey={({ gid }) => gid}
            empty={<Empty title={words.noFailures} />}
            columns={[
              { header: 'Gid', cell: ({ gid }) => <GidLink gid={gid} /> },
              { header: words.why, cell: ({ message }) => <ServerText text={message} /> },
            ]}
          />
          {(next !== null || cursors.length > 0) && (
            <div className="row job-pager">
              <Button
                small
                disabledReason={cursors.length === 0 ? words.noMore : undefined}
                onPress={() => setCursors(cursors.slice(0, -1))}
              >
                {words.newer}
              </Button>
              <Button
                small
                disabledReason={next === null ? words.noMore : undefined}
                onPress={() =>
                  next !== null && next !== cursors.at(-1) && setCursors([...cursors, next])
                }
              >
                {words.older}
              </Button>
            </div>
          )}
        </>
      )}
    </QueryState>
  );
}
