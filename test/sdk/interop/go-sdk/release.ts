// Puts the Go programs of an earlier release beside a copy of today's SDK.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from '../../../support/pattern-pages.ts';
import { commitOf } from '../../../support/releases.ts';
import type { Stops } from './fixtures.ts';

export const WALLET = 'examples/marketplace/wallet';
export const README = 'sdk/go/README.md';

const PROGRAMS = ['sdk/go/*example_test.go', README, WALLET];

/** Returns the root, under which the paths are those of the checkout, so that each `replace` finds the SDK. */
export function checkOutPrograms(release: string, stops: Stops): string {
  const root = mkdtempSync(join(tmpdir(), 'assent-go-release-'));
  stops.push(() => rmSync(root, { recursive: true }));
  const filter = (path: string): boolean => !path.endsWith('_test.go');
  cpSync(join(ROOT, 'sdk/go'), join(root, 'sdk/go'), { recursive: true, filter });
  const input = execFileSync('git', ['archive', commitOf(release), ...PROGRAMS], { cwd: ROOT });
  execFileSync('tar', ['-x', '-C', root], { input });
  // The changelog's step: delete a barrier's name.
  const example = join(root, 'sdk/go/barrier/example_test.go');
  writeFileSync(
    example,
    readFileSync(example, 'utf8').replace(', barrier.WithName("shop-db")', ''),
  );
  return root;
}
