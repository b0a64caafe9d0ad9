// The identity of a step in a dtm-style workflow, for detecting nondeterminism. Pure.
//
// It is stored as the data of the step's record with the op `business`, which marks the step as
// started, and which a dtm server stores too. Other clients read that record only for an XA step,
// and write it without data.

import { createHash } from 'node:crypto';
import { isHttpUrl, splitGrpcUrl } from '../branches/branch-url.ts';
import { jsonOf } from '../coordinator/http-response.ts';

const HASH_CHARS = 16;

export interface StepIdentity {
  /** `call`, `do` or `xa`. */
  readonly kind: string;
  readonly name: string | undefined;
  /** For a call: the HTTP method and the URL without query and credentials, or the gRPC method. */
  readonly target: string | undefined;
  /**
   * Hash of what may change between runs: the query and payload, a gRPC host, or the function's
   * source. It detects a step that has moved to another branch (replay.ts).
   */
  readonly hash: string | undefined;
  /** For an unnamed function: the hash of the workflow's own function. */
  readonly workflow?: string | undefined;
}

function hashOf(text: string, bytes: Uint8Array = new Uint8Array()): string {
  const hash = createHash('sha256').update(text).update('\n').update(bytes);
  return hash.digest('hex').slice(0, HASH_CHARS);
}

function targetOf(url: string, method: string): string {
  if (url === '') return 'no URL';
  if (!isHttpUrl(url)) return `gRPC ${splitGrpcUrl(url).method}`;
  const address = url.replace(/[?#].*$/s, '').replace(/^(https?:\/\/)[^/]*@/, '$1');
  return `${method.toUpperCase()} ${address}`;
}

interface Call {
  readonly url: string;
  readonly method?: string | undefined;
  readonly payload?: Uint8Array | undefined;
}

export function callIdentity(
  name: string | undefined,
  { url, method = 'POST', payload }: Call,
): StepIdentity {
  return { kind: 'call', name, target: targetOf(url, method), hash: hashOf(url, payload) };
}

export function sourceHash(code: (...parameters: never[]) => unknown): string {
  return hashOf(String(code).replace(/\s+/g, ''));
}

export function codeIdentity(
  kind: 'do' | 'xa',
  name: string | undefined,
  code: (argument: never) => unknown,
  workflowHash: string,
): StepIdentity {
  const workflow = name === undefined ? workflowHash : undefined;
  return { kind, name, target: undefined, hash: sourceHash(code), workflow };
}

export function identityBytes(step: StepIdentity): Uint8Array {
  return Buffer.from(JSON.stringify(step));
}

/** Undefined for an unknown format. */
export function parseIdentity(data: Uint8Array): StepIdentity | undefined {
  const fields: Readonly<Record<string, unknown>> | undefined =
    data.length === 0 ? { kind: 'xa' } : jsonOf(Buffer.from(data).toString());
  const text = (key: string): string | undefined => {
    const value = fields?.[key];
    return typeof value === 'string' ? value : undefined;
  };
  const kind = text('kind');
  if (kind === undefined) return undefined;
  return {
    kind,
    name: text('name'),
    target: text('target'),
    hash: text('hash'),
    workflow: text('workflow'),
  };
}

/**
 * If both steps are named, only the names count. A call whose URL has changed can use its recorded
 * target as its name.
 */
export function isSameStep(recorded: StepIdentity, step: StepIdentity): boolean {
  if (recorded.kind !== step.kind) return false;
  if (recorded.name !== undefined && step.name !== undefined) return recorded.name === step.name;
  return (
    recorded.target === step.target || (step.name !== undefined && recorded.target === step.name)
  );
}

export function describeStep({ kind, name, target }: StepIdentity): string {
  const what = target ?? (kind === 'xa' ? 'doXa(…)' : `${kind}(…)`);
  return name === undefined ? what : `"${name}" (${what})`;
}
