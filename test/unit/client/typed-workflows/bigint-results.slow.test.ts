// A result with a bigint is marked, and still compiles: a program may have given BigInt a toJSON.

import { join } from 'node:path';
import ts from 'typescript';
import { expect, it } from 'vitest';

const FILE = join(import.meta.dirname, 'program.ts');
const SOURCE = `
import type { Barrier } from '../../../../src/client/barrier/barrier.ts';
import type { StrictFlow } from '../../../../src/client/typed-workflows/create.ts';

declare const flow: StrictFlow, anything: any, something: unknown;
declare const barrier: Barrier<{
  update(): Promise<{ numUpdatedRows: bigint }[]>;
  insert(): Promise<{ insertId: bigint | undefined }>;
}>;
const reads = { readOnly: true } as const;

flow.step('update', (branch) => barrier.call(branch, (tx) => tx.update()), { compensate: (_, done) => done?.kind });
flow.step('count', async () => 1n, reads);
flow.step('optional', (branch) => barrier.call(branch, (tx) => tx.insert()), reads);
flow.step('nothing', async (branch) => void (await barrier.call(branch, (tx) => tx.update())), reads);
flow.step('provider', (_) => ({ id: 1 }), { provider: { url: '' }, compensate: (_, { id }) => id.toFixed() });
flow.step('literal', (_) => 'a', reads) satisfies Promise<string>;
flow.step('any', (_) => anything, reads);
flow.step('unknown', (_) => something, reads);
flow.step('throws', (_) => { throw something; }, reads);
export const generic = <T>(code: () => Promise<T>) => flow.step('generic', code, reads);
`;

function compile(): ts.Program {
  const options = {
    noEmit: true,
    allowImportingTsExtensions: true,
    module: ts.ModuleKind.NodeNext,
    types: [],
  };
  const host = ts.createCompilerHost(options);
  const readFile = host.readFile.bind(host);
  host.readFile = (path) => (path === FILE ? SOURCE : readFile(path));
  return ts.createProgram([FILE], options, host);
}

it('marks only the steps whose result has a bigint as deprecated, and rejects none', () => {
  const program = compile();
  const checker = program.getTypeChecker();
  const file = program.getSourceFile(FILE)!;
  const marked: unknown[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isCallExpression(node)) {
      const tags = checker.getResolvedSignature(node)?.getJsDocTags() ?? [];
      if (tags.some(({ name }) => name === 'deprecated')) marked.push(node.arguments[0]?.getText());
    }
    node.forEachChild(visit);
  };
  visit(file);
  expect(program.getSemanticDiagnostics(file).map(({ messageText }) => messageText)).toEqual([]);
  expect(marked).toEqual(["'update'", "'count'"]);
});
