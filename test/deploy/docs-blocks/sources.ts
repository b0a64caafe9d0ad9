// Turns blocks into source files, and the errors in those files into errors on pages.

import { execFile } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type Block, placeOf } from '../../support/manual.ts';

/** Returns one line for each problem, which starts with its page and line. `folder` is empty, and its own. */
export type Checker = (blocks: readonly Block[], folder: string) => Promise<readonly string[]>;

/** Where a context, or a language's frame, has the block. */
export const HOLE = '$BLOCK';

export interface Line {
  readonly text: string;
  readonly place: string;
}

export interface Source {
  /** Relative to the checker's folder. */
  readonly path: string;
  readonly lines: readonly Line[];
}

/** A block, and the later ones of its language that are marked with `continues`. */
export type Unit = readonly [Block, ...Block[]];

export const textOf = (lines: readonly Line[]): string => lines.map(({ text }) => text).join('\n');

/** A folder or package for a page's files. */
export const nameOf = (page: string): string => page.toLowerCase().replace(/\W/g, '_');

export function unitsOf(blocks: readonly Block[]): readonly Unit[] {
  const units: [Block, ...Block[]][] = [];
  for (const block of blocks) {
    const last = units.findLast(
      ([{ page, language }]) => page === block.page && language === block.language,
    );
    if (block.comment === 'continues' && last !== undefined) last.push(block);
    else units.push([block]);
  }
  return units;
}

/** Lines that the reader does not see. Their errors are reported at the start of `block`. */
export function hidden(block: Block, text: string): Line[] {
  const place = `${placeOf(block)} (in its context)`;
  return text === '' ? [] : text.split('\n').map((line) => ({ text: line, place }));
}

/** Puts `lines` at the hole of `frame`, as far indented as the hole, or else behind `frame`. */
export function framed(block: Block, frame: string, lines: readonly Line[]): Line[] {
  const [before = '', after = ''] = frame.split(HOLE);
  const margin = /(?<=^|\n) +$/.exec(before)?.[0] ?? '';
  return [
    ...hidden(block, before.trimEnd()),
    ...lines.map(({ text, place }) => ({ text: margin + text, place })),
    ...hidden(block, after),
  ];
}

/** The lines that the reader sees. */
export function shownLines(unit: Unit): Line[] {
  return unit.flatMap(({ page, line, text }) =>
    text
      .trimEnd()
      .split('\n')
      .map((one, at) => ({ text: one, place: `${page}:${line + at}` })),
  );
}

export function linesInContext(unit: Unit): Line[] {
  return unit.flatMap((block) => framed(block, block.context, shownLines([block])));
}

export function write(folder: string, path: string, text: string): string {
  const file = join(folder, path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
  return file;
}

export function writeSources(folder: string, sources: readonly Source[]): readonly string[] {
  return sources.map(({ path, lines }) => write(folder, path, `${textOf(lines)}\n`));
}

/** Replaces the `FILE:LINE` at the start of a compiler's message with the place on the page. */
export function onPage(sources: readonly Source[], message: string): string {
  return message.replace(/^(\S+?):(\d+)(?::\d+)?/, (whole, file: string, line: string) => {
    const { lines = [] } = sources.find(({ path }) => `/${file}`.endsWith(`/${path}`)) ?? {};
    return (lines[Number(line) - 1] ?? lines.at(-1))?.place ?? whole;
  });
}

/** The lines that a program prints if it fails, and none if it succeeds. */
export function complaintsOf(
  [program, ...args]: readonly [string, ...string[]],
  cwd: string,
  env: NodeJS.ProcessEnv = {},
): Promise<readonly string[]> {
  return new Promise((resolve) => {
    execFile(program, args, { cwd, env: { ...process.env, ...env } }, (error, stdout, stderr) => {
      if (error === null) resolve([]);
      else resolve((`${stdout}${stderr}`.trim() || error.message).split('\n'));
    });
  });
}

/** A checker that looks at each block alone. `check` returns or throws its problems. */
export function oneByOne(
  check: (
    text: string,
    block: Block,
    folder: string,
  ) => Promise<readonly string[]> | readonly string[],
): Checker {
  return async (blocks, folder) => {
    const problems: string[] = [];
    for (const unit of unitsOf(blocks)) {
      const [block] = unit;
      try {
        const found = await check(textOf(linesInContext(unit)), block, folder);
        problems.push(...found.map((problem) => `${placeOf(block)}: ${problem}`));
      } catch (error) {
        problems.push(`${placeOf(block)}: ${String(error)}`);
      }
    }
    return problems;
  };
}
