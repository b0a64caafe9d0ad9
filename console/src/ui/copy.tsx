import { Check, Copy, X } from 'lucide-react';
import { type ReactNode, useEffect, useState } from 'react';
import { Button } from './button.tsx';
import { useWords } from './words.ts';

async function copy(text: string): Promise<void> {
  if (isSecureContext) return navigator.clipboard.writeText(text);
  const fill = (event: ClipboardEvent): void => {
    event.clipboardData?.setData('text/plain', text);
    event.preventDefault();
  };
  document.addEventListener('copy', fill);
  // oxlint-disable-next-line typescript/no-deprecated -- A page without TLS has no other way.
  const isCopied = document.execCommand('copy');
  document.removeEventListener('copy', fill);
  if (!isCopied) throw new Error('the browser has refused to copy');
}

export function CopyButton({
  text,
  label,
  children,
}: {
  text: string;
  label?: string;
  children?: ReactNode;
}) {
  const words = useWords();
  const [state, setState] = useState<'ready' | 'copied' | 'notCopied'>('ready');
  useEffect(() => {
    if (state === 'ready') return undefined;
    const timer = setTimeout(() => setState('ready'), 2_000);
    return () => clearTimeout(timer);
  }, [state]);
  return (
    <>
      <Button
        variant="quiet"
        small
        icon={{ ready: Copy, copied: Check, notCopied: X }[state]}
        label={label ?? (children === undefined ? words.copy : undefined)}
        onPress={() =>
          void copy(text).then(
            () => setState('copied'),
            () => setState('notCopied'),
          )
        }
      >
        {children}
      </Button>
      <span className="sr-only" aria-live="polite">
        {state !== 'ready' && words[state]}
      </span>
    </>
  );
}

export function CommandLine({ line }: { line: string }) {
  const words = useWords();
  return (
    <div className="command-line">
      <code lang="en">
        {Array.from(line.matchAll(/(--[a-z-]{1,24})|[^-]+|-/g), ({ 0: text, 1: option, index }) =>
          option ? (
            <span key={index} className="command-option">
              {text}
            </span>
          ) : (
            text
          ),
        )}
      </code>
      <CopyButton text={line} label={words.copyCommand} />
    </div>
  );
}
