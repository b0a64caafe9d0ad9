// The transactions that are stuck on one route with one kind of error, and what can be done about them.

import { Pause, Play } from 'lucide-react';
import { href, type ResponseOf } from '../../data/index.ts';
import {
  Button,
  Duration,
  ErrorKind,
  GidLink,
  Link,
  NameLink,
  Status,
  TargetLink,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat, useTerms } from '../../words/index.ts';
import { ICONS, type JobRequest, VARIANTS } from '../jobs/start-job.tsx';
import { useWords as useJobWords } from '../jobs/words.ts';
import { useWords } from './words.ts';

export type Group = ResponseOf<'GET /v1/stuck'>['groups'][number];
export type Intent =
  | JobRequest
  | {
      readonly action: 'pause' | 'resume';
      readonly target: string;
      readonly path: string | undefined;
    };

interface Props {
  readonly group: Group;
  readonly groups: readonly Group[];
  readonly isGone: boolean;
  readonly onIntent: (intent: Intent) => void;
}

/** Exceptions are also grouped by where they were thrown, but no filter selects by that. */
function withSameFilter({ target, route, errorKind }: Group, groups: readonly Group[]): Group[] {
  return groups.filter(
    (one) => one.target === target && one.route === route && one.errorKind === errorKind,
  );
}

/**
 * Not every role may see `thrownAt`, and the overview lacks it. The position is then used instead.
 */
export function keyOf(group: Group, groups: readonly Group[]): string {
  const { target, route = '', errorKind, thrownAt } = group;
  const place = thrownAt ?? withSameFilter(group, groups).indexOf(group);
  return `${errorKind} ${target ?? ''} ${route} ${place}`;
}

/** The other routes on which its target has the same error. */
function otherRoutesOf({ target, route, errorKind }: Group, groups: readonly Group[]): string[] {
  return groups
    .filter((one) => one.target === target && one.errorKind === errorKind && one.route !== route)
    .map((one) => one.route ?? '/');
}

/** The filter has a path only where the target has other routes. */
export function filterOf(group: Group, groups: readonly Group[]) {
  const { target, route, errorKind } = group;
  if (target === null) return { errorKind };
  return otherRoutesOf(group, groups).length === 0
    ? { target, errorKind }
    : { target, path: route, errorKind };
}

/** A filter takes its path as a prefix, in which `*` stands for any segment. */
function coversOthers(group: Group, groups: readonly Group[]): boolean {
  const segmentsOf = (route = '') => route.split('/').filter(Boolean);
  const own = segmentsOf(group.route);
  return otherRoutesOf(group, groups)
    .map(segmentsOf)
    .some((other) =>
      own.every((one, at) => one === other[at] || (one === '*' && at < other.length)),
    );
}

export function GroupCard(props: Props) {
  const { group, groups, isGone } = props;
  const { target, route, errorKind, hold } = group;
  const words = useWords();
  const terms = useTerms();
  const format = useFormat();
  return (
    <article className="stuck-group" data-tone={isGone || hold === 'paused' ? 'neutral' : 'warn'}>
      <div className="stuck-count">
        <Link href={href('/transactions', { stuck: true, ...filterOf(group, groups) })}>
          <strong>{isGone ? '–' : format.number(group.count)}</strong>{' '}
          <span className="small">{isGone ? words.gone : words.unit(group.count)}</span>
        </Link>
      </div>
      <div className="stuck-cause">
        <h2 className="row">
          {target === null ? words.noTarget : <TargetLink target={target} />}
          {target !== null && route !== undefined && <UntrustedText mono text={route} />}
          <ErrorKind kind={errorKind} />
          {hold !== null && <Status value={hold} />}
        </h2>
        <Example group={group} />
        <p>{hold === 'paused' ? words.pausedHint : terms.advice(errorKind)}</p>
        <dl className="small">
          <div>
            <dt>{words.oldest}</dt>
            <dd>
              <Duration ms={group.oldestAgeMs} />
            </dd>
          </div>
          <div>
            <dt>{words.attempts}</dt>
            <dd>{format.number(group.attemptsMax)}</dd>
          </div>
          <div>
            <dt>{words.nextTry}</dt>
            <dd>
              <Time ms={group.nextTryMs} />
            </dd>
          </div>
        </dl>
        <ul className="job-samples small" aria-label={words.samples}>
          {group.sampleGids.map((gid) => (
            <li key={gid}>
              <GidLink gid={gid} />
            </li>
          ))}
        </ul>
      </div>
      <Actions {...props} />
    </article>
  );
}

/** Shows the group's names, and the step and the response on which the oldest is stuck. */
function Example({ group }: { group: Group }) {
  const { target, errorKind, names, step, answer, thrownAt } = group;
  const words = useWords();
  const within = { stuck: true, target, errorKind };
  return (
    <>
      {(names.length > 0 || step) && (
        <div className="row">
          {names.map((name) => (
            <NameLink key={name} name={name} within={within} />
          ))}
          {step && (
            <span>
              <span className="muted">{words.step}</span> <UntrustedText mono text={step} />
            </span>
          )}
        </div>
      )}
      {answer && (
        <div className="stuck-quote small">
          <span className="muted nowrap">{words.answer}</span>
          <UntrustedText mono text={answer} />
        </div>
      )}
      {thrownAt !== undefined && (
        <div className="stuck-quote small">
          <span className="muted nowrap">{words.thrownAt}</span>
          <UntrustedText mono text={thrownAt} />
        </div>
      )}
    </>
  );
}

function Actions({ group, groups, onIntent }: Props) {
  const { target, hold, pausedPath, errorKind } = group;
  const words = useWords();
  const terms = useTerms();
  const jobWords = useJobWords();
  // No filter means "without a target", and the error alone would take in other groups.
  if (target === null) return <p className="stuck-actions small muted">{words.noTargetHint}</p>;
  const tooWide = withSameFilter(group, groups).some((one) => one !== group)
    ? words.sharesFilter
    : coversOthers(group, groups)
      ? words.coversOthers
      : undefined;
  const whyNoRetry = /^(outcome_unknown|refund_rejected)$/.test(errorKind)
    ? terms.advice(errorKind)
    : undefined;
  const toggle = hold === 'paused' ? 'resume' : 'pause';
  return (
    <div className="row stuck-actions">
      <Button
        icon={toggle === 'pause' ? Pause : Play}
        permission="txn:operate"
        onPress={() => onIntent({ action: toggle, target, path: pausedPath })}
      >
        {words[toggle]}
      </Button>
      {(['retry', 'abort'] as const).map((action) => (
        <Button
          key={action}
          icon={ICONS[action]}
          variant={VARIANTS[action]}
          disabledReason={action === 'abort' ? tooWide : whyNoRetry}
          permission="txn:operate"
          onPress={() => onIntent({ action, filter: filterOf(group, groups) })}
        >
          {jobWords.all[action]}
        </Button>
      ))}
    </div>
  );
}
