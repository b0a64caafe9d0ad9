// When each call was made: one lane for a call, and one mark for an attempt.

import { ToggleButton } from 'react-aria-components';
import { Empty, UntrustedText } from '../../ui/index.ts';
import { useFormat, useTerms } from '../../words/index.ts';
import type { Drawing } from './graph.tsx';
import { isSpecificError, nameOfStep, type Row } from './model.ts';
import { useWords } from './words.ts';

const OUTCOMES = {
  success: { tone: 'good', sign: '✓' },
  failure: { tone: 'bad', sign: '×' },
  ongoing: { tone: 'info', sign: '…' },
  unknown: { tone: 'warn', sign: '!' },
};

/** A compensation that was omitted or skipped has an end, but no call. */
const hasEnded = ({ state }: Row) => ['succeed', 'committed', 'failed'].includes(state);
const startOf = (row: Row) => row.attempts[0]?.atMs ?? row.finishedMs ?? Number.MAX_VALUE;

export function Timeline({ detail, steps, selected, onSelect }: Drawing) {
  const words = useWords();
  const format = useFormat();
  const rows = steps
    .flat()
    .filter((row) => row.attemptCount > 0 || row.awaited || hasEnded(row))
    .sort((one, other) => startOf(one) - startOf(other));
  if (rows.length === 0) return <Empty title={words.noCalls} />;
  const ends = rows.flatMap(({ attempts }) => attempts.map((one) => one.atMs + one.durationMs));
  const spanMs = Math.max(
    2,
    Math.max(detail.finishedMs ?? detail.nowMs, ...ends) - detail.createdMs,
  );
  const share = (ms: number) =>
    Math.min(100, Math.max(0, (100 * (ms - detail.createdMs)) / spanMs));
  return (
    <div className="one-timeline small">
      <div className="one-axis muted">
        <span>{format.clock(detail.createdMs)}</span>
        <span className="hide-sm">+{format.duration(spanMs / 2)}</span>
        <span>+{format.duration(spanMs)}</span>
      </div>
      <ol aria-label={words.timeline}>
        {rows.map((row) => (
          <li key={row.row}>
            <ToggleButton
              className="one-lane"
              isSelected={row.row === selected}
              onChange={() => onSelect(row.row)}
            >
              <UntrustedText truncate text={`${nameOfStep(row)} ${row.op}`} />
              <Track row={row} share={share} />
            </ToggleButton>
          </li>
        ))}
      </ol>
      <p className="muted">{words.legend}</p>
    </div>
  );
}

function Track({ row, share }: { row: Row; share: (ms: number) => number }) {
  const words = useWords();
  const terms = useTerms();
  const format = useFormat();
  const from = share(startOf(row));
  const to = row.awaited ? 100 : share(row.finishedMs ?? row.attempts.at(-1)?.atMs ?? 0);
  const recorded = row.status === 'failed' ? 'failure' : 'success';
  const isRecordedOnly = row.finishedMs !== null && row.attempts.at(-1)?.outcome !== recorded;
  return (
    <span className="one-track">
      <span className="one-wait" style={{ left: `${from}%`, right: `${100 - to}%` }} />
      {row.attempts.map(({ attempt, atMs, durationMs, outcome, errorKind }) => {
        const label = words.mark(
          attempt,
          isSpecificError(errorKind) ? terms.errorKind(errorKind) : terms.status(outcome),
          format.duration(durationMs),
        );
        return (
          <span
            key={attempt}
            role="img"
            aria-label={label}
            title={label}
            className="one-mark"
            data-tone={OUTCOMES[outcome].tone}
            data-sign={OUTCOMES[outcome].sign}
            style={{ left: `${share(atMs)}%`, width: `${share(atMs + durationMs) - share(atMs)}%` }}
          />
        );
      })}
      {isRecordedOnly && (
        <span
          role="img"
          aria-label={terms.status(recorded)}
          className="one-mark"
          data-tone={OUTCOMES[recorded].tone}
          data-sign={OUTCOMES[recorded].sign}
          style={{ left: `${to}%` }}
        />
      )}
      {row.awaited && <span role="img" aria-label={words.nextTry} className="one-mark one-next" />}
    </span>
  );
}
