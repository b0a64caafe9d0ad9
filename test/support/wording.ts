// For snapshots of what a command says. `npx vitest run PATH --update` rewrites them.

import { tmpdir } from 'node:os';
import { expect } from 'vitest';
import type { Ran } from './command.ts';

/** Hides what differs from run to run. */
function masked(text: string): string {
  return text
    .replace(/(?<=127\.0\.0\.1:)\d{4,5}/g, 'PORT')
    .replaceAll(tmpdir(), 'TMP')
    .replace(/(?<=TMP\/)[\w-]+/g, 'FOLDER')
    .trim();
}

/** The exit code stays in the test, so that an update of the snapshots cannot accept another. */
export async function wordingOf(running: Promise<Ran>, code: number): Promise<string> {
  const ran = await running;
  expect(ran.code, ran.stderr + ran.stdout).toBe(code);
  return masked(ran.stderr + ran.stdout);
}
