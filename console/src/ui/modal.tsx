import { type ReactNode, useEffect } from 'react';
import { Modal as AriaModal, Dialog, Heading, ModalOverlay } from 'react-aria-components';
import { Button } from './button.tsx';
import { visible } from './escaping.ts';
import { useWords } from './words.ts';

interface ModalProps {
  readonly title: ReactNode;
  readonly onClose: () => void;
  /** A click outside does not close it, because the input would be lost. */
  readonly hasOwnButtons?: boolean;
  readonly children: ReactNode;
}

/** The button that opened a dialog may be gone when it closes, or go when the change shows. React Aria tries to go back to it in the next frame. */
function restoreFocus(): void {
  requestAnimationFrame(() =>
    requestAnimationFrame(() => {
      const opener = document.activeElement;
      const observer = new MutationObserver(checkFocus);
      function checkFocus(): void {
        if (document.activeElement === document.body)
          document.querySelector('h1')?.focus({ preventScroll: true });
        if (document.activeElement !== opener) observer.disconnect();
      }
      observer.observe(document.body, { childList: true, subtree: true });
      checkFocus();
    }),
  );
}

export function Modal({ title, onClose, hasOwnButtons, children }: ModalProps) {
  const words = useWords();
  useEffect(() => restoreFocus, []);
  return (
    <ModalOverlay
      className="overlay"
      isOpen
      isDismissable={!hasOwnButtons}
      onOpenChange={() => onClose()}
    >
      <AriaModal className="modal">
        <Dialog className="stack">
          <Heading slot="title">{typeof title === 'string' ? visible(title) : title}</Heading>
          {children}
          {!hasOwnButtons && (
            <div className="modal-buttons">
              <Button onPress={onClose}>{words.close}</Button>
            </div>
          )}
        </Dialog>
      </AriaModal>
    </ModalOverlay>
  );
}
