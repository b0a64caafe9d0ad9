// The checkboxes by which an operator allows a repair to do more than it does by default.

import { type ReactNode, useState } from 'react';
import { Checkbox, Notice } from '../../ui/index.ts';
import { useWords } from './words.ts';

/** By their fields in a request. */
const FLAGS = { now: 'now', despiteCleanup: 'despite-cleanup', rollBackParent: 'roll-back-parent' };

type Consent = keyof typeof FLAGS;

interface Consents {
  readonly fields: ReactNode;
  readonly input: Partial<Record<Consent, true>>;
  readonly flags: Readonly<Record<string, true>>;
}

/** A consent counts only while it is offered. */
export function useConsents(offers: Partial<Record<Consent, boolean>>): Consents {
  const words = useWords();
  const [chosen, setChosen] = useState<Partial<Record<Consent, boolean>>>({});
  const offered = (Object.keys(FLAGS) as Consent[]).filter((name) => offers[name]);
  const given = offered.filter((name) => chosen[name]);
  const fields = (
    <>
      {offered.map((name) => (
        <Checkbox
          key={name}
          isSelected={given.includes(name)}
          onChange={(isSelected) => setChosen({ ...chosen, [name]: isSelected })}
        >
          {words.consents[name]}
        </Checkbox>
      ))}
      {given.includes('now') && <Notice tone="warn">{words.skipsBooking}</Notice>}
    </>
  );
  return {
    fields,
    input: Object.fromEntries(given.map((name) => [name, true])),
    flags: Object.fromEntries(given.map((name) => [FLAGS[name], true])),
  };
}
