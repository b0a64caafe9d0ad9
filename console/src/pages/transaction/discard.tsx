// The button and the dialog that remove a transaction whose records are missing.

import { Trash2 } from 'lucide-react';
import { ActionDialog, Button, commandLine, Notice, UntrustedText } from '../../ui/index.ts';
import { useRestoreWords } from './restore-words.ts';

export function DiscardButton({ onPress }: { onPress: () => void }) {
  return (
    <Button small variant="risky" icon={Trash2} permission="cluster:admin" onPress={onPress}>
      {useRestoreWords().discard}
    </Button>
  );
}

export function DiscardDialog({ gid, onClose }: { gid: string; onClose: () => void }) {
  const words = useRestoreWords();
  return (
    <ActionDialog
      title={words.discard}
      confirmLabel={words.discard}
      endpoint="POST /v1/transactions/{gid}/discard"
      input={{ gid }}
      preview={({ keyCount }) => words.discarded(keyCount)}
      command={(reason) => commandLine('txn discard', [gid], { reason })}
      reason="required"
      destructive
      confirmText={gid}
      onClose={onClose}
    >
      <UntrustedText mono text={gid} />
      <Notice tone="warn">{words.discardEffect}</Notice>
    </ActionDialog>
  );
}
