// The choice to abort a workflow without waiting for its next stopping point.

import { type ReactNode, useState } from 'react';
import { Checkbox, Notice } from '../../ui/index.ts';
import { useWords } from './words.ts';

interface Choice {
  readonly fields: ReactNode;
  readonly input: { readonly now: true } | undefined;
  readonly flag: { readonly now: true | undefined };
}

export function useEndAtOnce(isOffered: boolean): Choice {
  const words = useWords();
  const [isChosen, setIsChosen] = useState(false);
  const chosen = (isOffered && isChosen) || undefined;
  const fields = isOffered && (
    <>
      <Checkbox isSelected={isChosen} onChange={setIsChosen}>
        {words.endAtOnce}
      </Checkbox>
      {isChosen && <Notice tone="warn">{words.skipsBooking}</Notice>}
    </>
  );
  return { fields, input: chosen && { now: true }, flag: { now: chosen } };
}
