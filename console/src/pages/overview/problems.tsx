// The cluster's list of what needs an operator, for the Overview and the Stuck page.

import { useState } from 'react';
import { href, type ResponseOf, useRead } from '../../data/index.ts';
import { ButtonLink, ErrorNotice, Link, Notice, ServerText } from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { type Release, ReleaseButton, ReleaseDialog } from '../keys/release.tsx';
import { AcknowledgeButton, AcknowledgeDialog } from '../transaction/acknowledge.tsx';
import { useWords } from './words.ts';
import './problems.css';

type List = ResponseOf<'GET /v1/problems'>;
type Area = List['areas'][number]['area'];

export interface Problems extends List {
  /** While it is false, nothing may be called healthy. */
  readonly isKnown: boolean;
  readonly error: Error | null;
}

const ENTRIES_PER_AREA = 5;
/** The other kinds end when their transactions are repaired. */
const ACKNOWLEDGED_KINDS = ['workflow_interrupted', 'payment_reversed', 'payment_unexpected'];
const PAGES: Readonly<Partial<Record<Area, string>>> = {
  cluster: '/cluster',
  targets: '/targets',
  pauses: '/pauses',
  queues: '/queues',
  keys: '/keys',
  schedules: '/schedules',
  webhooks: '/webhooks',
};

/** The areas that the groups of stuck transactions show. */
export function areasOfGroups(stuckCount: number): readonly Area[] {
  return stuckCount > 0 ? ['transactions', 'targets'] : ['transactions'];
}

/** Leaves out the areas that the page shows in its own way. */
export function useProblems(shownAreas: readonly Area[]): Problems {
  const { data, error, isSuccess } = useRead('GET /v1/problems', { limit: ENTRIES_PER_AREA });
  const areas = data?.areas
    .filter(({ area, count }) => count > 0 && !shownAreas.includes(area))
    .toSorted((one, other) => Number(other.state === 'problem') - Number(one.state === 'problem'));
  return { areas: areas ?? [], problems: data?.problems ?? [], isKnown: isSuccess, error };
}

/** Whether work has stopped, even if no call is failing. */
export function hasStoppedWork({ areas }: Problems): boolean {
  return areas.some(
    ({ area, state }) => area === 'keys' || (area === 'schedules' && state === 'problem'),
  );
}

function addressOf({ area, subject, gids: [gid] }: List['problems'][number]): string | undefined {
  if (area === 'schedules' && subject !== null) return href('/schedule', { id: subject });
  return gid === undefined ? undefined : href('/transaction', { gid });
}

function Entry({
  problem,
  onRelease,
  onAcknowledge,
}: {
  problem: List['problems'][number];
  onRelease: (release: Release) => void;
  onAcknowledge: (gid: string) => void;
}) {
  const {
    kind,
    message,
    subject: key,
    gids: [holder],
  } = problem;
  const [text, address] = [<ServerText key="text" text={message} />, addressOf(problem)];
  return (
    <li className="row">
      {address === undefined ? text : <Link href={address}>{text}</Link>}
      {kind === 'key_kept' && key !== null && holder !== undefined && (
        <ReleaseButton onPress={() => onRelease({ key, holder })} />
      )}
      {ACKNOWLEDGED_KINDS.includes(kind) && key !== null && (
        <AcknowledgeButton small onPress={() => onAcknowledge(key)} />
      )}
    </li>
  );
}

export function ProblemNotices({ areas, problems, error }: Problems) {
  const [words, format] = [useWords(), useFormat()];
  const [release, setRelease] = useState<Release>();
  const [acknowledged, setAcknowledged] = useState<string>();
  const titles: Readonly<Partial<Record<Area, string>>> = words.areas;
  return (
    <>
      {error !== null && <ErrorNotice error={error} />}
      {areas.map(({ area, state, count }) => (
        <Notice
          key={area}
          tone={state === 'problem' ? 'bad' : 'warn'}
          title={titles[area] ?? area}
          action={
            PAGES[area] !== undefined && <ButtonLink href={PAGES[area]}>{words.seeAll}</ButtonLink>
          }
        >
          <ul className="problem-list">
            {problems
              .filter((problem) => problem.area === area)
              .map((problem, at) => (
                <Entry
                  // biome-ignore lint/suspicious/noArrayIndexKey: a subject can have several problems of one kind.
                  key={`${problem.kind} ${problem.subject} ${at}`}
                  problem={problem}
                  onRelease={setRelease}
                  onAcknowledge={setAcknowledged}
                />
              ))}
            {count > ENTRIES_PER_AREA && (
              <li>{words.moreProblems(format.number(count - ENTRIES_PER_AREA))}</li>
            )}
          </ul>
        </Notice>
      ))}
      {release && <ReleaseDialog release={release} onClose={() => setRelease(undefined)} />}
      {acknowledged !== undefined && (
        <AcknowledgeDialog gid={acknowledged} onClose={() => setAcknowledged(undefined)} />
      )}
    </>
  );
}
