// A secret in a file or an environment variable. It is re-read on use, at most once a second, so
// that it can be rotated.
//
// Invariants: an unusable secret fails at startup. If it becomes unusable later, the last good
// value stays in use. An error never quotes the content.

import { readFileSync, statSync } from 'node:fs';
import type { SecretSource } from '../../shared/credentials/entry.ts';
import { describeVariable } from '../../shared/credentials/rules.ts';
import { decodeTextFile } from '../../shared/text-file.ts';
import { messageOf, UsageError } from '../core/errors.ts';

export type { SecretSource };

export interface SecretDeps {
  readonly nowMs: () => number;
  readonly onProblem: (error: unknown, operation: string) => void;
}

const READ_INTERVAL_MS = 1_000;
const BYTES_MAX = 1024 * 1024;

export function isSecretSource(value: unknown): value is SecretSource {
  const { file, env } = Object(value) as Readonly<Record<string, unknown>>;
  return (typeof file === 'string') !== (typeof env === 'string');
}

export class Secret<T> {
  readonly #source: SecretSource;
  readonly #name: string;
  readonly #parse: (text: string) => T;
  readonly #deps: SecretDeps;
  #text: string;
  #value: T;
  #readAtMs: number;
  #problem: string | undefined;

  /** @throws UsageError */
  constructor(source: unknown, option: string, parse: (text: string) => T, deps: SecretDeps) {
    if (!isSecretSource(source)) {
      throw new UsageError(`${option} must be { file: PATH } or { env: NAME }`);
    }
    const { file, env = '' }: { file?: unknown; env?: string } = source;
    this.#source = typeof file === 'string' ? { file } : { env };
    this.#name = `${option} (${typeof file === 'string' ? file : describeVariable(env)})`;
    this.#parse = parse;
    this.#deps = deps;
    this.#readAtMs = deps.nowMs();
    try {
      this.#text = read(this.#source);
      this.#value = parse(this.#text);
    } catch (error) {
      throw new UsageError(`${this.#name} cannot be used: ${messageOf(error)}`);
    }
  }

  /** Returns the parsed secret. It is parsed again only when its text has changed. */
  get(): T {
    const nowMs = this.#deps.nowMs();
    if (nowMs - this.#readAtMs < READ_INTERVAL_MS) return this.#value;
    this.#readAtMs = nowMs;
    try {
      const text = read(this.#source);
      if (text !== this.#text) this.#value = this.#parse(text);
      this.#text = text;
      this.#problem = undefined;
    } catch (error) {
      if (messageOf(error) !== this.#problem) {
        this.#deps.onProblem(error, `reading ${this.#name}, whose last value stays in use`);
      }
      this.#problem = messageOf(error);
    }
    return this.#value;
  }
}

function read(source: SecretSource): string {
  const text = 'file' in source ? readFile(source.file) : process.env[source.env];
  if (text === undefined) throw new Error('it is not set');
  if (text.trim() === '') throw new Error('it is empty');
  return text.trim();
}

function readFile(path: string): string {
  const stats = statSync(path);
  // Reading a pipe again would block the process.
  if (!stats.isFile() || stats.size > BYTES_MAX) {
    throw new Error(`it must be a regular file of at most ${BYTES_MAX} bytes`);
  }
  return decodeTextFile(readFileSync(path));
}
