// The Jobs page: running and past bulk repairs.

import { ArrowUp, ListChecks } from 'lucide-react';
import { useState } from 'react';
import { href, useRead } from '../../data/index.ts';
import {
  Button,
  Card,
  Empty,
  Link,
  Page,
  QueryState,
  Status,
  Table,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { Chips } from '../transactions/chips.tsx';
import { type Job, JobBar } from './progress.tsx';
import { useWords } from './words.ts';

export default function Jobs() {
  const words = useWords();
  const query = useRead('GET /v1/jobs', {});
  const [untilMs, setUntilMs] = useState<number>();
  const all = query.data?.jobs ?? [];
  if (untilMs === undefined && query.isFetchedAfterMount && all[0] !== undefined)
    setUntilMs(all[0].startedMs);
  const shown = all.filter(({ startedMs }) => startedMs <= (untilMs ?? startedMs));
  return (
    <Page
      title={words.title}
      description={words.description}
      actions={
        shown.length < all.length && (
          <Button variant="primary" icon={ArrowUp} onPress={() => setUntilMs(undefined)}>
            {words.showNew(all.length - shown.length)}
          </Button>
        )
      }
    >
      <Card flush>
        <QueryState query={query}>{() => <JobTable jobs={shown} />}</QueryState>
      </Card>
    </Page>
  );
}

function JobTable({ jobs }: { jobs: readonly Job[] }) {
  const words = useWords();
  const format = useFormat();
  return (
    <Table
      label={words.title}
      rows={jobs}
      rowKey={({ id }) => id}
      empty={
        <Empty icon={ListChecks} title={words.none}>
          {words.noneHint}
        </Empty>
      }
      columns={[
        {
          header: words.job,
          cell: ({ id, action }) => (
            <>
              <Link href={href('/job', { id })}>
                <UntrustedText mono text={id} />
              </Link>
              <div className="small muted">{words.actions[action]}</div>
            </>
          ),
        },
        { header: words.status, cell: ({ status }) => <Status value={status} /> },
        { header: words.filter, cell: ({ filter }) => <Chips filter={filter} /> },
        { header: words.progress, cell: (job) => <JobBar job={job} /> },
        {
          header: words.counts.done,
          align: 'end',
          cell: ({ done, total }) => `${format.number(done)} / ${format.number(total)}`,
        },
        {
          header: words.counts.failed,
          align: 'end',
          cell: ({ id, failed }) =>
            failed === 0 ? 0 : <Link href={href('/job', { id })}>{format.number(failed)}</Link>,
        },
        { header: words.by, cell: ({ by }) => <UntrustedText text={by} /> },
        {
          header: words.started,
          cell: ({ startedMs }) => <Time ms={startedMs} />,
        },
      ]}
    />
  );
}
