// A single node whose standard streams and Node options a test chooses. It is killed with the test.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { type DevProcess, startDevProcess } from '../../../support/dev-process.ts';
import type { Launch } from '../../../support/node-process.ts';

export function temporaryFolder(parent = tmpdir()): string {
  const folder = mkdtempSync(join(parent, 'assent-process-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

export async function startOwnProcess(launch: Launch): Promise<DevProcess> {
  const words = ['--log.ballastBytes=0', ...(launch.words ?? [])];
  const node = await startDevProcess(temporaryFolder(), { ...launch, words });
  onTestFinished(node.kill);
  return node;
}
