// What the site is built from. test/deploy/docs-site checks the result.

import { describe, expect, it } from 'vitest';
import { navigationOf } from '../../../site/navigation.ts';
import { inputsOf, type Repository } from '../../../site/pages.ts';

function repositoryOf(files: Readonly<Record<string, string>>): Repository {
  return { paths: new Set(Object.keys(files)), read: (path) => files[path]! };
}

describe('the inputs', () => {
  it('are what the links reach, and a linked folder or source file gets a page', () => {
    const inputs = inputsOf(
      repositoryOf({
        'README.md': '[a](docs#top) [b](https://raft.github.io) [c](#own)',
        'docs/README.md': '[up](../README.md) [`app`](../app/) ![](a.svg) [api](api.json)',
        'docs/a.svg': '',
        'docs/api.json': '',
        'docs/unlinked.md': '',
        'app/main.ts': 'handlers[0](request);\n',
      }),
    );
    expect(Object.fromEntries(inputs)).toEqual({
      'index.md': { text: '[a](./docs/index.md#top) [b](https://raft.github.io) [c](#own)' },
      'docs/index.md': {
        text: '[up](./../index.md) [`app`](./../app/index.md) ![](./a.svg) [api](./api.json)',
      },
      'docs/a.svg': { copyOf: 'docs/a.svg' },
      'public/docs/a.svg': { copyOf: 'docs/a.svg' },
      'public/docs/api.json': { copyOf: 'docs/api.json' },
      'app/index.md': { text: expect.stringContaining('- [`main.ts`](./main.ts.md)') as string },
      'app/main.ts.md': {
        text: expect.stringContaining('```ts\nhandlers[0](request);\n```') as string,
      },
    });
  });

  it.each(['gone.md', '../outside.md', 'ignored/keys.json'])('refuse a link to %s', (link) => {
    const repository = repositoryOf({ 'README.md': `[a](${link})` });
    expect(() => inputsOf(repository)).toThrow(`README.md links to ${link}, which is missing`);
  });
});

it('the menus follow the index, and name a page by its title', () => {
  const repository = repositoryOf({
    'README.md': '# Assent',
    'docs/README.md': `# Documentation
## First steps
The [quick start](../README.md#quick-start).
| To | Read |
|---|---|
| Build | [long ones](long.md), [OpenAPI](openapi.json) |`,
    'docs/long.md': '# Long `workflows`',
  });
  const build = [{ text: 'Long workflows', link: '/docs/long.md' }];
  expect(navigationOf(repository)).toEqual({
    nav: [{ text: 'First steps', link: '/docs/index.md#first-steps' }],
    sidebar: [
      {
        text: 'First steps',
        items: [
          { text: 'Quick start', link: '/index.md#quick-start' },
          { text: 'Build', collapsed: true, items: build },
        ],
      },
    ],
  });
});
