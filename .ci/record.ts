// Remembers which suites have passed on the files of a checkout, so that a stopped run resumes.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

/** Of the files as they are, committed or not. Undefined if git cannot tell. */
function treeHash(checkout: string): string | undefined {
  const scratch = mkdtempSync(join(tmpdir(), 'assent-index-'));
  const env = { ...process.env, GIT_INDEX_FILE: join(scratch, 'index') };
  const git = (...words: readonly string[]): string =>
    execFileSync('git', words, { cwd: checkout, env, encoding: 'utf8', stdio: 'pipe' });
  try {
    git('read-tree', 'HEAD');
    git('add', '--all');
    return git('write-tree').trim();
  } catch {
    return undefined;
  } finally {
    rmSync(scratch, { recursive: true });
  }
}

export class PassedSuites {
  readonly folder: string;
  readonly #checkout: string;
  /** Undefined once the files have changed: a suite that runs may have read either version. */
  #tree: string | undefined;

  constructor(cache: string, checkout: string) {
    this.#checkout = checkout;
    this.#tree = treeHash(checkout);
    this.folder = join(cache, 'passed', `${this.#tree}-${process.version}`);
  }

  has(name: string): boolean {
    return existsSync(join(this.folder, name));
  }

  /** Whether it was recorded. */
  add(name: string): boolean {
    if (treeHash(this.#checkout) !== this.#tree) this.#tree = undefined;
    if (this.#tree === undefined) return false;
    mkdirSync(this.folder, { recursive: true });
    writeFileSync(join(this.folder, name), '');
    return true;
  }
}
