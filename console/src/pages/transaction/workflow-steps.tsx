// The steps of a typed workflow: a list that can be searched, and beside it the selected step.

import { useMemo, useState } from 'react';
import { Card, Empty, Segments, TextField } from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import type { RepairProps } from './actions.tsx';
import { Call } from './call.tsx';
import { Child } from './child.tsx';
import type { Detail } from './model.ts';
import {
  currentLine,
  LINE_FILTERS,
  type LineFilter,
  matching,
  type StepLine,
  stepLinesOf,
} from './step-lines.ts';
import { LINES_IN_VIEW, StepList } from './step-list.tsx';
import { useStepWords } from './step-words.ts';
import { useWords } from './words.ts';
import './workflow-steps.css';

interface Props {
  readonly detail: Detail;
  readonly repairProps: RepairProps;
}

/** Unlike the position of its row, this names no other step after a continue-as-new. */
const keyOf = ({ row: { op, branchId } }: StepLine) => `${op} ${branchId}`;

export function WorkflowSteps({ detail, repairProps }: Props) {
  const { steps } = useWords();
  const words = useStepWords();
  const format = useFormat();
  const all = useMemo(() => stepLinesOf(detail), [detail]);
  const [filter, setFilter] = useState<LineFilter>('all');
  const [text, setText] = useState('');
  const lines = useMemo(() => matching(all, filter, text), [all, filter, text]);
  const [chosen, setChosen] = useState<string>();
  const selected =
    lines.find((line) => keyOf(line) === chosen) ??
    (lines.length < all.length ? lines[0] : currentLine(lines, detail));
  // The selection does not follow the workflow, or a repair button would change its step under the pointer.
  if (selected !== undefined && keyOf(selected) !== chosen) setChosen(keyOf(selected));
  const options = (Object.keys(LINE_FILTERS) as LineFilter[])
    .map((value) => ({ value, count: all.filter(LINE_FILTERS[value]).length }))
    .filter(({ value, count }) => count > 0 || value === filter)
    .map(({ value, count }) => ({
      value,
      label: `${words.filters[value]} ${format.number(count)}`,
    }));
  const tools = (all.length > LINES_IN_VIEW || filter !== 'all' || text !== '') && (
    <>
      <Segments label={words.show} value={filter} options={options} onChange={setFilter} />
      <TextField
        hideLabel
        type="search"
        label={words.find}
        placeholder={words.find}
        value={text}
        onChange={setText}
      />
      <span role="status" className="sr-only">
        {text !== '' && words.found(lines.length, all.length)}
      </span>
    </>
  );
  return (
    <div className="flow-steps">
      <Card flush title={steps} actions={tools}>
        {selected === undefined ? (
          <Empty title={all.length === 0 ? words.none : words.noMatch} />
        ) : (
          <StepList
            detail={detail}
            lines={lines}
            selected={selected}
            onSelect={(line) => setChosen(keyOf(line))}
          />
        )}
      </Card>
      {selected && (
        <Selected key={keyOf(selected)} line={selected} detail={detail} repairProps={repairProps} />
      )}
    </div>
  );
}

function Selected({ line: { row, undo }, ...props }: Props & { line: StepLine }) {
  if (row.childGid !== undefined)
    return <Child detail={props.detail} row={row} gid={row.childGid} />;
  return (
    <div className="stack">
      <Call row={row} {...props} />
      {undo && !row.committed && <Call row={undo} {...props} />}
    </div>
  );
}
