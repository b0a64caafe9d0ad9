// A job's progress and failures.

import { useState } from 'react';
import { type AnswerOf, useRead } from '../../data/index.ts';
import { Button, Empty, GidLink, Progress, QueryState, ServerText, Table } from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { useWords } from './words.ts';
import './jobs.css';

export type Job = AnswerOf<'GET /v1/jobs/{id}'>;

export function JobBar({ job }: { job: Job }) {
  const words = useWords();
  const tone = ({ running: 'info', done: 'good', stopped: 'neutral' } as const)[job.status];
  return (
    <Progress
      label={words.progress}
      value={job.done + job.skipped + job.failed}
      max={job.total}
      tone={job.failed > 0 ? 'warn' : tone}
    />
  );
}

export function JobProgress({ job }: { job: Job }) {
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
      {job.skipped > 0 && <p className="small muted">{words.skippedHint}</p>}
      {job.action !== 'force-stop' && job.done > 0 && (
        <p className="small muted">{words.changedHint}</p>
      )}
    </div>
  );
}

export function Failures({ job, limit }: { job: Job; limit: number }) {
  const words = useWords();
  const [trail, setTrail] = useState<readonly number[]>([]);
  const query = useRead(
    'GET /v1/jobs/{id}/failures',
    { id: job.id, from: trail.at(-1), limit },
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
          {(next !== null || trail.length > 0) && (
            <div className="row job-pager">
              <Button
                small
                disabledReason={trail.length === 0 ? words.noMore : undefined}
                onPress={() => setTrail(trail.slice(0, -1))}
              >
                {words.newer}
              </Button>
              <Button
                small
                disabledReason={next === null ? words.noMore : undefined}
                onPress={() => next !== null && next !== trail.at(-1) && setTrail([...trail, next])}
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
