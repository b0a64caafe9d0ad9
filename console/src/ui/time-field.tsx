// A field for a time, in the zone in which the console shows all times.

import { useNow } from '../data/index.ts';
import { useFormat } from '../words/index.ts';
import { TextField } from './fields.tsx';
import { useWords } from './words.ts';

interface Props {
  readonly label: string;
  readonly value: number | undefined;
  readonly onChange: (ms: number | undefined) => void;
}

export function TimeField({ label, value, onChange }: Props) {
  const [words, format, nowMs] = [useWords(), useFormat(), useNow()];
  return (
    <TextField
      type="datetime-local"
      label={label}
      description={value === undefined ? words.inZone(format.offset(nowMs)) : format.time(value)}
      value={value === undefined ? '' : format.toField(value)}
      onChange={(text) => onChange(format.fromField(text))}
    />
  );
}
