// The tutorial shows the whole of examples/orders. blocks.test.ts compares each excerpt.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import ts from 'typescript';
import { expect, it } from 'vitest';
import { blocksOf, ROOT, tutorialFiles } from '../../support/pattern-pages.ts';

const FOLDER = join(ROOT, 'examples/orders');

it("the tutorial and the Chinese README have the README's install commands", () => {
  const install = blocksOf('../../README.md').find(({ comment }) => comment === 'install')!.text;
  const texts = (page: string) => blocksOf(page).map(({ text }) => text);
  expect(texts('../tutorial.md')).toContain(`npm init -y\n${install}`);
  expect(texts('../../README.zh-CN.md')).toContain(install);
});

it('the tutorial shows all code of examples/orders', () => {
  const code = (text: string) => text.split('\n').filter((line) => !/^(\/\/|$)/.test(line));
  const files = tutorialFiles();
  expect([...files.keys()].sort()).toEqual(readdirSync(FOLDER).sort());
  for (const [name, text] of files) {
    expect(code(text), name).toEqual(code(readFileSync(join(FOLDER, name), 'utf8')));
  }
});

it("the tutorial's workflow has under 30 lines, and no casts", () => {
  const source = tutorialFiles().get('workflow.ts') ?? '';
  expect(source).toContain('createWorkflow');
  expect(source.trimEnd().split('\n').length).toBeLessThan(30);
  expect(source).not.toContain('@ts-');
  const { AsExpression, TypeAssertionExpression, NonNullExpression, AnyKeyword } = ts.SyntaxKind;
  const escapes = [AsExpression, TypeAssertionExpression, NonNullExpression, AnyKeyword];
  const visit = (node: ts.Node): void => {
    expect(escapes).not.toContain(node.kind);
    node.forEachChild(visit);
  };
  visit(ts.createSourceFile('workflow.ts', source, ts.ScriptTarget.Latest));
});
