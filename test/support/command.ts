// Runs the command `assent` in this process, on a terminal of the test.

import assert from 'node:assert/strict';
import { closeSync, fchmodSync, fstatSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough, Writable } from 'node:stream';
import type { z } from 'zod';
import { COMMANDS } from '../../src/cli/commands/index.ts';
import { runCommand } from '../../src/cli/index.ts';
import type { Definition } from '../../src/cli/session.ts';
import { OUTPUTS, type OutputName } from '../../src/contract/command.ts';
import { ENDPOINTS, type EndpointName } from '../../src/contract/index.ts';

export interface Ran {
  code: number;
  stdout: string;
  stderr: string;
}

type Environment = Readonly<Record<string, string>>;

/** Words are separated by spaces, unless they are in double quotes. */
export function launch(
  line: string,
  environment: Environment = {},
  { isTTY = false, fd }: { isTTY?: boolean; fd?: number } = {},
) {
  const words = [...line.matchAll(/"([^"]*)"|\S+/g)].map(([word, quoted]) => quoted ?? word);
  const seen: Ran = { code: -1, stdout: '', stderr: '' };
  const output = (name: 'stdout' | 'stderr') => {
    const write = (piece: Buffer, _encoding: string, done: () => void): void => {
      seen[name] += piece.toString();
      done();
    };
    return Object.assign(new Writable({ write }), { isTTY });
  };
  const keyboard = Object.assign(new PassThrough(), { isTTY });
  const interrupted = new AbortController();
  const terminal = {
    stdin: () => keyboard,
    stdout: Object.assign(output('stdout'), fd === undefined ? {} : { fd }),
    stderr: output('stderr'),
    environment,
    signal: interrupted.signal,
    nowMs: Date.now,
  };
  const ended = runCommand(words, terminal, 'v0').then((code) => Object.assign(seen, { code }));
  const interrupt = (): Promise<Ran> => {
    interrupted.abort();
    return ended;
  };
  return { seen, keyboard, interrupt, ended };
}

export function assent(line: string, environment?: Environment): Promise<Ran> {
  return launch(line, environment).ended;
}

/** Runs a command whose output goes to a file with this mode, and returns the file's new mode. */
export async function modeAfterRedirect(line: string, environment: Environment, mode = 0o644) {
  const folder = mkdtempSync(join(tmpdir(), 'assent-output-'));
  const fd = openSync(join(folder, 'output'), 'w');
  try {
    fchmodSync(fd, mode);
    const { code, stderr } = await launch(line, environment, { fd }).ended;
    assert.equal(code, 0, stderr);
    return fstatSync(fd).mode & 0o777;
  } finally {
    closeSync(fd);
    rmSync(folder, { recursive: true });
  }
}

export function definitionOf(line: string): Definition {
  return COMMANDS.findLast(({ name }) => `${line} `.startsWith(`${name} `))!;
}

/** The example of its help, in a form that asks nothing. */
export function exampleOf({ name, example = '', options = {} }: Definition): string {
  return `${name} ${example}${'yes' in options ? ' --yes' : ''}`;
}

/** Fails unless the JSON has exactly the fields of one of these schemas. */
export function assertFits(json: string, names: readonly OutputName[]): void {
  const value: unknown = JSON.parse(json);
  const own: Readonly<Record<string, z.ZodType>> = OUTPUTS;
  const results = names.map((name) =>
    (own[name] ?? ENDPOINTS[name as EndpointName].response).safeParse(value),
  );
  const best = results.find(({ success }) => success) ?? results[0]!;
  assert.deepEqual(value, best.data ?? best.error?.issues);
}
