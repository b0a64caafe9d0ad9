// Reads settings from a YAML file.
//
// dtm ignores unknown keys, so in its sections and files they cause only a warning. Anywhere else
// they are an error: a misspelt security setting must not be ignored.

import {
  type Document,
  isMap,
  isPair,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  parseDocument,
  type Scalar,
} from 'yaml';
import { isObject } from '../../base/parse.ts';
import { DTM_KEYS } from './dtm-keys.ts';
import { SCHEMA, SETTINGS } from './schema.ts';
import { type Findings, isTextKey, record } from './sources.ts';
import { fullPathSuggestion, nearest, suggestion } from './suggestions.ts';

const FILE_BYTES_MAX = 1_048_576;
const HINTS_MAX = 5;
const OUR_SECTIONS = Object.keys(SCHEMA);
const DTM_NAMES = DTM_KEYS.map(({ key }) => key);
const DTM_SECTIONS = DTM_NAMES.flatMap((key) => key.split('.').slice(0, -1));
const TOP_LEVEL_NAMES = [...OUR_SECTIONS, ...DTM_NAMES.map((key) => key.replace(/\..*/, ''))];

/** Characters that look harmless and change how a line is read. */
const LOOKALIKES: readonly (readonly [RegExp, string])[] = [
  [/(?<=^ *)\t(?=\s*[^\s#])/, 'a tab; indent with spaces'],
  [/\u00a0/, 'a no-break space (U+00A0); type a space'],
  [/\u3000/, 'an ideographic space (U+3000); type a space'],
  [/[\u200b-\u200d\u2060\ufeff]/, 'a zero-width character; type the line again'],
  [/\uff1a/, 'a full-width colon (U+FF1A); type ":" and a space'],
  [/[\u2018\u2019\u201c\u201d]/, 'a typographic quotation mark; type a straight one'],
  [/\0|\ufffd/, 'bytes that are not UTF-8; save the file as UTF-8'],
];

const SECURITY_PATHS = [...SETTINGS.keys()].filter((path) =>
  /^(?:security|tls|peerTls|egress|cluster)\./.test(path),
);

function lettersOf(name: string): string {
  return name.replace(/[_.-]/g, '').toLowerCase();
}

/**
 * Whether an unknown key looks meant for Assent: a misspelt section, or a setting without its
 * section or in another naming style.
 */
function seemsOurs(name: string): boolean {
  if (nearest(name, DTM_NAMES, 0) !== undefined) return false;
  if ([...SETTINGS.keys()].some((path) => path.endsWith(`.${name}`))) return true;
  const letters = lettersOf(name);
  const isRestyled = (path: string): boolean =>
    letters.endsWith(lettersOf(path)) || letters === lettersOf(path.replace(/.*\./, ''));
  const [section = ''] = name.split('.');
  const editsMax = Math.floor(section.length / 4);
  return SECURITY_PATHS.some(isRestyled) || nearest(section, OUR_SECTIONS, editsMax) !== undefined;
}

/** Whether this is or contains an Assent section: indented too far, or under an unknown key. */
function holdsOurSection(key: string, value: unknown): boolean {
  if (!isObject(value)) return false;
  return OUR_SECTIONS.includes(key) || Object.entries(value).some((one) => holdsOurSection(...one));
}

/** A text keeps what was written, because YAML would round a long id, and read 007 as 7. */
function scalarValue({ value, source }: Scalar, isText: boolean): unknown {
  return isText && typeof value === 'number' ? source : value;
}

class YamlReader {
  readonly #file: string;
  readonly #lines: LineCounter;
  readonly #document: Document;
  readonly #findings: Findings;

  constructor(file: string, text: string, findings: Findings) {
    this.#file = file;
    this.#lines = new LineCounter();
    this.#document = parseDocument(text, { lineCounter: this.#lines, uniqueKeys: true });
    this.#findings = findings;
  }

  read(): void {
    for (const error of this.#document.errors) {
      const at = error.linePos?.[0];
      const sentence = error.message.split('\n')[0]?.replace(/ at line \d+.*$/, '') ?? '';
      this.#problem(at === undefined ? this.#file : `${this.#file}:${at.line}:${at.col}`, sentence);
    }
    const root = this.#document.contents;
    if (this.#document.errors.length > 0 || root === null) return;
    const isDtmFile = isMap(root) && !OUR_SECTIONS.some((section) => root.has(section));
    this.#eachPair(root, (name, value, origin) => {
      if (OUR_SECTIONS.includes(name) || DTM_SECTIONS.includes(name)) {
        this.#section(name, value);
        return;
      }
      const plain = this.#plain(value, isTextKey(name));
      if (record(this.#findings, { rank: 'file', name, origin }, plain)) return;
      const hint =
        suggestion(name, TOP_LEVEL_NAMES) || (fullPathSuggestion(name, SETTINGS.keys()) ?? '');
      const isOurs = seemsOurs(name) || holdsOurSection(name, plain);
      this.#unknown(origin, `"${name}"${hint}`, isDtmFile && !isOurs);
    });
  }

  #section(section: string, node: Node | null): void {
    if (node === null || (isScalar(node) && node.value === null)) return;
    this.#eachPair(node, (key, value, origin) => {
      const name = `${section}.${key}`;
      const plain = this.#plain(value, isTextKey(name));
      if (record(this.#findings, { rank: 'file', name, origin }, plain)) return;
      const siblings = [...SETTINGS.keys(), ...DTM_NAMES]
        .filter((path) => path.startsWith(`${section}.`))
        .map((path) => path.slice(section.length + 1));
      const what = `"${key}" in ${section}${suggestion(key, siblings)}`;
      const isOurs =
        holdsOurSection(key, plain) || SECURITY_PATHS.some((path) => path.endsWith(`.${key}`));
      this.#unknown(origin, what, DTM_SECTIONS.includes(section) && !isOurs);
    });
  }

  #unknown(origin: string, what: string, isTolerated: boolean): void {
    if (isTolerated) this.#findings.warnings.push(`${origin}: ignoring the unknown key ${what}`);
    else this.#problem(origin, `unknown key ${what}`);
  }

  #eachPair(node: Node, visit: (name: string, value: Node | null, origin: string) => void): void {
    if (!isMap(node)) {
      this.#problem(this.#origin(node), 'must be a mapping of names to values');
      return;
    }
    for (const pair of node.items) {
      if (!isPair(pair) || !isScalar(pair.key)) continue;
      const value = pair.value as Node | null;
      visit(String(pair.key.value), value, this.#origin(pair.key));
    }
  }

  /**
   * Converts a node to plain values. Only aliases of scalars are allowed, because others can expand
   * without bound.
   */
  #plain(node: Node | null, isText = false): unknown {
    if (node === null) return null;
    if (isScalar(node)) return scalarValue(node, isText);
    if (isSeq(node)) return node.items.map((item) => this.#plain(item as Node | null));
    if (isMap(node)) {
      return Object.fromEntries(
        node.items.map((pair) => [
          isScalar(pair.key) ? String(pair.key.value) : '',
          this.#plain(pair.value as Node | null),
        ]),
      );
    }
    const target = node.resolve(this.#document);
    if (isScalar(target)) return scalarValue(target, isText);
    this.#problem(this.#origin(node), 'an alias must stand for a single value');
    return null;
  }

  #origin(node: Node): string {
    const { line, col } = this.#lines.linePos(node.range?.[0] ?? 0);
    return `${this.#file}:${line}:${col}`;
  }

  #problem(origin: string, sentence: string): void {
    this.#findings.problems.push(`${origin}: ${sentence}`);
  }
}

/** @returns where the file has characters that may explain its errors */
export function lookalikesIn(file: string, text: string): readonly string[] {
  const hints: string[] = [];
  for (const [at, line] of text.slice(0, FILE_BYTES_MAX).split('\n').entries()) {
    const code = line.replace(/(^|[ \t])#.*/s, '');
    for (const [pattern, what] of LOOKALIKES) {
      const column = code.search(pattern);
      if (column !== -1) hints.push(`${file}:${at + 1}:${column + 1}: the line has ${what}`);
    }
    if (hints.length >= HINTS_MAX) break;
  }
  return hints;
}

export function readYaml(file: string, text: string, findings: Findings): void {
  if (text.length > FILE_BYTES_MAX) {
    findings.problems.push(`${file}: longer than ${FILE_BYTES_MAX} bytes`);
    return;
  }
  new YamlReader(file, text, findings).read();
}
