import { ChartLine, Table2 } from 'lucide-react';
import { useEffect, useRef, useState } from 'react';
import UPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { useNow } from '../data/index.ts';
import { useStore } from '../store.ts';
import { shownTheme } from '../theme.ts';
import { useFormat } from '../words/index.ts';
import { Button } from './button.tsx';
import type { Tone } from './status.tsx';
import { Table } from './table.tsx';
import { useWords } from './words.ts';

interface ChartProps {
  readonly label: string;
  readonly timesMs: readonly number[];
  readonly series: readonly {
    readonly label: string;
    readonly tone: Tone;
    readonly values: readonly (number | null)[];
  }[];
}

/** The lines differ by more than their colour. */
const DASHES = [[], [6, 3], [2, 3]];

/** A value between two gaps has no line, so it gets a dot. */
function lonePoints({ data }: UPlot, line: number): number[] {
  const has = (at: number): boolean => typeof data[line]?.[at] === 'number';
  return [...data[0].keys()].filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}

function optionsFor(
  box: HTMLElement,
  tones: readonly string[],
  clock: (ms: number) => string,
): UPlot.Options {
  const style = getComputedStyle(box);
  const colour = (name: string): string => style.getPropertyValue(`--${name}`);
  const axis = {
    stroke: colour('muted'),
    font: `11px ${style.fontFamily}`,
    ticks: { show: false },
  };
  return {
    width: box.clientWidth,
    height: box.clientHeight,
    ms: 1,
    legend: { show: false },
    cursor: { y: false, drag: { x: false } },
    scales: {
      y: { range: (_plot, _min, max: number | null) => [0, Math.max(4, (max ?? 0) * 1.1)] },
    },
    axes: [
      {
        ...axis,
        size: 24,
        space: 90,
        incrs: [1, 2, 5, 10, 15, 30, 60, 300, 900, 1_800, 3_600, 7_200, 14_400, 21_600, 43_200].map(
          (seconds) => seconds * 1_000,
        ),
        grid: { show: false },
        values: (_plot, times, _axis, _space, stepMs) =>
          times.map((ms) => clock(ms).slice(0, stepMs < 60_000 ? 8 : 5)),
      },
      { ...axis, size: 44, grid: { stroke: colour('border'), width: 1 } },
    ],
    series: [
      {},
      ...tones.map((tone, line) => ({
        stroke: colour(tone),
        fill: line === 0 ? `${colour(tone)}18` : undefined,
        width: 1.75,
        dash: DASHES[line]?.map((length) => length * devicePixelRatio),
        points: { show: false, size: 4, fill: colour(tone), filter: lonePoints },
      })),
    ],
  };
}

function Plot({
  label,
  timesMs,
  series,
  onPoint,
}: ChartProps & { onPoint: (point: number | null) => void }) {
  const box = useRef<HTMLDivElement>(null);
  const [plot, setPlot] = useState<UPlot>();
  const { clock } = useFormat();
  const tones = series.map(({ tone }) => tone).join();
  useEffect(() => {
    const element = box.current;
    if (element === null) return undefined;
    const hooks = { setCursor: [({ cursor }: UPlot) => onPoint(cursor.idx ?? null)] };
    const made = new UPlot({ ...optionsFor(element, tones.split(','), clock), hooks }, [], element);
    const observer = new ResizeObserver(() =>
      made.setSize({ width: element.clientWidth, height: element.clientHeight }),
    );
    observer.observe(element);
    setPlot(made);
    return () => {
      observer.disconnect();
      made.destroy();
    };
  }, [tones, clock, onPoint]);
  useEffect(
    () => plot?.setData([[...timesMs], ...series.map(({ values }) => [...values])]),
    [plot, timesMs, series],
  );
  return <div className="chart-plot" ref={box} role="img" aria-label={label} />;
}

export function Chart(props: ChartProps) {
  const { label, timesMs, series } = props;
  const [words, format, theme] = [useWords(), useFormat(), useStore(shownTheme)];
  const nowMs = useNow();
  const [isTable, setTable] = useState(false);
  const [point, setPoint] = useState<number | null>(null);
  const number = (value: number | null | undefined) =>
    typeof value === 'number' ? format.number(value) : '–';
  const timeOf = (at: number): number => timesMs[at] ?? 0;
  return (
    <div className="chart">
      {isTable ? (
        <Table
          label={label}
          rows={[...timesMs.keys()]
            .filter((at) => series.some(({ values }) => values[at] !== null))
            .reverse()}
          rowKey={timeOf}
          columns={[
            { header: words.time, cell: (at) => format.clock(timeOf(at)) },
            ...series.map((one) => ({
              header: one.label,
              align: 'end' as const,
              cell: (at: number) => number(one.values[at]),
            })),
          ]}
        />
      ) : (
        <Plot key={theme} {...props} onPoint={setPoint} />
      )}
      <div className="chart-legend small">
        {series.map((one, line) => (
          <span key={one.label} data-tone={one.tone}>
            <svg width="18" height="8" aria-hidden="true">
              <path d="M0 4h18" strokeDasharray={DASHES[line]?.join(' ')} />
            </svg>
            {one.label} {point !== null && <strong>{number(one.values[point])}</strong>}
          </span>
        ))}
        <span className="muted">
          {point === null ? format.offset(nowMs) : format.clock(timeOf(point))}
        </span>
        <Button
          variant="quiet"
          small
          icon={isTable ? ChartLine : Table2}
          onPress={() => setTable(!isTable)}
        >
          {isTable ? words.asChart : words.asTable}
        </Button>
      </div>
    </div>
  );
}
