// The page of one job.

import { CircleStop } from 'lucide-react';
import { useState } from 'react';
import { Redirect } from 'wouter';
import { href, useParams, useRead } from '../../data/index.ts';
import {
  ActionDialog,
  Button,
  Card,
  commandLine,
  Facts,
  Link,
  Notice,
  Page,
  QueryState,
  Status,
  Time,
  UntrustedText,
  visible,
} from '../../ui/index.ts';
import { Failures, type Job, JobProgress } from '../jobs/progress.tsx';
import { useWords } from '../jobs/words.ts';
import { Chips } from '../transactions/chips.tsx';
import { UNFINISHED } from '../transactions/filter.ts';

export default function JobPage() {
  const id = useParams()[0].get('id') ?? '';
  return id === '' ? <Redirect to="/jobs" replace /> : <OneJob key={id} id={id} />;
}

function OneJob({ id }: { id: string }) {
  const words = useWords();
  const query = useRead('GET /v1/jobs/{id}', { id });
  const [isStopping, setIsStopping] = useState(false);
  return (
    <Page
      title={`${words.job} ${visible(id)}`}
      back={{ href: '/jobs', label: words.title }}
      actions={
        <Button
          icon={CircleStop}
          permission="txn:operate"
          disabledReason={query.data?.status === 'running' ? undefined : words.notRunning}
          onPress={() => setIsStopping(true)}
        >
          {words.stop}
        </Button>
      }
    >
      <QueryState query={query}>{(job) => <Details job={job} />}</QueryState>
      {isStopping && (
        <ActionDialog
          title={words.stop}
          endpoint="POST /v1/jobs/{id}/stop"
          input={{ id }}
          confirmLabel={words.stop}
          command={(reason) => commandLine('job stop', [id], { reason })}
          preview={({ job }) => <JobProgress job={job} />}
          blocked={({ job }) => (job.status === 'running' ? undefined : words.notRunning)}
          onClose={() => setIsStopping(false)}
        >
          <p>{words.stopHint}</p>
        </ActionDialog>
      )}
    </Page>
  );
}

function Details({ job }: { job: Job }) {
  const words = useWords();
  return (
    <>
      <div className="grid">
        <Card title={words.progress} actions={<Status value={job.status} />}>
          <JobProgress job={job} />
        </Card>
        <Card
          title={words.actions[job.action]}
          actions={
            <Link href={href('/transactions', { statuses: UNFINISHED, ...job.filter })}>
              {words.matchingNow}
            </Link>
          }
        >
          <div className="stack">
            <Chips filter={job.filter} />
            <Facts
              items={[
                [words.by, <UntrustedText key="by" text={job.by} />],
                [words.reason, <UntrustedText key="reason" text={job.reason || '–'} />],
                [words.rate, job.ratePerSecond],
                [words.started, <Time key="started" ms={job.startedMs} absolute />],
                [words.ended, <Time key="ended" ms={job.endedMs} absolute />],
              ]}
            />
          </div>
        </Card>
      </div>
      {job.stopped !== null && (
        <Notice tone="neutral" title={words.stoppedBy(visible(job.stopped.by))}>
          <UntrustedText text={job.stopped.reason} />
        </Notice>
      )}
      {job.failed > 0 && (
        <Card flush title={words.failures}>
          <Failures job={job} limit={50} />
        </Card>
      )}
    </>
  );
}
