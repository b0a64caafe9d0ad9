// Builds the test services in TypeScript and Go, and plants bugs in a build.

import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { build, type Plugin } from 'esbuild';
import type { Command } from './service.ts';

export const ROOT = join(import.meta.dirname, '../../../..');

/** A change to one file of an SDK, which only this build sees. */
export interface Edit {
  /** From the repository's root. */
  readonly file: string;
  readonly from: string;
  readonly to: string;
}

/** @throws unless `from` stands in the file exactly once. */
export function edited({ file, from, to }: Edit): string {
  const parts = readFileSync(join(ROOT, file), 'utf8').split(from);
  if (parts.length !== 2) throw new Error(`${file} has this ${parts.length - 1} times: ${from}`);
  return parts.join(to);
}

export async function buildTypeScript(folder: string, edit?: Edit): Promise<Command> {
  const outfile = join(mkdtempSync(join(folder, 'typescript-')), 'service.cjs');
  const editing: Plugin = {
    name: 'edit',
    setup(bundler) {
      bundler.onLoad({ filter: /\.ts$/ }, ({ path }) =>
        edit !== undefined && path === join(ROOT, edit.file)
          ? { contents: edited(edit), loader: 'ts' }
          : undefined,
      );
    },
  };
  await build({
    entryPoints: [join(ROOT, 'test/sdk/conformance/service/main.ts')],
    outfile,
    bundle: true,
    platform: 'node',
    target: 'node20',
    external: ['@grpc/grpc-js', 'protobufjs', 'pg-native'],
    define: { 'import.meta.url': '__filename' },
    plugins: edit === undefined ? [] : [editing],
  });
  return [process.execPath, outfile];
}

export async function buildGo(folder: string, edit?: Edit): Promise<Command> {
  const own = mkdtempSync(join(folder, 'go-'));
  const [program, overlay, source] = [
    join(own, 'service'),
    join(own, 'overlay.json'),
    join(own, 'edited.go'),
  ];
  if (edit !== undefined) writeFileSync(source, edited(edit));
  writeFileSync(
    overlay,
    JSON.stringify({ Replace: edit === undefined ? {} : { [join(ROOT, edit.file)]: source } }),
  );
  await promisify(execFile)(
    'go',
    ['build', '-buildvcs=false', '-overlay', overlay, '-o', program, '.'],
    {
      cwd: join(ROOT, 'sdk/go/internal/conformance'),
      env: { ...process.env, GOWORK: 'off' },
    },
  );
  return [program];
}
