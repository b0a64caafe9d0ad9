// The page of one schedule: its state, what it starts, and its last occurrences.

import { useState } from 'react';
import { Redirect } from 'wouter';
import { ApiError, href, type ResponseOf, useParams, useRead } from '../../data/index.ts';
import {
  Card,
  Duration,
  Empty,
  Facts,
  GidLink,
  LabelLinks,
  Link,
  Page,
  QueryState,
  ServerText,
  Stat,
  Status,
  Table,
  Time,
  UntrustedText,
  ZonedTime,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { type Choice, ScheduleButtons, ScheduleDialog } from '../schedules/dialogs.tsx';
import { Starts, State, startsRuns, Times } from '../schedules/summary.tsx';
import { useWords } from '../schedules/words.ts';
import { Backfill } from './backfill.tsx';
import { Losses } from './losses.tsx';

type Details = ResponseOf<'GET /v1/schedules/{id}'>;

export default function SchedulePage() {
  const id = useParams()[0].get('id') ?? '';
  return id === '' ? <Redirect to="/schedules" replace /> : <OneSchedule id={id} />;
}

function OneSchedule({ id }: { id: string }) {
  const words = useWords();
  const query = useRead('GET /v1/schedules/{id}', { id });
  const [choice, setChoice] = useState<Choice>();
  const isDeleted = query.error instanceof ApiError && query.error.status === 404;
  return (
    <Page
      title={id}
      back={{ href: '/schedules', label: words.title }}
      actions={
        query.data &&
        !isDeleted && (
          <>
            <ScheduleButtons schedule={query.data} onChoose={setChoice} />
            <Backfill {...query.data} />
          </>
        )
      }
    >
      <QueryState query={query}>
        {(schedule) => (
          <>
            <Losses {...schedule} />
            <div className="grid">
              <Progress {...schedule} />
              <Definition {...schedule} />
            </div>
            <Counts {...schedule} />
            <History {...schedule} />
          </>
        )}
      </QueryState>
      {choice && <ScheduleDialog choice={choice} onClose={() => setChoice(undefined)} />}
    </Page>
  );
}

function Progress(schedule: Details) {
  const words = useWords();
  const { runningGid, queued, upcoming, timeZone } = schedule;
  return (
    <Card title={words.state}>
      <div className="stack">
        <State {...schedule} />
        <Facts
          items={[
            runningGid !== null && [words.running, <GidLink key="run" gid={runningGid} />],
            [words.queued, queued],
          ]}
        />
        {startsRuns(schedule) && (
          <div>
            <div className="small muted">{words.next}</div>
            {upcoming.map((ms) => (
              <div key={ms}>
                <ZonedTime ms={ms} timeZone={timeZone} />
              </div>
            ))}
          </div>
        )}
      </div>
    </Card>
  );
}

function Definition(schedule: Details) {
  const words = useWords();
  const { urls, labels, overlap, catchupWindowMs, owner, updatedMs } = schedule;
  return (
    <Card title={words.definition}>
      <Facts
        items={[
          [words.times, <Times key="times" {...schedule} />],
          [words.starts, <Starts key="starts" {...schedule} />],
          [
            words.calls,
            [...new Set(urls)].map((url) => (
              <div key={url}>
                <UntrustedText mono text={url} />
              </div>
            )),
          ],
          Object.keys(labels).length > 0 && [
            words.labels,
            <div key="labels" className="row">
              <LabelLinks labels={labels} />
            </div>,
          ],
          [words.overlap, <code key="overlap">{overlap}</code>],
          [words.catchupWindow, <Duration key="window" ms={catchupWindowMs} />],
          [words.owner, <UntrustedText key="owner" text={owner} />],
          [words.updated, <Time key="updated" ms={updatedMs} />],
        ]}
      />
    </Card>
  );
}

function Counts({ counts }: Details) {
  const [{ outcomes, failed }, format] = [useWords(), useFormat()];
  const labels = { ...outcomes, failed, inDoubt: outcomes.in_doubt };
  return (
    <div className="stats">
      {(['started', 'failed', 'skipped', 'paused', 'missed', 'inDoubt'] as const).map((name) => (
        <Stat key={name} label={labels[name]} value={format.number(counts[name])} />
      ))}
    </div>
  );
}

function History({ id, events, timeZone }: Details) {
  const words = useWords();
  return (
    <Card
      flush
      title={words.history}
      actions={
        <Link className="small" href={href('/transactions', { gidPrefix: `${id}@` })}>
          {words.allRuns}
        </Link>
      }
    >
      <Table
        label={words.occurrences}
        rows={events}
        rowKey={(event) => String(events.indexOf(event))}
        empty={<Empty title={words.noEvents} />}
        columns={[
          {
            header: words.scheduled,
            cell: ({ scheduledMs }) => <ZonedTime ms={scheduledMs} timeZone={timeZone} />,
          },
          {
            header: words.outcome,
            cell: ({ outcome, status, count, gid, reason }) => (
              <>
                {status === null ? words.outcomes[outcome] : <Status value={status} />}
                {count > 1 && ` × ${count}`}
                <div className="small">
                  {gid === null ? <ServerText text={reason ?? ''} /> : <GidLink gid={gid} />}
                </div>
              </>
            ),
          },
        ]}
      />
    </Card>
  );
}
