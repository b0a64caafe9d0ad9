// The columns of the list.

import { memo } from 'react';
import {
  Badge,
  Checkbox,
  GidLink,
  LabelLinks,
  NameLink,
  Status,
  TargetLink,
  Time,
  UntrustedText,
  visible,
} from '../../ui/index.ts';
import { useTerms } from '../../words/index.ts';
import { type Filter, isUnfinished } from './filter.ts';
import type { Summary } from './list-window.ts';
import { SELECTED_MAX, type Selection } from './selection.tsx';
import { useWords } from './words.ts';

const LABELS_SHOWN_MAX = 2;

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
  const terms = useTerms();
  const labels = Object.entries(row.labels);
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
      <td>
        {isDeleted ? (
          <Badge tone="neutral">{words.deleted}</Badge>
        ) : (
          <Status value={obstacle === null ? row.status : 'stuck'} />
        )}
      </td>
      <td>
        <GidLink gid={row.gid} />
      </td>
      <td className="hide-md">
        <span className="txn-cause">
          {row.name === null ? (
            <span className="muted">{row.type}</span>
          ) : (
            <NameLink name={row.name} within={filter} />
          )}
          <LabelLinks
            labels={Object.fromEntries(labels.slice(0, LABELS_SHOWN_MAX))}
            within={filter}
          />
          {labels.length > LABELS_SHOWN_MAX && (
            <span className="muted small">+{labels.length - LABELS_SHOWN_MAX}</span>
          )}
        </span>
      </td>
      <td className="hide-sm">
        {obstacle !== null && (
          <span className="txn-cause">
            {obstacle.hold === 'paused' ? (
              <Status value="paused" />
            ) : (
              terms.errorKind(obstacle.errorKind)
            )}
            {row.status === 'aborting' && <Status value="aborting" />}
            {obstacle.stepName !== null && <UntrustedText truncate text={obstacle.stepName} />}
            <span className="hide-md">
              <TargetLink target={obstacle.target} />
            </span>
          </span>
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
