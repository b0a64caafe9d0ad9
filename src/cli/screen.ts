// The terminal's alternate screen, on which each frame replaces the previous one.

import type { Output, Terminal } from './terminal.ts';

/** Also hides the cursor and disables wrapping, so that one line is one row. */
export const ENTER_SCREEN = '\x1b[?1049h\x1b[?25l\x1b[?7l';
export const LEAVE_SCREEN = '\x1b[?7h\x1b[?25h\x1b[?1049l';

/** Overwrites the previous frame, because clearing it first would flicker. */
export function asFrame(text: string, { rows = 0 }: Output): string {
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
