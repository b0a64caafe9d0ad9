// The button and the dialog that take a transaction off the list of problems.

import { Check } from 'lucide-react';
import { ActionDialog, Button, commandLine, UntrustedText } from '../../ui/index.ts';
import { useWords } from './words.ts';

export function AcknowledgeButton({ small, onPress }: { small?: boolean; onPress: () => void }) {
  return (
    <Button small={small} icon={Check} permission="txn:operate" onPress={onPress}>
      {useWords().acknowledge}
    </Button>
  );
}

export function AcknowledgeDialog({ gid, onClose }: { gid: string; onClose: () => void }) {
  const words = useWords();
  return (
    <ActionDialog
      title={words.acknowledge}
      confirmLabel={words.acknowledge}
      endpoint="POST /v1/transactions/{gid}/acknowledge"
      input={{ gid }}
      command={(reason) => commandLine('txn acknowledge', [gid], { reason })}
      onClose={onClose}
    >
      <UntrustedText mono text={gid} />
      <p>{words.acknowledgeEffect}</p>
    </ActionDialog>
  );
}
