// Open alerts, running jobs and recent operator actions.

import { Bell, ListChecks, Lock, ScrollText } from 'lucide-react';
import type { ReactNode } from 'react';
import { href, useDenial, useRead } from '../../data/index.ts';
import {
  Card,
  Empty,
  ErrorKind,
  Link,
  QueryState,
  ServerText,
  Status,
  TargetLink,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useStableOrder } from '../../ui/table.tsx';
import { useFormat } from '../../words/index.ts';
import { JobAction } from '../audit/record.tsx';
import { JobBar } from '../jobs/progress.tsx';
import { useWords as useJobWords } from '../jobs/words.ts';
import { useWords } from './words.ts';

const SHOWN_MAX = 4;
/** Logins and denials would crowd out the changes. */
const ROUTINE = /^(login|access)\./;

function ShortList<Item>({
  items,
  keyOf,
  empty,
  children,
}: {
  items: readonly Item[];
  keyOf: (item: Item) => string | number;
  empty: ReactNode;
  children: (item: Item) => ReactNode;
}) {
  const { ordered, pointerProps } = useStableOrder(items, keyOf);
  if (items.length === 0) return empty;
  return (
    <ul className="overview-list" {...pointerProps}>
      {ordered.slice(0, SHOWN_MAX).map((item) => (
        <li key={keyOf(item)}>{children(item)}</li>
      ))}
    </ul>
  );
}

function Alerts() {
  const [words, format] = [useWords(), useFormat()];
  return (
    <QueryState query={useRead('GET /v1/alerts', { state: 'open', limit: 20 })}>
      {({ alerts }) => (
        <ShortList
          items={alerts}
          keyOf={({ id }) => id}
          empty={<Empty icon={Bell} title={words.noAlerts} />}
        >
          {({ area, summary, target, errorKind, count, openedMs }) =>
            area !== undefined ? (
              <>
                <ServerText text={summary} />
                <div className="muted small">
                  <Time ms={openedMs} />
                </div>
              </>
            ) : (
              <>
                <div className="overview-line">
                  <TargetLink target={target} />
                  <ErrorKind kind={errorKind} />
                </div>
                <div className="overview-line muted small">
                  <Link href={href('/transactions', { target, stuck: true })}>
                    {words.groupCount(format.number(count))}
                  </Link>
                  <Time ms={openedMs} />
                </div>
              </>
            )
          }
        </ShortList>
      )}
    </QueryState>
  );
}

function Jobs() {
  const [words, { actions }, format] = [useWords(), useJobWords(), useFormat()];
  return (
    <QueryState query={useRead('GET /v1/jobs', {})}>
      {({ jobs }) => (
        <ShortList
          items={jobs.filter(({ status }) => status === 'running')}
          keyOf={({ id }) => id}
          empty={<Empty icon={ListChecks} title={words.noJobs} />}
        >
          {(job) => (
            <>
              <div className="overview-line">
                <Link href={href('/job', { id: job.id })}>
                  {actions[job.action]} <UntrustedText text={job.id} mono />
                </Link>
                <span className="muted small nowrap">
                  {format.number(job.done + job.skipped + job.failed)} / {format.number(job.total)}
                </span>
              </div>
              <JobBar job={job} />
            </>
          )}
        </ShortList>
      )}
    </QueryState>
  );
}

function RecentActions() {
  const words = useWords();
  return (
    <QueryState query={useRead('GET /v1/audit', {}, { everyMs: 15_000 })}>
      {({ records }) => (
        <ShortList
          items={records.filter(({ action }) => !ROUTINE.test(action))}
          keyOf={({ seq }) => seq}
          empty={<Empty icon={ScrollText} title={words.noRecentActions} />}
        >
          {({ action, subject, outcome, actor, reason, timeMs, after }) => (
            <>
              <div className="overview-line">
                <Link href={href('/audit', { action, subject })}>
                  <UntrustedText text={`${action} ${subject}`} mono truncate />
                </Link>
                {outcome !== 'done' && <Status value={outcome} />}
              </div>
              <JobAction action={action} after={after} />
              <div className="overview-line muted small">
                <UntrustedText text={reason ? `${actor.name}: ${reason}` : actor.name} truncate />
                <Time ms={timeMs} />
              </div>
            </>
          )}
        </ShortList>
      )}
    </QueryState>
  );
}

export function Activity({ children }: { children: ReactNode }) {
  const words = useWords();
  const denial = useDenial('audit:read');
  return (
    <div className="overview-cards">
      {children}
      <Card
        flush
        title={words.alerts}
        actions={
          <Link className="small" href="/alerts">
            {words.allAlerts}
          </Link>
        }
      >
        <Alerts />
      </Card>
      <Card
        flush
        title={words.jobs}
        actions={
          <Link className="small" href="/jobs">
            {words.allJobs}
          </Link>
        }
      >
        <Jobs />
      </Card>
      <Card
        flush
        title={words.recentActions}
        actions={
          <Link className="small" href="/audit">
            {words.auditLog}
          </Link>
        }
      >
        {denial === undefined ? <RecentActions /> : <Empty icon={Lock} title={denial} />}
      </Card>
    </div>
  );
}
