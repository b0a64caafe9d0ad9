// Shows every part of a filter, so that none applies invisibly.

import { X } from 'lucide-react';
import { Button, UntrustedText } from '../../ui/index.ts';
import { useFormat, useTerms } from '../../words/index.ts';
import { type Filter, fieldsOf } from './filter.ts';
import { useWords } from './words.ts';
import './transactions.css';

export function Chips({
  filter,
  onRemove,
}: {
  filter: Filter;
  onRemove?: (field: keyof Filter) => void;
}) {
  const words = useWords();
  const terms = useTerms();
  const format = useFormat();
  const textOf = (field: keyof Filter): string => {
    const value = filter[field];
    if (field === 'labels') return filter.labels?.join(', ') ?? '';
    if (field === 'failureKind' && filter.failureKind)
      return words.failureKinds[filter.failureKind];
    if (typeof value === 'object') return value.map((status) => terms.status(status)).join(', ');
    if (typeof value === 'boolean') return value ? words.yes : words.no;
    return typeof value === 'number' && field !== 'attemptsMin'
      ? format.time(value)
      : String(value);
  };
  const fields = fieldsOf(filter);
  return (
    <ul className="txn-chips" aria-label={words.filter}>
      {fields.length === 0 && <li>{words.allUnfinished}</li>}
      {fields.map((field) => (
        <li key={field}>
          <span className="muted nowrap">{words.fields[field]}</span>
          <UntrustedText text={textOf(field)} />
          {onRemove !== undefined && (
            <Button
              small
              variant="quiet"
              icon={X}
              label={words.remove(words.fields[field])}
              onPress={() => onRemove(field)}
            />
          )}
        </li>
      ))}
    </ul>
  );
}
