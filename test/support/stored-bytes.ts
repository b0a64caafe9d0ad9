// Finds a text in a node's files, also inside compressed blocks and base64.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { contentOfBlock, splitBlocks } from '../../src/engine/history/block.ts';

/** The text, and the middle of its base64 at each of the three alignments. */
function formsOf(text: string): string[] {
  const encoded = [0, 1, 2].map((shift) => btoa(' '.repeat(shift) + text).slice(4, -4));
  return [text, ...encoded];
}

export function containsText(name: string, bytes: Uint8Array, text: string): boolean {
  const whole = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const parts = basename(name).startsWith('history-') ? splitBlocks(whole).map(contentOfBlock) : [];
  return [whole, ...parts].some((part) => formsOf(text).some((form) => part.includes(form)));
}

/** A file that a running node deletes or writes meanwhile counts as having the text. */
export function filesWith(directory: string, ...texts: string[]): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return names.filter((name) => {
    const path = join(directory, name);
    try {
      const bytes = statSync(path).isFile() ? readFileSync(path) : Buffer.alloc(0);
      return texts.some((text) => containsText(name, bytes, text));
    } catch {
      return true;
    }
  });
}
