// The steps from left to right in the order in which they run, each with its compensation below it.

import { useEffect, useRef } from 'react';
import { ToggleButton } from 'react-aria-components';
import { UntrustedText, visible } from '../../ui/index.ts';
import { BADGES } from './badges.ts';
import {
  type Detail,
  nameOfStep,
  type Position,
  positionsOf,
  type Row,
  type Step,
} from './model.ts';
import { useWords } from './words.ts';

export interface Drawing {
  readonly detail: Detail;
  readonly steps: readonly Step[];
  readonly selected: number;
  readonly onSelect: (row: number) => void;
}

const WIDTH = 224;
const GAP = 40;
/** The line height of a step's name and of each call, as in transaction.css. */
const LINE = 32;

export function Graph(drawing: Drawing) {
  const { steps, selected } = drawing;
  const words = useWords();
  const scroller = useRef<HTMLDivElement>(null);
  const places = positionsOf(steps);
  const laneHeight = LINE * (1.5 + Math.max(...steps.map(({ length }) => length)));
  const at = ({ column, lane }: Position) => ({
    left: column * (WIDTH + GAP),
    top: lane * laneHeight,
  });
  const size = {
    width: Math.max(...places.map((place) => at(place).left)) + WIDTH,
    height: Math.max(...places.map((place) => at(place).top)) + laneHeight - 12,
  };
  const arrow = (from: Position, to: Position) => {
    const [x, y] = [at(to).left - 2, at(to).top + 1.5 * LINE];
    const [startX, startY] = [at(from).left + WIDTH, at(from).top + 1.5 * LINE];
    // An arrow that skips columns runs between the lanes, or it would seem to come from a step in
    // between.
    const way =
      to.column - from.column > 1
        ? `h10V${at(from).top + laneHeight - 7}H${x - 14}V${y}`
        : `C${x - 16} ${startY} ${startX + 12} ${y} ${x - 6} ${y}`;
    return `M${startX} ${startY}${way}H${x}m-5 -4l5 4l-5 4`;
  };
  useEffect(() => {
    const box = scroller.current;
    const step = box?.querySelector(`[data-row="${selected}"]`)?.closest('li');
    if (!box || !step || step.matches(':focus-within')) return;
    box.scrollTo(step.offsetLeft - (box.clientWidth - WIDTH) / 2, step.offsetTop - LINE);
  }, [selected]);
  return (
    <div className="one-graph" ref={scroller}>
      <div style={size}>
        <svg {...size} aria-hidden="true">
          <path d={places.flatMap((to) => to.before.map((from) => arrow(from, to))).join('')} />
        </svg>
        <ol aria-label={words.steps}>
          {places.map((place) => (
            <li key={place.step[0].row} style={{ ...at(place), width: WIDTH }}>
              <Title row={place.step[0]} />
              {place.step.map((row) => (
                <Node key={row.row} row={row} {...drawing} />
              ))}
            </li>
          ))}
        </ol>
      </div>
    </div>
  );
}

function Title({ row }: { row: Row }) {
  const path = /[^/:](\/[^?#]+)/.exec(row.url)?.[1] ?? row.target ?? '';
  return (
    <div className="one-step-name">
      <strong>
        <UntrustedText mono truncate text={nameOfStep(row)} />
      </strong>
      <span className="muted">
        <UntrustedText truncate text={path} />
      </span>
    </div>
  );
}

function Node({ row, selected, onSelect }: Drawing & { row: Row }) {
  const words = useWords();
  const { state } = row;
  const { tone, icon: Icon } = BADGES[state];
  return (
    <ToggleButton
      className="one-node"
      data-tone={tone}
      data-row={row.row}
      isSelected={row.row === selected}
      onChange={() => onSelect(row.row)}
    >
      <Icon size={14} aria-hidden />
      <span className="sr-only">{visible(nameOfStep(row))}</span> {row.op}{' '}
      <span className="one-node-state">
        {words.states[state]}
        {/* The number of the attempt, as in their list. "Succeeded ×7" would read as seven payments. */}
        {row.attemptCount > 1 && ` #${row.attemptCount}`}
      </span>
    </ToggleButton>
  );
}
