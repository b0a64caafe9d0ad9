// For snapshots of what the product says. `npx vitest run PATH --update` rewrites them.
// An inline snapshot may stand in a loop only if every round gives the same text.

import { tmpdir } from 'node:os';
import { expect } from 'vitest';
import type { Ran } from './command.ts';

/** The test's own values that vary, such as a gid, by the word that stands for each. */
type Names = Readonly<Record<string, string>>;

/** Hides what differs from run to run. */
export function masked(text: string | null | undefined, names: Names = {}): string {
  return Object.entries(names)
    .reduce((rest, [name, value]) => rest.replaceAll(value, name), String(text))
    .replace(/(?<=127\.0\.0\.1:)\d{4,5}/g, 'PORT')
    .replaceAll(tmpdir(), 'TMP')
    .replace(/(?<=TMP\/)[\w-]+/g, 'FOLDER')
    .replace(/\d{4}-\d\d-\d\dT[\d:.]+Z|\w{3} +\d+ [\d:]{8} \d{4} GMT/g, 'TIME')
    .trim();
}

/** Also hides the spans of time, and the line breaks that move with their length. */
export function timeless(text: string | null | undefined, names?: Names): string {
  return masked(text, names)
    .replace(/\s+/g, ' ')
    .replace(/\b\d+ (?:s|min|h|d)\b/g, 'SPAN');
}

/** The exit code stays in the test, so that an update of the snapshots cannot accept another. */
export async function wordingOf(running: Promise<Ran>, code: number, names?: Names) {
  const ran = await running;
  expect(ran.code, ran.stderr + ran.stdout).toBe(code);
  return masked(ran.stderr + ran.stdout, names);
}

/** The message of an error. Its `fields`, such as a code, stay in the test for the same reason. */
export async function thrownBy(
  action: Promise<unknown> | (() => unknown),
  fields: object,
  names?: Names,
): Promise<string> {
  const ended = typeof action === 'function' ? Promise.resolve().then(action) : action;
  await expect(ended).rejects.toMatchObject(fields);
  return masked(((await ended.catch((error: unknown) => error)) as Error).message, names);
}

/** A field of a JSON body, such as its `message` or its `detail`. */
export function fieldOf(json: string, field: string, names?: Names): string {
  const value = (JSON.parse(json) as Record<string, string>)[field];
  expect(value, json).toBeTypeOf('string');
  return masked(value, names);
}

/** The only line of an output that has `anchor`, which should be a name or a value, not wording. */
export function lineWith(text: string, anchor: string, names?: Names): string {
  const lines = text.split('\n').filter((line) => line.includes(anchor));
  expect(lines, text).toHaveLength(1);
  return masked(lines[0], names);
}
