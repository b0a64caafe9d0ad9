// The Stuck page: stuck transactions, grouped by target and error, and the other problems.

import { CircleCheck } from 'lucide-react';
import { useState } from 'react';
import { type ResponseOf, useRead } from '../../data/index.ts';
import { Card, Duration, Empty, Notice, Page, QueryState, Stat } from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { StartJob } from '../jobs/start-job.tsx';
import {
  areasOfGroups,
  hasStoppedWork,
  ProblemNotices,
  useProblems,
} from '../overview/problems.tsx';
import { PauseDialog, ResumeDialog } from '../targets/actions.tsx';
import { type Group, GroupCard, type Intent, keyOf } from './group.tsx';
import { useWords } from './words.ts';
import './stuck.css';

export default function Stuck() {
  const words = useWords();
  const query = useRead('GET /v1/stuck', {});
  const problems = useProblems(areasOfGroups(query.data?.count ?? 1));
  const isOtherwiseClear = problems.isKnown && !hasStoppedWork(problems);
  const [intent, setIntent] = useState<Intent>();
  const close = () => setIntent(undefined);
  return (
    <Page title={words.title} description={words.description}>
      <QueryState query={query}>
        {(stuck) => (
          <Groups stuck={stuck} isOtherwiseClear={isOtherwiseClear} onIntent={setIntent} />
        )}
      </QueryState>
      {/* Below the groups, which must not move under the pointer. */}
      <ProblemNotices {...problems} />
      {intent?.action === 'pause' && <PauseDialog target={intent.target} onClose={close} />}
      {intent?.action === 'resume' && (
        <ResumeDialog target={intent.target} path={intent.path} onClose={close} />
      )}
      {intent !== undefined && 'filter' in intent && <StartJob {...intent} onClose={close} />}
    </Page>
  );
}

function Groups({
  stuck,
  isOtherwiseClear,
  onIntent,
}: {
  stuck: ResponseOf<'GET /v1/stuck'>;
  isOtherwiseClear: boolean;
  onIntent: (intent: Intent) => void;
}) {
  const { count, groups, groupCount, complete, oldestAgeMs } = stuck;
  const words = useWords();
  const format = useFormat();
  // Under the pointer every group keeps its place, or a click meant for one target could hit another.
  const [frozen, setFrozen] = useState<readonly Group[]>([]);
  const places = new Map(
    [frozen, groups].flatMap((all) => all.map((group) => [keyOf(group, all), group] as const)),
  );
  if (count === 0 && complete) {
    if (frozen.length > 0) setFrozen([]);
    if (!isOtherwiseClear) return null;
    return (
      <Card>
        <Empty icon={CircleCheck} title={words.none}>
          {words.noneHint}
        </Empty>
      </Card>
    );
  }
  return (
    <>
      <div className="stats">
        <Stat
          label={words.count}
          value={format.number(count)}
          tone="warn"
          href="/transactions?stuck=true"
        />
        <Stat label={words.causes} value={format.number(groupCount)} href="/targets" />
        <Stat
          label={words.oldest}
          value={<Duration ms={oldestAgeMs} />}
          href="/transactions?stuck=true"
        />
      </div>
      {!complete && <Notice tone="warn">{words.incomplete}</Notice>}
      <div
        className="stack"
        onPointerEnter={() => setFrozen(groups)}
        onPointerLeave={() => setFrozen([])}
      >
        {[...places].map(([key, group]) => (
          <GroupCard
            key={key}
            group={group}
            groups={groups}
            isGone={!groups.includes(group)}
            onIntent={onIntent}
          />
        ))}
      </div>
      {groupCount > groups.length && (
        <p className="muted">{words.moreGroups(groupCount - groups.length)}</p>
      )}
    </>
  );
}
