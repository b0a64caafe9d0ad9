// Puts results into docs/internals/benchmarks.md, each between the marks of its section, and draws the pictures
// beside the page. What is not given stays as it is.
//
//   npm run bench -- compare --json comparison.json
//   npm run --silent bench -- failover > FAILOVER
//   npm run --silent bench -- workflows > WORKFLOWS
//   npm run bench -- page --comparison comparison.json --failover FAILOVER --workflows WORKFLOWS

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import type { Comparison } from './lib/comparison.ts';
import { pictures, section, withSection } from './lib/page-section.ts';

const { values } = parseArgs({
  options: {
    comparison: { type: 'string' },
    failover: { type: 'string' },
    workflows: { type: 'string' },
  },
});
const DOCS = join(import.meta.dirname, '../docs/internals');
const PAGE = join(DOCS, 'benchmarks.md');
const PICTURES = 'benchmarks';

function comparisonSection(file: string): string {
  const comparison = JSON.parse(readFileSync(file, 'utf8')) as Comparison;
  mkdirSync(join(DOCS, PICTURES), { recursive: true });
  const images = pictures(comparison).map(({ file: name, title, svg }) => {
    writeFileSync(join(DOCS, PICTURES, name), svg);
    return `![${title}](${PICTURES}/${name})`;
  });
  return section(comparison, images);
}

let page = readFileSync(PAGE, 'utf8');
if (values.comparison !== undefined)
  page = withSection(page, 'comparison', comparisonSection(values.comparison));
for (const name of ['failover', 'workflows'] as const) {
  const printed = values[name];
  if (printed !== undefined) page = withSection(page, name, readFileSync(printed, 'utf8'));
}
writeFileSync(PAGE, page);
