// Whatever a comment, the name of a test or a page refers to can be found: files, headings and numbered
// statements in them, and the rules that a file lists. "Citations" in docs/internals/testing.md says how to refer.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { STATEMENTS } from './statements/statements.ts';

const ROOT = join(import.meta.dirname, '../..');
/** Its examples of wrong references are on purpose. */
const THIS = 'test/unit/citations.test.ts';
const FOLDERS = [
  'src',
  'test',
  'bench',
  'cluster',
  'examples',
  'docs',
  'proto',
  'sdk',
  'scripts',
  '.ci',
];
const TEXT = /\.(?:ts|mjs|sh|md|proto)$/;
const NOT_OURS = /(?:^|\/)(?:node_modules|dist|data-[^/]+)\//;

/** Papers, standards and the like, which can be found by their names. */
const PUBLISHED = /^(?:paper|thesis|RFC \d+)$/i;

/** Ways to refer to something that only the author of the text can look up. */
const UNKNOWN_TO_READERS: readonly RegExp[] = [
  /\b(?:the|dtm|protocol) reference\b/,
  /\breference,? §/,
  /\bAppendix\b/,
  /\b[Dd]efects? \d/,
  /\b[Bb]ugs? [A-Z]+\d/,
  /\b[Ff]indings? [A-Z]?\d/,
  /\b(?:raft|dtm) literature\b/i,
  /\bDESIGN\b(?!\.md)/,
  // A title that starts with a number of its own. Those of docs/internals/protocol.md have a dot.
  /^['"`](?:case \d+|S\d{2,}[a-z]?|[1-9]\d*)(?:, [\w.]+)*: /,
];

/** The files of a repository, and what can be referred to in each: looked for once, when first asked for. */
class Repository {
  readonly texts: ReadonlyMap<string, string>;
  readonly sources: readonly string[];
  readonly #names: ReadonlySet<string>;
  readonly #places = new Map<string, Places>();
  readonly #rules = new Map<string, ReadonlySet<string>>();

  constructor(texts: ReadonlyMap<string, string>) {
    this.texts = texts;
    this.sources = [...texts.keys()].filter((path) => path.startsWith('src/'));
    const endsOf = (path: string) => {
      const parts = path.split('/');
      return parts.map((_, at) => parts.slice(at).join('/'));
    };
    this.#names = new Set([...texts.keys()].flatMap(endsOf));
  }

  /** `name`: a path, or the end of one. */
  has(name: string): boolean {
    return this.#names.has(name);
  }

  placesIn(page: string): Places {
    return remembered(this.#places, page, () => placesOf(this.texts.get(page) ?? ''));
  }

  rulesIn(path: string): ReadonlySet<string> {
    return remembered(this.#rules, path, () => rulesOf(this.texts.get(path) ?? ''));
  }
}

function remembered<T>(known: Map<string, T>, key: string, make: () => T): T {
  const value = known.get(key) ?? make();
  known.set(key, value);
  return value;
}

function thisRepository(): Repository {
  const inFolders = FOLDERS.flatMap((folder) =>
    readdirSync(join(ROOT, folder), { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name).slice(ROOT.length + 1)),
  );
  const atRoot = readdirSync(ROOT, { withFileTypes: true }).filter((entry) => entry.isFile());
  const paths = [...atRoot.map(({ name }) => name), ...inFolders];
  const read = (path: string) => (TEXT.test(path) ? readFileSync(join(ROOT, path), 'utf8') : '');
  return new Repository(
    new Map(paths.filter((path) => !NOT_OURS.test(path)).map((path) => [path, read(path)])),
  );
}

/** A paragraph of a comment or page, or the name of a test. Its lines are those of the file. */
interface Passage {
  readonly line: number;
  readonly text: string;
}

const COMMENT = /^\s*(?:\/\/|\/?\*+(?!\/)|#(?!!))/;
const TRAILING_COMMENT = /(?<=[;,{}()\]] )\/\/ .*$/;
const NAME_OF_TEST =
  /(?:^|\s|\.)(?:it|test|describe)(?:\.\w+)*\(\s*(['"`].*)$|^\s*(['"`]\w*\d+: .*)$/;

function passagesOf(path: string, text: string): readonly Passage[] {
  const passages: { line: number; text: string }[] = [];
  let isOpen = false;
  const isPage = path.endsWith('.md');
  for (const [at, line] of text.split('\n').entries()) {
    const marker = isPage ? '' : COMMENT.exec(line)?.[0];
    const words = marker === undefined ? undefined : line.slice(marker.length);
    if (words === undefined) {
      const alone = TRAILING_COMMENT.exec(line)?.[0] ?? NAME_OF_TEST.exec(line)?.slice(1).join('');
      if (alone !== undefined) passages.push({ line: at + 1, text: alone });
      isOpen = false;
    } else if (isOpen) passages.at(-1)!.text += `\n${words}`;
    else {
      passages.push({ line: at + 1, text: words });
      isOpen = true;
    }
  }
  return passages;
}

/** What can stand behind a § for a page. */
interface Places {
  readonly numbers: ReadonlySet<string>;
  readonly titles: readonly string[];
}

function placesOf(page: string): Places {
  const headings = [...page.matchAll(/^#+ (?:(\d+(?:\.\d+)*)\.? )?(.+)$/gm)];
  const statements = [...page.matchAll(/\*\*(\d+(?:\.\d+)+)\*\*/g)];
  return {
    numbers: new Set([...headings, ...statements].map(([, number = '']) => number)),
    titles: headings.map(([, , title = '']) => title),
  };
}

/** The rules that a file lists: `W2. What must hold`, or a row of a table. */
function rulesOf(text: string): ReadonlySet<string> {
  return new Set(
    [...text.matchAll(/^\W*([A-Z]{1,2}\d{1,2})(?:[.:]| \|) /gm)].map(([, rule = '']) => rule),
  );
}

type Problem = readonly [at: number, what: string];

function* labels(text: string): Generator<Problem> {
  for (const label of UNKNOWN_TO_READERS) {
    const found = label.exec(text);
    if (found !== null) yield [found.index, `"${found[0]}" cannot be looked up`];
  }
}

const DOCUMENT_OR_SECTION =
  /(?<document>[\w./-]+\.md\b|\b[Pp]aper\b|\b[Tt]hesis\b|\bRFC \d+)|§(?=(?<section>\d+(?:\.\d+)*|\D(?:.|\n){0,60}))/g;

/** A § belongs to the document that was named last in the passage; on a page also to the page itself. */
function* wrongSections(repository: Repository, path: string, text: string): Generator<Problem> {
  const isPage = path.endsWith('.md');
  let document = isPage ? path : undefined;
  for (const { 0: all, groups, index } of text.matchAll(DOCUMENT_OR_SECTION)) {
    const { document: named, section = '' } = groups ?? {};
    if (named !== undefined) {
      if (!isPage || text.startsWith(' §', index + all.length)) document = named;
    } else if (document === undefined)
      yield [index, `§${section.slice(0, 12)}: of which document?`];
    else if (!PUBLISHED.test(document)) {
      const { numbers, titles } = repository.placesIn(document);
      const words = section.replace(/\s+/g, ' ');
      if (!numbers.has(section) && !titles.some((title) => words.startsWith(title))) {
        yield [index, `${document} has no §${words.slice(0, 20)}`];
      }
    }
  }
}

const FILE = /(?<![\w./@-])(?:[\w-]+\/)*[\w-]+\.(?:ts|mjs|sh|md|proto)\b(?!\()/g;

function* missingFiles(repository: Repository, text: string): Generator<Problem> {
  for (const { 0: file, index } of text.matchAll(FILE)) {
    if (!repository.has(file)) yield [index, `there is no file ${file}`];
  }
}

/** Leaves out Amazon S3, and V8. */
const RULE =
  /(?<![\w.%$#-])(?:(?<file>[\w/-]+\.ts) )?(?<rule>(?!S3|V8)[A-Z]{1,2}\d{1,2})(?![\w%(-])/g;

/** A label of the source or the manual is known everywhere, and a test's only in its file. */
function* unknownRules(repository: Repository, path: string, text: string): Generator<Problem> {
  for (const { groups, index } of text.matchAll(RULE)) {
    const { file, rule = '' } = groups ?? {};
    const places =
      file === undefined
        ? [
            'docs/internals/architecture.md',
            'docs/internals/testing.md',
            path,
            ...repository.sources,
          ]
        : [...repository.texts.keys()].filter((other) => other.endsWith(`/${file}`));
    if (!places.some((place) => repository.rulesIn(place).has(rule))) {
      yield [index, `${rule} is not listed`];
    }
  }
}

/** `file:line what is wrong`, for each reference of a file that leads nowhere. */
function problemsIn(repository: Repository, path: string): readonly string[] {
  return passagesOf(path, repository.texts.get(path) ?? '').flatMap(({ line, text }) => {
    const found = [...labels(text), ...wrongSections(repository, path, text)];
    if (!path.endsWith('.md')) {
      found.push(...missingFiles(repository, text), ...unknownRules(repository, path, text));
    }
    const lineOf = (at: number) => line + text.slice(0, at).split('\n').length - 1;
    return found.map(([at, problem]) => `${path}:${lineOf(at)} ${problem}`);
  });
}

describe('references', () => {
  it('lead somewhere', () => {
    const repository = thisRepository();
    const paths = [...repository.texts.keys()].filter((path) => path !== THIS);
    const problems = paths.flatMap((path) => problemsIn(repository, path));
    expect(problems).toEqual([]);
  });

  it('from names of tests to numbered statements are to those of docs/internals/protocol.md', () => {
    const { numbers } = thisRepository().placesIn('docs/internals/protocol.md');
    const statements = [...numbers].filter((number) => /^(?:5\.\d+|11|12)\.\d+$/.test(number));
    expect(statements).toEqual([...STATEMENTS.keys()]);
  });
});

describe('a reference', () => {
  const pages: readonly (readonly [string, string])[] = [
    ['docs/internals/protocol.md', '# Protocol\n\n## 1. HTTP\n\n- **1.2.3** A statement.\n'],
    ['docs/internals/architecture.md', '## 5. Storage\n\n| P1 | Nothing gets lost. |\n'],
    ['src/log.ts', '// The log.\n//\n//   W2. Nothing is written twice.\n'],
  ];
  const problemsOf = (text: string, path = 'src/here.ts') =>
    problemsIn(new Repository(new Map([...pages, [path, text]])), path);

  it.each([
    '// As in docs/internals/protocol.md §1 and §1.2.3, and in docs/internals/architecture.md §Storage.',
    '// As in docs/internals/protocol.md\n// §1.2.3.',
    '// As in docs/internals/architecture.md §Storage, docs/internals/protocol.md §1.',
    '// Raft paper §5.4.2; thesis §6.4; RFC 9113 §6.5.2.',
    "  it('5.4.1, 12.3: holds', () => {",
    '// P1 holds, and W2, which is log.ts W2.',
    '//   X3. A rule.\nconst x = 1; // by X3',
    "const text = 'the bug A3 in DESIGN §3';",
  ])('that leads somewhere is no problem: %s', (text) => {
    expect(problemsOf(text)).toEqual([]);
  });

  it.each([
    ['// See docs/internals/protocol.md §9.', '1 docs/internals/protocol.md has no §9'],
    ['// See docs/internals/protocol.md §1.2.4.', '1 docs/internals/protocol.md has no §1.2.4'],
    [
      '\n// First,\n// docs/internals/architecture.md §Testing.',
      '3 docs/internals/architecture.md has no §Testing.',
    ],
    ['f(); // See §5.', '1 §5: of which document?'],
    ['/** See other.ts. */', '1 there is no file other.ts'],
    ['// By W4.', '1 W4 is not listed'],
    ['// By log.ts W3.', '1 W3 is not listed'],
    ["  it('holds W7', () => {", '1 W7 is not listed'],
    ['// As in the dtm reference.', '1 "dtm reference" cannot be looked up'],
    ["  it('case 51: holds', () => {", `1 "'case 51: " cannot be looked up`],
    ["  it('S160: holds', () => {", `1 "'S160: " cannot be looked up`],
    ["  it('14, 12.3: holds', () => {", `1 "'14, 12.3: " cannot be looked up`],
    ['// Mends defect 12.', '1 "defect 1" cannot be looked up'],
  ])('that leads nowhere is named with its line: %s', (text, problem) => {
    expect(problemsOf(text)).toEqual([`src/here.ts:${problem}`]);
  });

  it('of a page may be to the page itself', () => {
    expect(problemsOf('## 4. Calls\n\nSee §4, and §5.', 'docs/page.md')).toEqual([
      'docs/page.md:3 docs/page.md has no §5',
    ]);
  });
});
