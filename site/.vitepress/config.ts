// The manual as a static site. Its pages are written for GitHub, and must read the same here.

import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { defineConfig, type MarkdownRenderer } from 'vitepress';
import { repositoryAt, writeInputs } from '../files.ts';
import { slugOf } from '../markdown.ts';
import { navigationOf } from '../navigation.ts';
import { inputsOf } from '../pages.ts';
import { boostDocument, processTerm, tokenize } from '../search.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const PAGES = join(ROOT, 'site/.vitepress/pages');

const repository = repositoryAt(ROOT);
const { nav, sidebar } = navigationOf(repository);
// TypeDoc writes these pages after VitePress, whose router must leave the link to the browser.
const api = { text: 'TypeScript API', link: '/typescript/index.html', target: '_self' };
const logo = { copyOf: 'console/src/logo.svg' };
writeInputs(ROOT, new Map([...inputsOf(repository), ['public/logo.svg', logo]]), PAGES);

function asOnGitHub(markdown: MarkdownRenderer): void {
  const { rules } = markdown.renderer;
  const { fence } = rules;
  if (fence === undefined) throw new Error('VitePress has no rule for code blocks');
  rules.fence = (tokens, at, ...rest) =>
    tokens[at]?.info === 'mermaid'
      ? `<MermaidDiagram source="${markdown.utils.escapeHtml(tokens[at].content)}" />`
      : fence(tokens, at, ...rest);
  // Vue would evaluate what stands between double braces.
  for (const name of ['text', 'code_inline']) {
    const render = rules[name];
    if (render) rules[name] = (...args) => render(...args).replaceAll('{{', '&#123;&#123;');
  }
}

export default defineConfig({
  title: 'Assent',
  description: 'The manual of Assent, a highly available distributed transaction manager',
  srcDir: PAGES,
  outDir: 'dist',
  metaChunk: true,
  // The addresses of a local cluster, such as that of its console.
  ignoreDeadLinks: 'localhostLinks',
  transformHead: ({ siteData }) => [['link', { rel: 'icon', href: `${siteData.base}logo.svg` }]],
  markdown: { anchor: { slugify: slugOf }, attrs: { disable: true }, config: asOnGitHub },
  themeConfig: {
    nav: [...nav, api],
    sidebar,
    logo: '/logo.svg',
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: { options: { tokenize, processTerm }, searchOptions: { boostDocument } },
      },
    },
  },
  // Mermaid and the search index are large, and are loaded only when they are needed.
  vite: { build: { chunkSizeWarningLimit: 2_000 } },
});
