// Puts the Go programs of an earlier release, unchanged, beside a copy of today's SDK.

import { execFileSync } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ROOT } from '../../../support/pattern-pages.ts';
import { commitOf } from '../../../support/releases.ts';
import type { Stops } from './fixtures.ts';

export const HOST = 'sdk/go/internal/integration';
export const WALLET = 'examples/marketplace/wallet';
export const README = 'sdk/go/README.md';

const PROGRAMS = [`${HOST}/shop`, 'sdk/go/*example_test.go', README, WALLET];

/** Today's files in HOST that drive the release's shop. */
const HARNESS = ['go.mod', 'go.sum', 'fixtures_test.go', 'shop_test.go'];

/** Returns the root, under which the paths are those of the checkout, so that each `replace` finds the SDK. */
export function checkOutPrograms(release: string, stops: Stops): string {
  const root = mkdtempSync(join(tmpdir(), 'assent-go-release-'));
  stops.push(() => rmSync(root, { recursive: true }));
  cpSync(join(ROOT, 'sdk/go'), join(root, 'sdk/go'), { recursive: true });
  rmSync(join(root, HOST), { recursive: true });
  for (const name of HARNESS) cpSync(join(ROOT, HOST, name), join(root, HOST, name));
  const input = execFileSync('git', ['archive', commitOf(release), ...PROGRAMS], { cwd: ROOT });
  execFileSync('tar', ['-x', '-C', root], { input });
  return root;
}
