// One line and one bar for each step. Only the lines in view are drawn, and the time axis fits them.

import { type KeyboardEvent, useId, useLayoutEffect, useMemo, useRef, useState } from 'react';
import { useNow } from '../../data/index.ts';
import { Duration, Time, UntrustedText } from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { BADGES } from './badges.ts';
import { type Detail, isTimer, nameOfStep } from './model.ts';
import { useRecapWords } from './recap-words.ts';
import { type Axis, axisOf, committedOf, extentOf, type StepLine } from './step-lines.ts';
import { useStepWords } from './step-words.ts';
import { useWords } from './words.ts';

/** The line height in pixels. */
const LINE = 32;
export const LINES_IN_VIEW = 16;
/** This many lines are drawn above and below the view, so that a fast scroll shows no gap. */
const OVERSCAN = 12;
const DAY_MS = 86_400_000;

interface Props {
  readonly detail: Detail;
  readonly lines: readonly StepLine[];
  readonly selected: StepLine;
  readonly onSelect: (line: StepLine) => void;
}

function movedBy(key: string, position: number, count: number): number | undefined {
  const moves: Readonly<Record<string, number>> = {
    ArrowDown: position + 1,
    ArrowUp: position - 1,
    PageDown: position + LINES_IN_VIEW,
    PageUp: position - LINES_IN_VIEW,
    Home: 0,
    End: count - 1,
  };
  const next = moves[key];
  return next === undefined ? undefined : Math.min(count - 1, Math.max(0, next));
}

export function StepList({ detail, lines, selected, onSelect }: Props) {
  const words = useWords();
  const id = useId();
  const scroller = useRef<HTMLDivElement>(null);
  const [scrolled, setScrolled] = useState(0);
  // The clock ticks once a second, and a response can be newer.
  const nowMs = Math.max(useNow(), detail.nowMs);
  const position = lines.indexOf(selected);
  useLayoutEffect(() => {
    const box = scroller.current;
    if (box === null) return;
    const above = position * LINE - box.scrollTop;
    const below = above + LINE - box.clientHeight;
    if (above < -LINE || below > LINE) box.scrollTop = (position - LINES_IN_VIEW / 2) * LINE;
    else box.scrollTop += Math.min(0, above) + Math.max(0, below);
    setScrolled(Math.round(box.scrollTop / LINE));
  }, [position]);
  const first = Math.max(0, Math.min(scrolled, lines.length - LINES_IN_VIEW));
  const axis = axisOf(lines.slice(first, first + LINES_IN_VIEW), nowMs);
  const lastCommitted = useMemo(() => committedOf(detail).steps.at(-1), [detail]);
  const onKeyDown = (event: KeyboardEvent) => {
    const next = lines[movedBy(event.key, position, lines.length) ?? -1];
    if (next === undefined) return;
    event.preventDefault();
    onSelect(next);
  };
  // A screen reader needs the selected line, also when it is out of view.
  const isDrawn = (at: number) =>
    at === position || (at >= first - OVERSCAN && at < first + LINES_IN_VIEW + OVERSCAN);
  return (
    <div className="flow-list">
      <Head axis={axis} nowMs={nowMs} />
      <div
        ref={scroller}
        role="listbox"
        tabIndex={0}
        aria-label={words.steps}
        aria-activedescendant={`${id}-${position}`}
        style={{ maxHeight: LINES_IN_VIEW * LINE }}
        onKeyDown={onKeyDown}
        onScroll={({ currentTarget }) => setScrolled(Math.round(currentTarget.scrollTop / LINE))}
      >
        <div style={{ height: lines.length * LINE }}>
          {lines.map(
            (line, at) =>
              isDrawn(at) && (
                // biome-ignore lint/a11y/useKeyWithClickEvents lint/a11y/useFocusableInteractive: the list has the focus and takes the keys.
                <div
                  key={line.row.row}
                  id={`${id}-${at}`}
                  role="option"
                  className="flow-line"
                  aria-selected={at === position}
                  aria-posinset={at + 1}
                  aria-setsize={lines.length}
                  data-commit-point={line.row === lastCommitted || undefined}
                  style={{ top: at * LINE, height: LINE }}
                  onClick={() => onSelect(line)}
                >
                  <Cells
                    line={line}
                    isCommitPoint={line.row === lastCommitted}
                    axis={axis}
                    nowMs={nowMs}
                  />
                </div>
              ),
          )}
        </div>
      </div>
    </div>
  );
}

function Head({ axis, nowMs }: { axis: Axis | undefined; nowMs: number }) {
  const words = useStepWords();
  const format = useFormat();
  return (
    <div className="flow-head muted" aria-hidden="true">
      <span>{words.step}</span>
      <span>{words.state}</span>
      <span className="flow-axis">
        {axis && (
          <>
            <span title={format.time(axis.fromMs)}>
              {nowMs - axis.fromMs < DAY_MS
                ? format.clock(axis.fromMs)
                : format.time(axis.fromMs).slice(0, 10)}
            </span>
            <span>+{format.duration(axis.spanMs)}</span>
          </>
        )}
      </span>
      <span className="flow-duration">{words.duration}</span>
    </div>
  );
}

interface CellProps {
  readonly line: StepLine;
  readonly isCommitPoint: boolean;
  readonly axis: Axis | undefined;
  readonly nowMs: number;
}

function Cells({ line, isCommitPoint, axis, nowMs }: CellProps) {
  const { row, state, bars } = line;
  const words = useWords();
  const { commitPoint } = useStepWords();
  const { tone, icon: Icon } = BADGES[state];
  const [own] = bars;
  return (
    <>
      <span className="flow-name" data-tone={tone}>
        <Icon aria-hidden />
        <UntrustedText mono truncate text={row.op === 'resume' ? words.program : nameOfStep(row)} />{' '}
        <span className="flow-note muted">
          {isCommitPoint ? commitPoint : <Note line={line} />}
        </span>
      </span>{' '}
      <span className="flow-state" data-tone={tone}>
        {words.states[state]}
      </span>{' '}
      <span className="flow-track">
        {axis &&
          bars.map((bar, at) => {
            const { left, width } = extentOf(bar, axis, nowMs);
            return (
              <span
                key={at === 0 ? 'step' : 'undo'}
                className="flow-bar"
                data-tone={BADGES[bar.state].tone}
                data-open={bar.toMs === undefined || undefined}
                data-timer={isTimer(row) || undefined}
                style={{ left: `${left}%`, width: `${width}%` }}
              />
            );
          })}
      </span>
      <span className="flow-duration muted">
        <Duration ms={own === undefined ? null : (own.toMs ?? nowMs) - own.fromMs} />
      </span>
    </>
  );
}

function Note({ line: { row } }: { line: StepLine }) {
  const [words, { attempts }] = [useStepWords(), useRecapWords()];
  const { op, awaited, untilMs, status, step } = row;
  if (awaited && untilMs !== undefined)
    return (
      <>
        {op === 'sleep' ? words.ends : words.timesOut} <Time ms={untilMs} />
      </>
    );
  // The lookups of a payment are no failed attempts.
  if (row.payment !== undefined) return row.payment.pending ? words.pendingAtProvider : null;
  if (row.cleanup) return words.cleanup;
  if (row.inherited) return words.inherited;
  if (op === 'child' || op === 'sleep' || op === 'wait') return words.kinds[op];
  if (awaited && row.attempts.at(-1)?.errorKind === 'outcome_unknown') return words.outcomeUnknown;
  // One attempt is worth a note only if it has not ended the step.
  const count = step?.attemptCount ?? 0;
  return op === 'action' && count > (status === 'prepared' ? 0 : 1) ? attempts(count) : null;
}
