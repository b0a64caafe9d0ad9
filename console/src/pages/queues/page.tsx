// The queues, with their workers and the work that waits for them.

import { Inbox, Pause, Play } from 'lucide-react';
import { useState } from 'react';
import type { ResponseOf } from '../../../../src/contract/index.ts';
import { useRead } from '../../data/index.ts';
import {
  Badge,
  Button,
  Card,
  Duration,
  Empty,
  Page,
  QueryState,
  Table,
  TargetLink,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { PauseDialog, ResumeDialog } from '../targets/actions.tsx';
import { useWords as useTargetWords } from '../targets/words.ts';
import { useWords } from './words.ts';

type Queues = ResponseOf<'GET /v1/queues'>['queues'];

const TONES = { healthy: 'good', paused: 'warn', no_worker: 'bad' } as const;

function QueueTable({ queues }: { queues: Queues }) {
  const [words, shared, format] = [useWords(), useTargetWords(), useFormat()];
  const [chosen, setChosen] = useState<Queues[number]>();
  const Toggle = chosen?.state === 'paused' ? ResumeDialog : PauseDialog;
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
            cell: ({ workerCount }) => format.number(workerCount),
          },
          { header: words.backlog, align: 'end', cell: ({ backlog }) => format.number(backlog) },
          {
            header: words.oldestWait,
            align: 'end',
            cell: ({ backlog, oldestWaitMs }) => backlog > 0 && format.duration(oldestWaitMs),
          },
          {
            header: words.target,
            cell: ({ target }) => <TargetLink target={target} />,
          },
          {
            header: shared.actions,
            align: 'end',
            cell: (queue) => (
              <Button
                small
                icon={queue.state === 'paused' ? Play : Pause}
                permission="txn:operate"
                onPress={() => setChosen(queue)}
              >
                {queue.state === 'paused' ? shared.resume : shared.pause}
              </Button>
            ),
          },
        ]}
      />
      {chosen && <Toggle target={chosen.target} onClose={() => setChosen(undefined)} />}
    </Card>
  );
}

interface WorkRow extends Partial<Omit<Queues[number]['work'][number], 'kind' | 'count'>> {
  readonly queue: string;
  readonly kind: 'workflow' | 'checkBack' | 'heldBack';
  readonly count: number;
}

/** The leader keeps no names of the work that a pause or a limit holds back. */
function workRowsOf({ name: queue, work, heldBack }: Queues[number]): readonly WorkRow[] {
  const rows = work.map((one) => ({ queue, ...one }));
  return heldBack === 0 ? rows : [...rows, { queue, kind: 'heldBack', count: heldBack }];
}

function WorkTable({ queues }: { queues: Queues }) {
  const [words, format] = [useWords(), useFormat()];
  const rows = queues.flatMap(workRowsOf);
  if (rows.length === 0) return null;
  return (
    <Card flush title={words.waiting}>
      <Table
        label={words.waiting}
        rows={rows}
        rowKey={({ queue, kind, name = '' }) => `${queue} ${kind} ${name}`}
        columns={[
          { header: words.queue, cell: ({ queue }) => <UntrustedText mono text={queue} /> },
          { header: words.kind, cell: ({ kind }) => words.kinds[kind] },
          { header: words.name, cell: ({ name = '–' }) => <UntrustedText mono text={name} /> },
          { header: words.backlog, align: 'end', cell: ({ count }) => format.number(count) },
          {
            header: words.oldestWait,
            align: 'end',
            cell: ({ oldestWaitMs }) => <Duration ms={oldestWaitMs ?? null} />,
          },
          {
            header: words.workers,
            align: 'end',
            cell: ({ workerCount }) =>
              workerCount === undefined ? '–' : format.number(workerCount),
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
