// A step's fingerprint lets a replay detect that the code has changed (changes.ts). It is
// `kind:hash`, followed by `:named` if the step's name appears as a literal in the function's
// source. It is stored, so its format never changes. Pure.

import { createHash } from 'node:crypto';
import type { Workflow } from '../definition.ts';

/** The suffix of a fingerprint's kind, for a step with an idempotency key. */
export const IDEMPOTENCY_KEY_SUFFIX = '+key';
/** The fingerprint of a patch marker. */
export const PATCH = 'patch::named';

export function fingerprintOf(
  workflow: Workflow,
  name: string,
  kind: string,
  content: string,
): string {
  const hash = createHash('sha256').update(content).digest('base64url').slice(0, 10);
  return `${kind}:${hash}${isNamedIn(workflow, name) ? ':named' : ''}`;
}

const KEY_WITHHELD = ':nokey';

/** Marks a step whose code gets no idempotency key (worker/step-key.ts). Earlier releases gave it one. */
export function withKeyWithheld(fingerprint: string): string {
  return fingerprint + (fingerprint.endsWith(':named') ? '' : ':') + KEY_WITHHELD;
}

export function isKeyWithheld(fingerprint = ''): boolean {
  return fingerprint.endsWith(KEY_WITHHELD);
}

const literals = new WeakMap<Workflow['run'], ReadonlySet<string>>();

export function isNamedIn(workflow: Workflow, name: string): boolean {
  let names = literals.get(workflow.run);
  if (names === undefined) {
    names = new Set(String(workflow.run).match(/(?<=['"`])[\w.:-]+(?=['"`])/g));
    literals.set(workflow.run, names);
  }
  return names.has(name);
}
