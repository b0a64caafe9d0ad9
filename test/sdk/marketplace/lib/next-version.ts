// The marketplace's next version, for a rolling deploy. It adds a workflow, and a step to another.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { createWorkflow } from '../../../../src/client/index.ts';

/** For the test's client, which only starts it. */
export const STATEMENT = createWorkflow({ name: 'statement', run: () => Promise.resolve('') });

const EDITS = [
  ['main.ts', '  createRouter,\n', '  createRouter,\n  createWorkflow,\n'],
  [
    'main.ts',
    'payout, batch] }',
    "payout, batch, createWorkflow({ name: 'statement', run: async () => 'sent' })] }",
  ],
  [
    'workflows.ts',
    "    flow.setProgress('charged');\n",
    "    flow.setProgress('charged');\n    if (flow.patched('screen')) await flow.step('screen', () => true, { readOnly: true });\n",
  ],
] as const;

/** Only the instances that start from now on get it. */
export function writeNextVersion(project: string): void {
  for (const [file, from, to] of EDITS) {
    const source = readFileSync(join(project, file), 'utf8');
    expect(source).toContain(from);
    writeFileSync(join(project, file), source.replace(from, to));
  }
}
