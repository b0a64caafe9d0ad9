// Pauses one transaction, or leads to the rule that has paused it.

import { Pause } from 'lucide-react';
import { useState } from 'react';
import { Button, ButtonLink } from '../../ui/index.ts';
import { PauseRuleDialog } from '../pauses/dialogs.tsx';
import { useWords as usePauseWords } from '../pauses/words.ts';
import { type Detail, isTypedWorkflow } from './model.ts';

export function PauseButton({ detail }: { detail: Detail }) {
  const words = usePauseWords();
  const [isOpen, setIsOpen] = useState(false);
  const { gid, type, status, waitingOn } = detail;
  const isPausable = type === 'saga' || type === 'msg' || isTypedWorkflow(detail);
  const isGoingForward = status === 'prepared' || status === 'submitted';
  return (
    <>
      {waitingOn === 'pause' ? (
        <ButtonLink href="/pauses">{words.seeRules}</ButtonLink>
      ) : (
        isPausable &&
        isGoingForward && (
          <Button icon={Pause} permission="txn:operate" onPress={() => setIsOpen(true)}>
            {words.pause}
          </Button>
        )
      )}
      {isOpen && (
        <PauseRuleDialog selection={{ kind: 'gid', value: gid }} onClose={() => setIsOpen(false)} />
      )}
    </>
  );
}
