// Runs the commands of a documentation page, or of one of its sections, against a cluster of cluster/up.sh.
//
// All `sh` blocks of the page run in one shell, in their order, and each command must succeed. So does the command
// in a comment `<!-- test: … -->`, which does what the page asks of a person in words. The lines of a `text` block
// must appear, in their order, in what the commands before it printed; "…" stands for any part of a line.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { ROOT } from '../../../support/pattern-pages.ts';
import { PORTS, type ScriptCluster } from './script-cluster.ts';

const DOCS = join(ROOT, 'docs');
const DEFAULT_BASE_PORT = 36_789;
const PART = /<!-- test:\s(?<hidden>.*?)\s-->|^ *```(?<language>\w+)\n(?<text>.*?)^ *```$/gms;
const END_OF_PART = '--- end of a part ---';

/** changes-under-load.test.ts runs these in this order, and operations-pages.test.ts all others. */
export const PAGES_UNDER_LOAD = [
  'operations/upgrade.md#Upgrade',
  'operations/upgrade.md#Rolling restart',
  'reference/members.md#Add a node',
  'reference/members.md#Remove a node',
  'reference/members.md#Change an address',
  'reference/members.md#Replace a node',
] as const;

/** migrate.test.ts runs this one. */
export const MIGRATION_PAGE = 'reference/upgrade-notes.md#Migrate from 0.1 or 0.2';

/** Their `console` blocks are left to incident.test.ts. */
export function operationsPages(): readonly string[] {
  return readdirSync(join(DOCS, 'operations'))
    .filter((name) => name.endsWith('.md'))
    .map((name) => `operations/${name}`);
}

/** `page` is a path relative to docs, optionally followed by `#` and a level-2 heading. */
function textOf(page: string): string {
  const [path = '', heading] = page.split('#');
  const text = readFileSync(join(DOCS, path), 'utf8');
  if (heading === undefined) return text;
  return text.split(/^## /m).find((section) => section.startsWith(`${heading}\n`)) ?? '';
}

export function commandsOf(page: string): readonly string[] {
  return partsOf(textOf(page)).map(({ commands }) => commands);
}

/** The machine 10.0.0.N becomes the Nth node of this machine, and ports and folders become those of the test. */
function movedTo(cluster: ScriptCluster, text: string): string {
  return text
    .replace(/\b10\.0\.0\.(\d+):(\d+)/g, (_all, machine: string, port: string) => {
      return `127.0.0.1:${Number(port) + 10 * (Number(machine) - 1)}`;
    })
    .replace(/\b36\d{3}\b/g, (port) => {
      const offset = Number(port) - DEFAULT_BASE_PORT;
      return offset >= 0 && offset < PORTS ? String(cluster.basePort + offset) : port;
    })
    .replaceAll('/tmp/', `${cluster.folder}/`)
    .replace(/\/(?:var\/lib|etc)\/assent\//g, 'cluster/data/node-1/')
    .replaceAll('cluster/data', cluster.data);
}

function patternOf(shown: string): RegExp {
  const lines = shown.trim().split(/\s*\n\s*/);
  const literal = lines.map((line) => line.replace(/[.*+?^${}()|[\]\\]/g, '\\$&'));
  return new RegExp(literal.join('[^]*?').replaceAll('…', '.*').replace(/ +/g, ' +'));
}

function partsOf(source: string): readonly { readonly commands: string; shown: string }[] {
  const parts: { readonly commands: string; shown: string }[] = [];
  for (const { groups: { hidden, language, text = '' } = {} } of source.matchAll(PART)) {
    if (hidden !== undefined || language === 'sh') {
      parts.push({ commands: hidden ?? text, shown: '' });
    } else if (language === 'text') {
      parts.at(-1)!.shown += text;
    }
  }
  return parts;
}

export async function runPage(
  cluster: ScriptCluster,
  page: string,
  edit = (text: string) => text,
): Promise<void> {
  const parts = partsOf(movedTo(cluster, edit(textOf(page))));
  expect(parts, `the commands of ${page}`).not.toEqual([]);
  const script = parts.map(({ commands }) => `${commands}\necho '${END_OF_PART}'\n`).join('');
  const outputs = (await cluster.run(script)).split(END_OF_PART);
  for (const [at, { commands, shown }] of parts.entries()) {
    expect(outputs[at], `${page}: ${commands}`).toMatch(patternOf(shown));
  }
}
