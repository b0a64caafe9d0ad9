// The second screen of a terminal, on which each picture takes the place of the one before.

import type { Output, Terminal } from './terminal.ts';

/** Also hides the cursor, and has long lines cut, so that a line is a row. */
export const ENTER_SCREEN = '\x1b[?1049h\x1b[?25l\x1b[?7l';
export const LEAVE_SCREEN = '\x1b[?7h\x1b[?25h\x1b[?1049l';

/** It writes over the old picture, because clearing this first would flicker. */
export function asPicture(text: string, { rows = 0 }: Output): string {
  const lines = text.split('\n', rows > 0 ? rows : undefined);
  return `\x1b[H${lines.map((line) => `\x1b[K${line}`).join('\n')}\x1b[J`;
}

export const QUIT = 'quit';

/** `ended` is aborted by an interruption, or by the key q with the reason QUIT. */
export function watchKeys({ stdin, signal }: Terminal): {
  ended: AbortSignal;
  release: () => void;
} {
  const keyboard = stdin();
  const ending = new AbortController();
  const interrupt = (): void => ending.abort();
  const read = (keys: Buffer): void => {
    // In raw mode, Ctrl-C is a key like any other.
    if (keys.includes('\x03')) interrupt();
    else if (keys.includes('q')) ending.abort(QUIT);
  };
  if (signal.aborted) interrupt();
  signal.addEventListener('abort', interrupt);
  keyboard.setRawMode?.(true);
  keyboard.on('data', read);
  const release = (): void => {
    signal.removeEventListener('abort', interrupt);
    keyboard.setRawMode?.(false);
    keyboard.off('data', read).pause();
  };
  return { ended: ending.signal, release };
}
