// The Overview page, ordered by urgency.

import { type ReactNode, useState } from 'react';
import { href, type ResponseOf, useConnection, useRead } from '../../data/index.ts';
import {
  Card,
  Duration,
  Link,
  Notice,
  Page,
  QueryState,
  ServerText,
  Stat,
  Status,
  Time,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { Activity } from './activity.tsx';
import { Causes } from './causes.tsx';
import { Charts, FLOWS } from './charts.tsx';
import {
  areasOfGroups,
  hasStoppedWork,
  ProblemNotices,
  type Problems,
  useProblems,
} from './problems.tsx';
import { useWords } from './words.ts';
import './overview.css';

type Overview = ResponseOf<'GET /v1/overview'>;

const UNFINISHED = ['prepared', 'submitted', 'aborting'];

function Verdict({ isOld, ...overview }: Overview & { isOld: boolean }) {
  const { stuck } = overview;
  const problems = useProblems(['cluster', ...areasOfGroups(stuck.count)]);
  const words = useWords();
  if (!isOld && stuck.count === 0 && !problems.isKnown && problems.error === null)
    return <Notice tone="neutral" title={words.checking} />;
  if (isOld) return <Notice tone="neutral" title={words.isOld} />;
  return (
    <>
      <Headline {...overview} problems={problems} />
      <ProblemNotices {...problems} />
    </>
  );
}

function Headline({ cluster, stuck, complete, problems }: Overview & { problems: Problems }) {
  const [words, format] = [useWords(), useFormat()];
  const health =
    cluster.health === 'well' && problems.areas.length > 0 ? 'degraded' : cluster.health;
  const isNothingStuck =
    stuck.count === 0 && complete && problems.isKnown && !hasStoppedWork(problems);
  const tone = (
    { well: isNothingStuck ? 'good' : 'warn', degraded: 'warn', unavailable: 'bad' } as const
  )[health];
  const stuckText = stuck.count > 0 && words.stuckCount(format.number(stuck.count), complete);
  const healthText =
    health === 'well' && (stuckText || !problems.isKnown) ? words.itselfWell : words.health[health];
  // The worst comes first, and good news is never in the title beside bad news.
  const [title, rest] =
    stuckText && health !== 'unavailable'
      ? [stuckText, healthText]
      : [healthText, stuckText || (isNothingStuck && words.noneStuck)];
  return (
    <Notice tone={tone} title={title}>
      {rest} {!complete && words.incomplete}
    </Notice>
  );
}

function Figures({ perSecond, history, unfinished, stuck, complete, nowMs }: Overview) {
  const [words, format] = [useWords(), useFormat()];
  const counted = (count: number): string => `${complete ? '' : '≥ '}${format.number(count)}`;
  // A list has the newest first, so it must begin at the time of the oldest. The age is rounded.
  const createdToMs =
    unfinished.oldestAgeMs === null ? null : Math.ceil(nowMs - unfinished.oldestAgeMs) + 1;
  return (
    <div className="overview-figures">
      {FLOWS.map(({ name, statuses }) => (
        <Stat
          key={name}
          label={words[name]}
          href={href('/transactions', { statuses })}
          tone={name === 'failed' && perSecond.failed > 0 ? 'bad' : undefined}
          value={
            <>
              {format.number(perSecond[name])}{' '}
              <span className="muted small">{words.perSecond}</span>
            </>
          }
          hint={words.recently(
            format.number(history.reduce((sum, second) => sum + second[name], 0)),
            format.duration(history.length * 1_000),
          )}
        />
      ))}
      <Stat
        label={words.unfinished}
        value={counted(unfinished.count)}
        hint={words.aborting(counted(unfinished.aborting))}
        href={href('/transactions', { statuses: UNFINISHED })}
      />
      <Stat
        label={words.stuck}
        value={counted(stuck.count)}
        hint={words.causes(stuck.groupCount)}
        href="/stuck"
        tone={stuck.count > 0 ? 'warn' : undefined}
      />
      <Stat
        label={words.oldest}
        value={<Duration ms={unfinished.oldestAgeMs} />}
        hint={words.sinceCreation}
        href={href('/transactions', { statuses: UNFINISHED, createdToMs })}
      />
    </div>
  );
}

function Retention({ retention: { oldestMs, minMs, maxMs } }: Overview) {
  const [words, format] = [useWords(), useFormat()];
  if (oldestMs === null) return null;
  return (
    <p className="small muted">
      {words.keptSince} <Time ms={oldestMs} absolute />.{' '}
      {words.keptFor(format.duration(minMs), format.duration(maxMs))}
    </p>
  );
}

function Members({ cluster, nodeId }: Overview) {
  const words = useWords();
  return (
    <Card
      flush
      title={words.cluster}
      actions={
        <Link className="small" href="/cluster">
          {words.details}
        </Link>
      }
    >
      <ul className="overview-list">
        {cluster.members.map(({ id, role, state }) => (
          <li key={id} className="overview-line">
            <span>
              <strong>{words.node(id)}</strong>{' '}
              {id === nodeId && <span className="muted small">{words.thisNode}</span>}
            </span>
            {id === cluster.leaderId && <Status value="leader" />}
            {role === 'learner' && <Status value={role} />}
            <Status value={state} />
          </li>
        ))}
        <li className="muted">
          {cluster.tolerance < 0 ? words.noMajority : words.tolerance(cluster.tolerance)}
          {cluster.problems.map((problem) => (
            <p key={problem} className="overview-problem">
              <ServerText text={`${problem}.`} />
            </p>
          ))}
        </li>
      </ul>
    </Card>
  );
}

export default function OverviewPage() {
  const words = useWords();
  const query = useRead('GET /v1/overview', {}, { everyMs: 2_000 });
  const isOld = useConnection().state === 'lost' || query.isError;
  // A dialog outlives the cause that it has fixed.
  const [dialog, setDialog] = useState<ReactNode>();
  return (
    <Page title={words.title}>
      <QueryState query={query}>
        {(overview) => (
          <>
            <Verdict {...overview} isOld={isOld || overview.stale} />
            <Figures {...overview} />
            <Causes groups={overview.stuck.groups} show={setDialog} />
            <Charts seconds={overview.history} />
            <Activity>
              <Members {...overview} />
            </Activity>
            <Retention {...overview} />
          </>
        )}
      </QueryState>
      {dialog}
    </Page>
  );
}
