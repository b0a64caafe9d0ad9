// The columns of the list.

import { memo } from 'react';
import { href } from '../../data/index.ts';
import {
  Badge,
  Checkbox,
  GidLink,
  LabelLinks,
  Link,
  NameLink,
  Status,
  Time,
  UntrustedText,
  visible,
} from '../../ui/index.ts';
import { useTerms } from '../../words/index.ts';
import { type Filter, isUnfinished, labelsInOrder } from './filter.ts';
import type { Summary } from './list-window.ts';
import { SELECTED_MAX, type Selection } from './selection.tsx';
import { StatusBadge } from './status-badge.tsx';
import { useWords } from './words.ts';

/** About so many characters of labels fit into their column at 1,280 pixels. */
const LABEL_CHARS_MAX = 32;

/** A label is left out rather than cut, unless it is the first. */
function fittingCount(labels: readonly (readonly [string, string])[]): number {
  let length = 0;
  const count = labels.findIndex(([key, value]) => {
    length += key.length + value.length + 4;
    return length > LABEL_CHARS_MAX;
  });
  return count < 0 ? labels.length : Math.max(1, count);
}

/** `open`: the gids of the rows that can be selected. */
export function Head({ open, selection }: { open: readonly string[]; selection: Selection }) {
  const words = useWords();
  const first = open.slice(0, SELECTED_MAX);
  return (
    <thead>
      <tr aria-rowindex={1}>
        <th className="txn-select">
          <Checkbox
            hideLabel
            isDisabled={first.length === 0}
            isSelected={first.length > 0 && first.every((gid) => selection.gids.has(gid))}
            onChange={(isSelected) =>
              selection.set(isSelected ? first : [...selection.gids], isSelected)
            }
          >
            {words.selectAll(SELECTED_MAX)}
          </Checkbox>
        </th>
        <th className="txn-status">{words.fields.statuses}</th>
        <th>Gid</th>
        <th className="txn-naming hide-md">{words.naming}</th>
        <th className="txn-obstacle hide-sm">{words.obstacle}</th>
        <th className="txn-short txn-wide">{words.attempts}</th>
        <th className="txn-time txn-wide">{words.nextTry}</th>
        <th className="txn-time hide-sm">{words.created}</th>
      </tr>
    </thead>
  );
}

interface LineProps {
  readonly row: Summary;
  readonly filter: Filter;
  readonly isDeleted: boolean;
  readonly position: number;
  readonly selection: Selection;
}

export const Line = memo(({ row, filter, isDeleted, position, selection }: LineProps) => {
  const isSelected = selection.gids.has(row.gid);
  const words = useWords();
  const labels = labelsInOrder(row.labels, filter);
  const shownCount = fittingCount(labels);
  const obstacle = isDeleted ? null : row.obstacle;
  return (
    <tr aria-rowindex={position + 2} data-gid={row.gid} data-chosen={isSelected || undefined}>
      <td>
        {(isSelected || (!isDeleted && isUnfinished(row.status))) && (
          <Checkbox
            hideLabel
            isDisabled={!isSelected && selection.gids.size >= SELECTED_MAX}
            isSelected={isSelected}
            onChange={(is) => selection.set([row.gid], is)}
          >
            {words.select(visible(row.gid))}
          </Checkbox>
        )}
      </td>
      <td>{isDeleted ? <Badge tone="neutral">{words.deleted}</Badge> : <RowStatus row={row} />}</td>
      <td>
        <span className="txn-two-lines txn-gid">
          <GidLink gid={row.gid} />
          {row.failure && (
            <span className="only-sm muted">
              <Failure failure={row.failure} />
            </span>
          )}
        </span>
      </td>
      <td className="hide-md">
        <span className="txn-two-lines">
          {row.name === null ? (
            <span className="muted">{row.type}</span>
          ) : (
            <NameLink name={row.name} within={filter} />
          )}
          <span className="txn-labels" title={labels.map((pair) => pair.join('=')).join(', ')}>
            <LabelLinks labels={Object.fromEntries(labels.slice(0, shownCount))} within={filter} />
            {labels.length > shownCount && (
              <span className="muted small">+{labels.length - shownCount}</span>
            )}
          </span>
        </span>
      </td>
      <td className="hide-sm">
        {obstacle === null ? (
          row.failure && <Failure failure={row.failure} />
        ) : (
          <Cause obstacle={obstacle} isAborting={row.status === 'aborting'} />
        )}
      </td>
      <td className="txn-wide muted">{row.attemptCount}</td>
      <td className="txn-wide muted">{obstacle !== null && <Time ms={obstacle.nextTryMs} />}</td>
      <td className="hide-sm muted">
        <Time ms={row.createdMs} />
      </td>
    </tr>
  );
});

function RowStatus({ row }: { row: Summary }) {
  if (row.obstacle !== null) return <Status value="stuck" />;
  return row.waitingOn === 'pause' ? <Status value="paused" /> : <StatusBadge of={row} />;
}

function Failure({
  failure: { kind, step, reason },
}: {
  failure: NonNullable<Summary['failure']>;
}) {
  const words = useWords();
  return (
    <span className="txn-stuck-on">
      <UntrustedText truncate text={[words.failureKinds[kind], step].filter(Boolean).join(' · ')} />
      {reason && (
        <span className="txn-reason muted hide-sm">
          <UntrustedText truncate text={reason} />
        </span>
      )}
    </span>
  );
}

/** The target has a line of its own, because its end, the port, often tells services apart. */
function Cause(props: { obstacle: NonNullable<Summary['obstacle']>; isAborting: boolean }) {
  const { hold, errorKind, stepName, target } = props.obstacle;
  const terms = useTerms();
  const parts = [
    hold === 'paused' ? terms.status('paused') : terms.errorKind(errorKind),
    props.isAborting && terms.status('aborting'),
    stepName,
  ];
  return (
    <span className="txn-stuck-on">
      <UntrustedText truncate text={parts.filter(Boolean).join(' · ')} />
      {target !== null && (
        <Link href={href('/target', { name: target })}>
          <UntrustedText mono truncate text={target} />
        </Link>
      )}
    </span>
  );
}
