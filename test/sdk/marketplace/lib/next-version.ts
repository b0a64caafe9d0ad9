// The marketplace's next version, for a rolling deploy. It adds a workflow, and a step to another.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { createWorkflow } from '../../../../src/client/index.ts';
import type { Language } from './deployment.ts';

/** For the test's client, which only starts it. */
export const STATEMENT = createWorkflow({ name: 'statement', run: () => Promise.resolve('') });

const TYPESCRIPT_EDITS = [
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

const PYTHON_ADDITIONS = `@step(read_only=True)
def screen(order: Order) -> bool:
    return True


@workflow("statement")
async def statement(flow: Flow, _: None) -> str:
    return "sent"


`;

const PYTHON_EDITS = [
  ['python/main.py', 'payout, stripe\n', 'payout, statement, stripe\n'],
  ['python/main.py', 'payout, batch]', 'payout, batch, statement]'],
  ['python/workflows.py', 'Flow, workflow', 'Flow, step, workflow'],
  ['python/workflows.py', '@workflow("checkout")', `${PYTHON_ADDITIONS}@workflow("checkout")`],
  [
    'python/workflows.py',
    '    await flow.run(credit, order)\n',
    '    if flow.patched("screen"):\n        await flow.run(screen, order)\n    await flow.run(credit, order)\n',
  ],
] as const;

/** Only the instances that start from now on get it. */
export function writeNextVersion(project: string, language: Language): void {
  for (const [file, from, to] of language === 'Python' ? PYTHON_EDITS : TYPESCRIPT_EDITS) {
    const source = readFileSync(join(project, file), 'utf8');
    expect(source).toContain(from);
    writeFileSync(join(project, file), source.replace(from, to));
  }
}
