// Writes CSV. Only a command that prints some loads this file, and with it the library.

import { stringify } from 'csv-stringify/sync';

/** RFC 4180. Text that starts like a formula gets an apostrophe, against CSV injection. */
export function csvLine(cells: readonly (string | number | null | undefined)[]): string {
  // In many locales, spreadsheets also start a cell after a semicolon, which `escape_formulas` ignores.
  const string = (text: string): string => text.replace(/(^|;)(?=[\s"]*[=+\-@＝＋－＠])/g, "$1'");
  return stringify([[...cells]], { cast: { string }, quoted_match: /[;\r]/, eof: false });
}
