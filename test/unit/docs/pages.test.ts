// The pages against what they speak of: their links, and the routes of docs/reference/api.md.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { slugOf } from '../../../site/markdown.ts';
import { TRANSACTION_FIELDS } from '../../../src/server/dtm/json-body.ts';
import { ROOT } from '../../support/pattern-pages.ts';

const SDKS = ['sdk/go', 'sdk/java', 'sdk/python'];
const PAGES = [
  'README.md',
  'README.zh-CN.md',
  'CHANGELOG.md',
  'CONTRIBUTING.md',
  'SECURITY.md',
  ...['compose', 'container', 'helm/assent', 'proxies'].map((name) => `deploy/${name}/README.md`),
  ...['raft', 'engine', 'server', 'client'].map((name) => `src/${name}/DESIGN.md`),
  'examples/README.md',
  'examples/marketplace/README.md',
  'test/sdk/conformance/README.md',
  'test/sdk/interop/README.md',
  ...SDKS.map((sdk) => `${sdk}/README.md`),
  ...['docs', ...SDKS.map((sdk) => `${sdk}/docs`)].flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.md'))
      .map((name) => `${folder}/${name}`),
  ),
];

function read(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8');
}

/** As the places that show Markdown make them of headings; and those that a page names itself. */
function anchorsOf(page: string): ReadonlySet<string> {
  const text = read(page).replace(/^```.*?^```$/gms, '');
  const headings = [...text.matchAll(/^#+ (.*)$/gm)].map(([, heading = '']) => slugOf(heading));
  const named = [...text.matchAll(/<a id="([^"]+)">/g)].map(([, id = '']) => id);
  return new Set([...headings, ...named]);
}

describe.each(PAGES)('%s', (page) => {
  it('links to files and headings that exist', () => {
    // Go's calls of generic functions look like links.
    const text = read(page).replace(/^```go$.*?^```$|`[^`\n]*`/gms, '');
    const links = [...text.matchAll(/\]\(([^)\s]+)\)/g)].map(([, link = '']) => link);
    for (const link of links) {
      if (/^[a-z]+:/.test(link)) continue;
      const [path = '', anchor = ''] = link.split('#');
      const target = path === '' ? page : join(dirname(page), path);
      expect(existsSync(join(ROOT, target)), link).toBe(true);
      if (anchor !== '') expect([...anchorsOf(target)], link).toContain(anchor);
    }
  });
});

describe('docs/reference/api.md', () => {
  const text = read('docs/reference/api.md');
  const sourceOf = (name: string) => read(`src/server/${name}`);

  it('names every route', () => {
    const sources = ['transactions', 'queries', 'topics'].map((name) =>
      sourceOf(`dtm/http/routes-${name}.ts`),
    );
    const written = sources
      .join('')
      .matchAll(/route\('(?:GET|POST|DELETE)', '([^/']+)|Route\('(\w+)'/gi);
    const names = [...written].map(([, routed, alone]) => routed ?? alone ?? '');
    expect(names.length).toBeGreaterThan(15);
    for (const name of names) expect(text).toMatch(new RegExp(`[\`/]${name}[\`/]`));
    for (const [, path = ''] of sourceOf('http/operator-routes.ts').matchAll(/'(\/[\w/]+)'/g)) {
      expect(text).toContain(`${path}\``);
    }
  });

  it('names every key of a transaction and of a branch', () => {
    const lists = sourceOf('dtm/http/transaction-body.ts').matchAll(
      /^const \w*NAMES = \[(.*?)\] as/gms,
    );
    const own = [...lists].flatMap(([, list = '']) => [...list.matchAll(/'(\w+)'/g)]);
    const keys = [...TRANSACTION_FIELDS, ...own.map(([, key = '']) => key)];
    expect(keys.length).toBeGreaterThan(30);
    for (const key of keys) expect(text).toContain(`\`${key}\``);
  });

  it('names every method of gRPC', () => {
    for (const [, name = ''] of read('proto/dtmgimp.proto').matchAll(/rpc (\w+)/g)) {
      expect(text).toContain(`\`${name}\``);
    }
  });
});
