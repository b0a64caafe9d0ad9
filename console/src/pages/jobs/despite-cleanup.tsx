// The separate consent to restart workflows whose cleanup has run.

import { type ReactNode, useState } from 'react';
import { Checkbox } from '../../ui/index.ts';
import { useWords } from './words.ts';

interface Consent {
  readonly fields: ReactNode;
  readonly input: { readonly despiteCleanup: true } | undefined;
  readonly flag: { readonly 'despite-cleanup': true | undefined };
}

export function useDespiteCleanup(isOffered: boolean): Consent {
  const words = useWords();
  const [isGiven, setIsGiven] = useState(false);
  const given = (isOffered && isGiven) || undefined;
  const fields = isOffered && (
    <Checkbox isSelected={isGiven} onChange={setIsGiven}>
      {words.despiteCleanup}
    </Checkbox>
  );
  return { fields, input: given && { despiteCleanup: true }, flag: { 'despite-cleanup': given } };
}
