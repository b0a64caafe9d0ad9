// A choice of durations, in the CLI's syntax.

import { useLanguage } from '../words/index.ts';
import { Select } from './fields.tsx';

const UNITS = { m: ['minute', 60_000], h: ['hour', 3_600_000], d: ['day', 86_400_000] } as const;

export type Period = `${number}${keyof typeof UNITS}`;

function partsOf(period: Period) {
  const [unit, unitMs] = UNITS[period.slice(-1) as keyof typeof UNITS];
  return { count: Number.parseInt(period, 10), unit, unitMs };
}

export function periodMs(period: Period | undefined): number | undefined {
  if (period === undefined) return undefined;
  const { count, unitMs } = partsOf(period);
  return count * unitMs;
}

interface Props {
  readonly label: string;
  /** What it means to choose none of them. */
  readonly none: string;
  readonly periods: readonly Period[];
  readonly value: Period | undefined;
  readonly onChange: (value: Period | undefined) => void;
}

export function PeriodSelect({ label, none, periods, value, onChange }: Props) {
  const language = useLanguage();
  const options = periods.map((period) => {
    const { count, unit } = partsOf(period);
    return {
      value: period,
      label: count.toLocaleString(language, { style: 'unit', unit, unitDisplay: 'long' }),
    };
  });
  return (
    <Select
      label={label}
      value={value ?? 'none'}
      options={[{ value: 'none', label: none }, ...options]}
      onChange={(chosen) => onChange(periods.find((period) => period === chosen))}
    />
  );
}
