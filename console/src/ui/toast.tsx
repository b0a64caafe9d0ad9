// Reports a success after its dialog has closed.

import { X } from 'lucide-react';
import { type ReactNode, useEffect, useState } from 'react';
import { createStore, useStore } from '../store.ts';
import { Button } from './button.tsx';
import { Notice } from './layout.tsx';
import { useWords } from './words.ts';

const SHOWN_MS = 15_000;

export const toast = createStore<{ readonly details: ReactNode } | undefined>(undefined);

const dismiss = (): void => toast.set(undefined);

function Shown({ message }: { message: { readonly details: ReactNode } }) {
  const words = useWords();
  const [isInUse, setInUse] = useState(false);
  useEffect(() => {
    if (isInUse) return undefined;
    const timer = setTimeout(() => toast.get() === message && dismiss(), SHOWN_MS);
    return () => clearTimeout(timer);
  }, [message, isInUse]);
  return (
    <div
      onPointerEnter={() => setInUse(true)}
      onPointerLeave={() => setInUse(false)}
      onFocusCapture={() => setInUse(true)}
      onBlurCapture={() => setInUse(false)}
    >
      <Notice
        tone="good"
        title={words.done}
        action={<Button small variant="quiet" icon={X} label={words.dismiss} onPress={dismiss} />}
      >
        {message.details}
      </Notice>
    </div>
  );
}

export function Toast() {
  const message = useStore(toast);
  // The next user of this browser must not see it.
  useEffect(() => dismiss, []);
  return (
    // React Aria would hide it from screen readers until the dialog is gone.
    <div className="toast" aria-live="polite" data-react-aria-top-layer="true">
      {message && <Shown message={message} />}
    </div>
  );
}
