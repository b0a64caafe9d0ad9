// Tables, colours and hints, fitted to one output stream.

import Table from 'cli-table3';
import picocolors from 'picocolors';
import { columnsOf, type Output, type Terminal } from './terminal.ts';
import { durationText, numberText, stateText } from './text.ts';

/** False is skipped, so that a line can be conditional. */
export type Lines = string | false | readonly Lines[];
type Cell = string | number | null | undefined;

const GAP = '  ';
const LAST_COLUMN_MIN = 24;
/** Tables are rendered in batches, because the library's time is quadratic in the rows. */
const ROWS_PER_BATCH = 25;
const BORDERS =
  'top top-mid top-left top-right bottom bottom-mid bottom-left bottom-right left left-mid mid mid-mid right right-mid';
const PLAIN = {
  chars: { ...Object.fromEntries(BORDERS.split(' ').map((name) => [name, ''])), middle: GAP },
  style: { head: [], border: [], 'padding-left': 0, 'padding-right': 0 },
};

const GOOD = /^(ok|healthy|succeed|done|finished|leader|allowed|valid|intact|resolved)$/;
const BAD =
  /^(problem|unavailable|failed|failing|down|denied|unreachable|empty|open|expired|broken|no worker)$/;
const WARNING =
  /^(warning|degraded|paused|aborting|behind|recovering|releasing|throttled|stopped|parked|older|unread)$/;

export function textOf(lines: Lines): string {
  if (lines === false) return '';
  return typeof lines === 'string' ? `${lines}\n` : lines.map(textOf).join('');
}

/** The display width. It may be overestimated, which only makes a column wider. */
function widthOf(text: string): number {
  return text.replace(/\p{Cc}\[\d+m/gu, '').replace(/[\u1100-\u11ff\u2030-\uffff©®]/g, '  ').length;
}

function widthsOf(rows: readonly (readonly string[])[]): number[] {
  return rows.reduce<number[]>(
    (widths, row) => row.map((cell, at) => Math.max(widths[at] ?? 1, widthOf(cell))),
    [],
  );
}

/** Long words are never split, because people copy gids and URLs. */
function wrapLines(text: string, width: number): string[] {
  const lines: string[] = [];
  let used = 0;
  for (const word of text.split(' ')) {
    const fits = lines.length > 0 && used + widthOf(word) < width;
    lines.push(fits ? `${lines.pop() ?? ''} ${word}` : word);
    used = (fits ? used + 1 : 0) + widthOf(word);
  }
  return lines;
}

function cellText(cell: Cell): string {
  if (typeof cell === 'number') return numberText(cell);
  return cell === '' ? '-' : (cell ?? '-');
}

/** Formats tables, colours and hints for the width of one output stream. */
export class View {
  readonly colors: ReturnType<typeof picocolors.createColors>;

  readonly nowMs: number;
  readonly #columns: number;

  constructor({ environment, nowMs }: Terminal, output: Output, isWide: boolean) {
    const { NO_COLOR = '', CLICOLOR_FORCE = '0', TERM } = environment;
    const canColor = CLICOLOR_FORCE !== '0' || (output.isTTY === true && TERM !== 'dumb');
    this.colors = picocolors.createColors(canColor && NO_COLOR === '');

    this.nowMs = nowMs();
    this.#columns = isWide ? Number.POSITIVE_INFINITY : columnsOf(output);
  }

  /** Nothing is truncated. Only the last column wraps, so sentences belong there. */
  table<T>(items: readonly T[], columns: Readonly<Record<string, (item: T) => Cell>>): string[] {
    if (items.length === 0) return [];
    const heads = Object.keys(columns).map((head) => this.colors.dim(head.toUpperCase()));
    const cells = items.map((item) => Object.values(columns).map((cellOf) => cellOf(item)));
    const unwrappedRows = [heads, ...cells.map((row) => row.map(cellText))];
    const left = widthsOf(unwrappedRows)
      .slice(0, -1)
      .reduce((rest, width) => rest - width - GAP.length, this.#columns);
    const rows = unwrappedRows.flatMap((row) =>
      wrapLines(row.at(-1) ?? '', Math.max(left, LAST_COLUMN_MIN)).map((line, at) => [
        ...row.slice(0, -1).map((cell) => (at === 0 ? cell : '')),
        line,
      ]),
    );
    const colWidths = widthsOf(rows);
    const colAligns = heads.map((_, at) =>
      cells.some((row) => typeof row[at] === 'number') ? 'right' : 'left',
    );
    const lines: string[] = [];
    for (let at = 0; at < rows.length; at += ROWS_PER_BATCH) {
      const table = new Table({ ...PLAIN, colWidths, colAligns });
      table.push(...rows.slice(at, at + ROWS_PER_BATCH));
      lines.push(...table.toString().split('\n'));
    }
    return lines.map((line) => line.trimEnd());
  }

  /** Puts a blank line before the lines, if there are any. */
  section(lines: readonly string[]): Lines {
    return lines.length > 0 && ['', lines];
  }

  /** Prints one labelled line for each value that is present. */
  facts(values: Readonly<Record<string, Cell | false>>): string[] {
    const known = Object.entries(values).flatMap(([name, value]) =>
      value === 0 || value ? [{ name, text: cellText(value) }] : [],
    );
    const indent = Math.max(...known.map(({ name }) => name.length)) + GAP.length;
    return known.flatMap(({ name, text }) =>
      this.wrapped(text, this.colors.dim(name.padEnd(indent))),
    );
  }

  /** Wraps between words, with a hanging indent of the width of `label`. */
  wrapped(text: string, label = ''): string[] {
    const indent = widthOf(label);
    return wrapLines(text, this.#columns - indent).map(
      (line, at) => `${at === 0 ? label : ' '.repeat(indent)}${line}`,
    );
  }

  /** Suggested next commands, by purpose. */
  next(commands: Readonly<Record<string, string | false | undefined>>): Lines {
    const known = Object.entries(commands).filter(([, words]) => typeof words === 'string');
    const width = Math.max(...known.map(([purpose]) => purpose.length)) + 2;
    const { dim, cyan } = this.colors;
    return (
      known.length > 0 && [
        '',
        known.map(
          ([purpose, words]) => dim(`${purpose}:`.padEnd(width)) + cyan(`assent ${String(words)}`),
        ),
      ]
    );
  }

  state(state: string): string {
    const word = stateText(state);
    if (GOOD.test(word)) return this.colors.green(word);
    if (BAD.test(word)) return this.colors.red(word);
    return WARNING.test(word) ? this.colors.yellow(word) : word;
  }

  /** Formats a relative time, such as "5m 3s ago" or "in 8s". */
  when(timeMs: number | null | undefined, nowMs = this.nowMs): string | null {
    if (timeMs === null || timeMs === undefined) return null;
    const span = durationText(Math.abs(timeMs - nowMs));
    if (span === '0s') return 'now';
    return timeMs > nowMs ? `in ${span}` : `${span} ago`;
  }
}

/** A column of a table that is left out if all its cells are empty. */
export function columnIfUsed<T>(
  items: readonly T[],
  head: string,
  cellOf: (item: T) => string | null | undefined,
): Record<string, (item: T) => string | null | undefined> {
  return items.some((item) => Boolean(cellOf(item))) ? { [head]: cellOf } : {};
}
