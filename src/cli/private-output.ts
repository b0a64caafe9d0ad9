// A secret is often saved with `> FILE`, and the shell creates that file readable by every user.

import { fchmodSync, fstatSync } from 'node:fs';
import { messageOf } from './failure.ts';
import type { Session } from './session.ts';

const READABLE_BY_OTHERS = 0o004;

/** Call before a secret is printed. A file that only its owner and its group can read stays as it is. */
export function makeOutputPrivate(session: Session): void {
  const { fd } = session.terminal.stdout;
  if (fd === undefined) return;
  try {
    const file = fstatSync(fd);
    if (file.isFile() && (file.mode & READABLE_BY_OTHERS) !== 0) fchmodSync(fd, 0o600);
  } catch (error) {
    // Failing would lose a secret that is shown only once.
    session.note(`Warning: every user may be able to read the output's file: ${messageOf(error)}`);
  }
}
