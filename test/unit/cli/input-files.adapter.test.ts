import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { afterAll, expect, it } from 'vitest';
import {
  readJsonObject,
  readLines,
  readPayloadFile,
  readYamlText,
} from '../../../src/cli/input-files.ts';

const folder = mkdtempSync(`${tmpdir()}/assent-files-`);
afterAll(() => rmSync(folder, { recursive: true }));

function fileWith(content: string | Buffer): string {
  writeFileSync(`${folder}/file`, content);
  return `${folder}/file`;
}

const TEXT = '{\n"for": "Büro"}';
const WINDOWS = `\ufeff${TEXT.replace('\n', '\r\n')}`;

it.each([TEXT, WINDOWS, Buffer.from(WINDOWS, 'utf16le'), Buffer.from(WINDOWS, 'utf16le').swap16()])(
  'every reader takes every encoding (%#)',
  async (content) => {
    const path = fileWith(content);
    const lines = [];
    for await (const line of readLines(path)) lines.push(line);
    expect([lines.join('\n'), readYamlText(path), readPayloadFile(path).toString()]).toEqual([
      TEXT,
      TEXT,
      TEXT,
    ]);
    expect(await readJsonObject(path)).toEqual({ for: 'Büro' });
  },
);

it.each([
  [Buffer.from(TEXT, 'latin1'), /line 2 .* not in UTF-8/],
  ['{"a": true,\n}', /line 2, column 1/],
  ['{"a": [\n"b",\n ]}', /line 3, column 2/],
  [Buffer.from('{}', 'utf16le'), /line 1 .* not in UTF-8/],
  ['{\n  \u201ca\u201d: 1}', /line 2, column 3/],
  ['// why\n{}', /line 1, column 1/],
  ['[]', /a JSON object/],
])('names what is wrong with a JSON file (%#)', async (content, message) => {
  await expect(readJsonObject(fileWith(content))).rejects.toThrow(message);
});

it('keeps a binary payload, and ignores the encoding of a comment', () => {
  const bytes = Buffer.from([8, 0, 13, 10, 0xfc]);
  expect(readPayloadFile(fileWith(bytes))).toEqual(bytes);
  expect(readYamlText(fileWith(Buffer.from('a: 1 # Büro', 'latin1')))).toContain('a: 1');
});

it('names a missing file', async () => {
  await expect(readLines(`${folder}/none`).next()).rejects.toThrow('none cannot be used');
});
