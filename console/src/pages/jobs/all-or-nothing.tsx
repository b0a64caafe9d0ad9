// The choice between an all-or-nothing abort and a plain one.

import { type ReactNode, useState } from 'react';
import { Checkbox, Notice } from '../../ui/index.ts';
import { useWords } from './words.ts';

interface Choice {
  readonly fields: ReactNode;
  readonly input: { readonly allOrNothing: true } | undefined;
  readonly flag: { readonly 'all-or-nothing': true | undefined };
}

export function useAllOrNothing(isOffered: boolean, isFirst = true): Choice {
  const words = useWords();
  const [isChosen, setIsChosen] = useState(isFirst);
  const chosen = (isOffered && isChosen) || undefined;
  const fields = isOffered && (
    <>
      <Checkbox isSelected={isChosen} onChange={setIsChosen}>
        {words.allOrNothing}
      </Checkbox>
      {!isChosen && <Notice tone="warn">{words.plainAbort}</Notice>}
    </>
  );
  return { fields, input: chosen && { allOrNothing: true }, flag: { 'all-or-nothing': chosen } };
}
