// The largest groups of stuck transactions, each with what to do about it.

import { Pause, Play, RotateCw } from 'lucide-react';
import type { ReactNode } from 'react';
import { href, type ResponseOf } from '../../data/index.ts';
import {
  Button,
  Card,
  ErrorKind,
  Link,
  NameLink,
  Status,
  TargetLink,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useStableOrder } from '../../ui/table.tsx';
import { useFormat, useTerms } from '../../words/index.ts';
import { StartJob } from '../jobs/start-job.tsx';
import { filterOf, keyOf } from '../stuck/group.tsx';
import { useWords as useStuckWords } from '../stuck/words.ts';
import { PauseDialog, ResumeDialog } from '../targets/actions.tsx';
import { useWords } from './words.ts';

type Group = ResponseOf<'GET /v1/stuck'>['groups'][number];
type Show = (dialog: ReactNode) => void;

const SHOWN_MAX = 5;

function Cause({ group, groups, show }: { group: Group; groups: readonly Group[]; show: Show }) {
  const [words, format, terms] = [useWords(), useFormat(), useTerms()];
  const { noTargetHint } = useStuckWords();
  const { target, route, errorKind, hold, pausedPath } = group;
  const filter = filterOf(group, groups);
  const whyNoRetry = /^(outcome_unknown|refund_rejected)$/.test(errorKind)
    ? terms.advice(errorKind)
    : undefined;
  const close = (): void => show(undefined);
  const [Toggle, icon, label] =
    hold === 'paused' ? [ResumeDialog, Play, words.resume] : [PauseDialog, Pause, words.pause];
  return (
    <li className="overview-cause">
      <Link className="overview-count" href={href('/transactions', { ...filter, stuck: true })}>
        {words.groupCount(format.number(group.count))}
      </Link>
      <div className="overview-why">
        <div className="row">
          {target !== null && <TargetLink target={target} />}
          {target !== null && route !== undefined && <UntrustedText mono text={route} />}
          <ErrorKind kind={errorKind} />
          {hold && <Status value={hold} />}
          {group.names.map((name) => (
            <NameLink key={name} name={name} within={{ ...filter, stuck: true }} />
          ))}
        </div>
        <p className="muted">
          {hold === 'paused' || hold === 'quarantine' ? words.held[hold] : terms.advice(errorKind)}
        </p>
      </div>
      <div className="overview-when small">
        <Link href={href('/transaction', { gid: group.sampleGids[0] })}>
          {words.oldestOf(format.duration(group.oldestAgeMs))}
        </Link>
        <span className="muted">
          {words.nextTry} <Time ms={group.nextTryMs} />
        </span>
      </div>
      <div className="row">
        {target !== null && (
          <Button
            small
            icon={icon}
            permission="txn:operate"
            onPress={() => show(<Toggle target={target} path={pausedPath} onClose={close} />)}
          >
            {label}
          </Button>
        )}
        <Button
          small
          icon={RotateCw}
          // No filter means "without a target", and the error alone would take in other groups.
          disabledReason={target === null ? noTargetHint : whyNoRetry}
          permission="txn:operate"
          onPress={() => show(<StartJob action="retry" filter={filter} onClose={close} />)}
        >
          {words.retry}
        </Button>
      </div>
    </li>
  );
}

/** The card keeps its space while empty, to avoid a layout shift on every failed call. */
export function Causes({ groups, show }: { groups: readonly Group[]; show: Show }) {
  const words = useWords();
  const { ordered, pointerProps } = useStableOrder(groups, (group) => keyOf(group, groups));
  return (
    <Card
      flush
      title={words.why}
      actions={
        <Link className="small" href="/stuck">
          {words.allCauses}
        </Link>
      }
    >
      <ul className="overview-list" {...pointerProps}>
        {groups.length === 0 && <li className="overview-cause muted">{words.noCause}</li>}
        {ordered.slice(0, SHOWN_MAX).map((group) => (
          <Cause key={keyOf(group, groups)} group={group} groups={groups} show={show} />
        ))}
      </ul>
    </Card>
  );
}
