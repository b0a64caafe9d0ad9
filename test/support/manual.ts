// The pages of the manual and their fenced blocks, and which check each block gets.
// CONTRIBUTING.md ("Writing the manual") explains the comments that stand before blocks.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export const ROOT = join(import.meta.dirname, '../..');
export const FRAGMENT_LINES_MAX = 5;

export interface Block {
  /** Relative to the root of the repository. */
  readonly page: string;
  /** The line of the page that has the first line of `text`. */
  readonly line: number;
  /** The HTML comment directly above the block, other than a context, or empty. */
  readonly comment: string;
  /** The code of a comment `context:` above the block, or empty. */
  readonly context: string;
  readonly language: string;
  readonly text: string;
}

/** Built or installed files, the tests' own notes, and the changelog, whose code is for older releases. */
const NOT_MANUAL = /^(?:\..*|node_modules|dist|target|coverage|test|CHANGELOG\.md)$/;
const CONTEXT = 'context:';
const FENCED =
  /^(?<comments>(?:[ >]*<!--(?:(?!-->).)*-->\n)*)(?<margin>[ >]*)(?<fence>`{3,}|~{3,}) *(?<language>[\w-]*)[^\n`]*\n(?<text>.*?)^[ >]*\k<fence> *$/dgms;

export function manualPages(folder = ''): readonly string[] {
  return readdirSync(join(ROOT, folder), { withFileTypes: true })
    .filter(({ name }) => !NOT_MANUAL.test(name))
    .flatMap((entry) => {
      const path = folder === '' ? entry.name : `${folder}/${entry.name}`;
      if (entry.isDirectory()) return manualPages(path);
      return path.endsWith('.md') ? [path] : [];
    });
}

export function blocksIn(
  page: string,
  markdown = readFileSync(join(ROOT, page), 'utf8'),
): readonly Block[] {
  return [...markdown.matchAll(FENCED)].map(({ groups = {}, indices }) => {
    const { comments = '', margin = '', language = '', text = '' } = groups;
    const unindented = (lines: string) =>
      lines.replace(new RegExp(`^[ >]{0,${margin.length}}`, 'gm'), '');
    const all = [...unindented(comments).matchAll(/<!--(.*?)-->/gs)].map(([, one = '']) =>
      one.trim(),
    );
    return {
      page,
      line: markdown.slice(0, indices!.groups!['text']![0]).split('\n').length,
      comment: all.findLast((one) => !one.startsWith(CONTEXT)) ?? '',
      context:
        all
          .find((one) => one.startsWith(CONTEXT))
          ?.slice(CONTEXT.length)
          .trim() ?? '',
      language,
      text: unindented(text),
    };
  });
}

/** The blocks in the doc comments of the client and the test kit, which `@example` introduces. */
export function exampleBlocks(): readonly Block[] {
  return ['src/client', 'src/testing']
    .flatMap((folder) =>
      readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
        .filter((name) => /^(?!dist|node_modules).*\.ts$/.test(name))
        .map((name) => `${folder}/${name}`),
    )
    .flatMap((path) => {
      const source = readFileSync(join(ROOT, path), 'utf8');
      return source.includes('@example') ? blocksIn(path, source.replace(/^ *\* ?/gm, '')) : [];
    });
}

export function manualBlocks(): readonly Block[] {
  return [...manualPages().flatMap((page) => blocksIn(page)), ...exampleBlocks()];
}

export const placeOf = ({ page, line }: Block): string => `${page}:${line}`;

/** What follows `NAME:` in the block's comment, if the comment starts with that. */
export function markerOf(
  { comment }: Block,
  name: 'excerpt' | 'file' | 'fragment',
): string | undefined {
  return comment.startsWith(`${name}:`) ? comment.slice(name.length + 1).trim() : undefined;
}

/** test/deploy/docs-blocks runs these. */
const BY_LANGUAGE = {
  ts: 'typescript',
  js: 'typescript',
  go: 'go',
  java: 'java',
  python: 'python',
  sh: 'shell',
  json: 'json',
  sql: 'sql',
  yaml: 'yaml',
  nginx: 'nginx',
} as const;

export type Check = (typeof BY_LANGUAGE)[keyof typeof BY_LANGUAGE] | 'feature';

/** Blocks that another test runs, because they need a cluster or a framework's own project. */
export const RUN_ELSEWHERE: Readonly<Record<string, (block: Block) => boolean>> = {
  'test/cluster/integration/manual/incident.test.ts': ({ page, language }) =>
    page === 'docs/operations/stuck-transactions.md' && language === 'console',
  'test/unit/server/dtm/http/workflow-protocol.adapter.test.ts': ({ page, language }) =>
    page === 'docs/workflow-protocol.md' && language === 'http',
  'test/sdk/interop/java-sdk/readme.ts': (block) =>
    block.page === 'sdk/java/README.md' &&
    ['xml', 'properties'].includes(block.language) &&
    markerOf(block, 'file') !== undefined,
  'test/deploy/frameworks/nestjs.test.ts': ({ comment }) =>
    comment.startsWith('excerpt: examples/nestjs/orders/'),
};

/** Undefined if nothing tests the block. */
export function checkOf(block: Block): Check | 'fragment' | 'not code' | 'elsewhere' | undefined {
  if (markerOf(block, 'fragment') !== undefined) return 'fragment';
  if (['text', 'mermaid'].includes(block.language)) return 'not code';
  if (Object.values(RUN_ELSEWHERE).some((runs) => runs(block))) return 'elsewhere';
  if (block.language === 'ts' && markerOf(block, 'file')?.startsWith('src/')) return 'feature';
  return new Map(Object.entries(BY_LANGUAGE)).get(block.language);
}
