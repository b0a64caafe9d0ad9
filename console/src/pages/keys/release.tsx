// The button and the dialog that release a concurrency key.

import {
  ActionDialog,
  Button,
  commandLine,
  Facts,
  GidLink,
  UntrustedText,
} from '../../ui/index.ts';
import { useWords } from './words.ts';

/** The page keeps it while the dialog is open, so that a later holder is never released unseen. */
export interface Release {
  readonly key: string;
  readonly holder: string;
}

export function ReleaseButton({ onPress }: { onPress: () => void }) {
  return (
    <Button small permission="txn:operate" onPress={onPress}>
      {useWords().release}
    </Button>
  );
}

export function ReleaseDialog({
  release: { key, holder },
  onClose,
}: {
  release: Release;
  onClose: () => void;
}) {
  const words = useWords();
  return (
    <ActionDialog
      title={words.release}
      confirmLabel={words.release}
      endpoint="POST /v1/concurrency-keys/{key}/release"
      input={{ key, holder }}
      destructive
      command={(reason) => commandLine('concurrency-key release', [key, holder], { reason })}
      preview={({ next }) =>
        next === null ? (
          words.becomesFree
        ) : (
          <p>
            {words.goesTo} <UntrustedText mono text={next} />
          </p>
        )
      }
      onClose={onClose}
    >
      <Facts
        items={[
          [words.key, <UntrustedText key="key" mono text={key} />],
          [words.holder, <GidLink key="holder" gid={holder} />],
        ]}
      />
      <p>{words.effect}</p>
    </ActionDialog>
  );
}
