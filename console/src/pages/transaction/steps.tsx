// The graph, the timeline and the chosen call. Of a long transaction they show the steps around that call.

import { ChevronLeft, ChevronRight } from 'lucide-react';
import { useMemo, useState } from 'react';
import { Button, Card, Empty, NumberField } from '../../ui/index.ts';
import type { RepairProps } from './actions.tsx';
import { Call } from './call.tsx';
import { Graph } from './graph.tsx';
import { type Detail, needsAttention, type Row, stepsOf } from './model.ts';
import { Timeline } from './timeline.tsx';
import { useWords } from './words.ts';

const STEPS_SHOWN_MAX = 12;

const rowAt = (rows: readonly Row[], position: number | undefined) =>
  rows.find(({ row }) => row === position);

export function Steps({ detail, repairProps }: { detail: Detail; repairProps: RepairProps }) {
  const words = useWords();
  const { rows } = detail;
  const all = useMemo(() => stepsOf(rows), [rows]);
  const notable = rows.filter(needsAttention);
  const current =
    detail.obstacle?.row ?? (notable.find(({ awaited }) => awaited) ?? notable[0])?.row;
  const [chosen, onSelect] = useState(current);
  const [typed, setTyped] = useState<number | null>(null);
  const row = rowAt(rows, chosen) ?? rowAt(rows, current) ?? all[0]?.[0];
  if (row === undefined)
    return (
      <Card>
        <Empty title={words.noSteps} />
      </Card>
    );
  const found = all.findIndex((step) => step.includes(row));
  const position = Math.max(0, found);
  const from = position - (position % STEPS_SHOWN_MAX);
  const steps = all.slice(from, from + STEPS_SHOWN_MAX);
  const drawing = { detail, steps, selected: row.row, onSelect };
  const goTo = (step: number) => onSelect((all[step]?.[0] ?? row).row);
  const next = notable.find((one) => one.row > row.row) ?? notable[0];
  return (
    <>
      <Card flush title={words.steps}>
        {all.length > STEPS_SHOWN_MAX && (
          <div className="row one-pager">
            <Button
              icon={ChevronLeft}
              label={words.earlierSteps}
              disabledReason={from === 0 ? words.noMoreSteps : undefined}
              onPress={() => goTo(from - STEPS_SHOWN_MAX)}
            />
            <Button
              icon={ChevronRight}
              label={words.laterSteps}
              disabledReason={from + STEPS_SHOWN_MAX >= all.length ? words.noMoreSteps : undefined}
              onPress={() => goTo(from + STEPS_SHOWN_MAX)}
            />
            <span role="status">{words.range(from + 1, from + steps.length, all.length)}</span>
            <NumberField
              label={words.goTo}
              min={1}
              max={all.length}
              value={typed}
              onChange={(step) => {
                setTyped(step);
                goTo((step ?? 0) - 1);
              }}
            />
            {next !== undefined && (
              <Button onPress={() => onSelect(next.row)}>
                {words.nextNotable(notable.length)}
              </Button>
            )}
          </div>
        )}
        <Graph {...drawing} />
      </Card>
      <div className="one-pair">
        <Call key={row.row} detail={detail} row={row} repairProps={repairProps} />
        <Card title={words.timeline}>
          <Timeline {...drawing} />
        </Card>
      </div>
    </>
  );
}
