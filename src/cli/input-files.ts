// Reads the files that a user names. Each may have CRLF or a BOM, or be in UTF-16 with a BOM, and
// no error quotes its content, which may be a secret. All of these throw a Failure.

import {
  decodeTextChunks,
  decodeTextFile,
  garbledLinesOf,
  markedEncodingOf,
} from '../shared/text-file.ts';
import { fileFailure, usageFailure } from './failure.ts';

function bytesOf(path: string): Buffer {
  try {
    return process.getBuiltinModule('node:fs').readFileSync(path);
  } catch (error) {
    throw fileFailure(path, error);
  }
}

function textOf(path: string, bytes: Buffer, hasComments = false): string {
  const garbled = garbledLinesOf(bytes).find(
    ({ before }) => !(hasComments && /(?:^|\s)#/.test(before)),
  );
  if (garbled === undefined) return decodeTextFile(bytes);
  throw usageFailure(`line ${garbled.number} of ${path} is not in UTF-8; save the file as UTF-8`);
}

export function readTextFile(path: string): string {
  return textOf(path, bytesOf(path));
}

/** A comment may be in any encoding. */
export function readYamlText(path: string): string {
  return textOf(path, bytesOf(path), true);
}

/** The text around its blocks may be in any encoding. */
export function readPemFile(path: string): string {
  return decodeTextFile(bytesOf(path));
}

/** A payload can be binary, so only a BOM shows that it is text. */
export function readPayloadFile(path: string): Buffer {
  const bytes = bytesOf(path);
  return markedEncodingOf(bytes) === undefined ? bytes : Buffer.from(textOf(path, bytes));
}

export async function readJsonObject(path: string): Promise<Record<string, unknown>> {
  const text = readTextFile(path);
  const problem = await jsonProblemOf(text);
  if (problem !== undefined) throw usageFailure(`${path} is ${problem}`);
  const value: unknown = JSON.parse(text);
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw usageFailure(`${path} must contain a JSON object`);
  return value as Record<string, unknown>;
}

/** Undefined for valid JSON. */
export async function jsonProblemOf(text: string): Promise<string | undefined> {
  try {
    JSON.parse(text);
    return undefined;
  } catch {
    return `not valid JSON${await placeOfError(text)}. JSON needs straight double quotes, and allows no comments or trailing commas`;
  }
}

/** Asks another parser, because many of V8's errors have no position, and quote the text instead. */
async function placeOfError(text: string): Promise<string> {
  const { parse } = await import('@humanwhocodes/momoa');
  try {
    parse(text);
  } catch (error) {
    const { line, column } = error as { readonly line?: number; readonly column?: number };
    if (line !== undefined) return ` at line ${line}, column ${column}`;
  }
  return '';
}

export async function* readLines(path: string): AsyncGenerator<string> {
  const { createInterface } = await import('node:readline');
  const file = process.getBuiltinModule('node:fs').createReadStream(path);
  const input = process.getBuiltinModule('node:stream').Readable.from(decodeTextChunks(file));
  try {
    yield* createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY });
  } catch (error) {
    throw fileFailure(path, error);
  } finally {
    input.destroy();
  }
}
