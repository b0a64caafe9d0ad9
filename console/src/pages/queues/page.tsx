// The queues, with their workers and the work that waits for them.

import { Inbox } from 'lucide-react';
import type { ResponseOf } from '../../../../src/contract/index.ts';
import { useRead } from '../../data/index.ts';
import {
  Badge,
  Card,
  Empty,
  Page,
  QueryState,
  Table,
  TargetLink,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { useWords } from './words.ts';

type Queues = ResponseOf<'GET /v1/queues'>['queues'];

const TONES = { healthy: 'good', paused: 'warn', no_worker: 'bad' } as const;

function QueueTable({ queues }: { queues: Queues }) {
  const [words, format] = [useWords(), useFormat()];
  return (
    <Card flush>
      <Table
        label={words.title}
        rows={queues}
        rowKey={({ name }) => name}
        empty={<Empty icon={Inbox} title={words.none} />}
        columns={[
          { header: words.queue, cell: ({ name }) => <UntrustedText mono text={name} /> },
          {
            header: words.state,
            cell: ({ state }) => <Badge tone={TONES[state]}>{words.states[state]}</Badge>,
          },
          {
            header: words.workers,
            align: 'end',
            hideBelow: 'sm',
            cell: ({ workerCount }) => format.number(workerCount),
          },
          { header: words.backlog, align: 'end', cell: ({ backlog }) => format.number(backlog) },
          {
            header: words.oldestWait,
            align: 'end',
            hideBelow: 'sm',
            cell: ({ backlog, oldestWaitMs }) => backlog > 0 && format.duration(oldestWaitMs),
          },
          {
            header: words.target,
            hideBelow: 'md',
            cell: ({ target }) => <TargetLink target={target} />,
          },
        ]}
      />
    </Card>
  );
}

function WorkTable({ queues }: { queues: Queues }) {
  const [words, format] = [useWords(), useFormat()];
  const rows = queues.flatMap(({ name, work }) => work.map((one) => ({ queue: name, ...one })));
  if (rows.length === 0) return null;
  return (
    <Card flush title={words.waiting}>
      <Table
        label={words.waiting}
        rows={rows}
        rowKey={({ queue, kind, name }) => `${queue} ${kind} ${name}`}
        columns={[
          { header: words.queue, cell: ({ queue }) => <UntrustedText mono text={queue} /> },
          { header: words.kind, hideBelow: 'md', cell: ({ kind }) => words.kinds[kind] },
          { header: words.name, cell: ({ name }) => <UntrustedText mono text={name} /> },
          { header: words.backlog, align: 'end', cell: ({ count }) => format.number(count) },
          {
            header: words.oldestWait,
            align: 'end',
            hideBelow: 'sm',
            cell: ({ oldestWaitMs }) => format.duration(oldestWaitMs),
          },
          {
            header: words.workers,
            align: 'end',
            hideBelow: 'sm',
            cell: ({ workerCount }) => format.number(workerCount),
          },
        ]}
      />
    </Card>
  );
}

function WorkerTable({ queues }: { queues: Queues }) {
  const [words, format] = [useWords(), useFormat()];
  const rows = queues.flatMap(({ name, workers }) => workers.map((one) => ({ name, ...one })));
  if (rows.length === 0) return null;
  return (
    <Card flush title={words.workers}>
      <Table
        label={words.workers}
        rows={rows}
        rowKey={({ name, token, id }) => `${name} ${token} ${id}`}
        columns={[
          { header: words.queue, cell: ({ name }) => <UntrustedText mono text={name} /> },
          { header: words.worker, cell: ({ id, label }) => <UntrustedText text={label || id} /> },
          {
            header: words.token,
            hideBelow: 'sm',
            cell: ({ token }) => <UntrustedText text={token} />,
          },
          { header: words.room, align: 'end', cell: ({ room }) => format.number(room) },
        ]}
      />
    </Card>
  );
}

export default function QueuesPage() {
  const words = useWords();
  const query = useRead('GET /v1/queues', {});
  return (
    <Page title={words.title} description={words.description}>
      <QueryState query={query}>
        {({ queues }) => (
          <>
            <QueueTable queues={queues} />
            <WorkTable queues={queues} />
            <WorkerTable queues={queues} />
          </>
        )}
      </QueryState>
    </Page>
  );
}
