// Priorities for the systemd journal, which reads them from a prefix such as <3> on each line.

import { fstatSync } from 'node:fs';

const PRIORITIES: Readonly<Record<string, number>> = { error: 3, warn: 4, info: 6, debug: 7 };

/**
 * Whether the descriptor is connected to the journal. Compares device and inode, because a child
 * process inherits JOURNAL_STREAM even if its output goes elsewhere.
 */
export function isJournal(descriptor: number): boolean {
  const stream = process.env['JOURNAL_STREAM'];
  if (stream === undefined) return false;
  const { dev, ino } = fstatSync(descriptor, { bigint: true });
  return stream === `${dev}:${ino}`;
}

/** `text`: whole lines. */
export function withPriority(level: string, text: string): string {
  const prefix = `<${PRIORITIES[level] ?? 6}>`;
  return prefix + text.replace(/\n(?!$)/g, `\n${prefix}`);
}

/** `record`: a line of the logger, which begins with its level. */
export function recordWithPriority(record: string): string {
  return withPriority(/^\{"level":"(\w+)"/.exec(record)?.[1] ?? '', record);
}
