// Reads the files that a user names. Each may have CRLF or a BOM, or be in UTF-16, and no error
// quotes its content, which may be a secret. All of these throw a Failure.

import { decodeTextChunks, decodeTextFile, garbledLinesOf } from '../shared/text-file.ts';
import { fileFailure, messageOf, usageFailure } from './failure.ts';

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
  return /^(?:efbbbf|fffe|feff)/.test(bytes.toString('hex', 0, 3))
    ? Buffer.from(textOf(path, bytes))
    : bytes;
}

export function readJsonObject(path: string): Record<string, unknown> {
  const text = readTextFile(path);
  const problem = jsonProblemOf(text);
  if (problem !== undefined) throw usageFailure(`${path} is ${problem}`);
  const value: unknown = JSON.parse(text);
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw usageFailure(`${path} must contain a JSON object`);
  return value as Record<string, unknown>;
}

/** Undefined for valid JSON. */
export function jsonProblemOf(text: string): string | undefined {
  try {
    JSON.parse(text);
    return undefined;
  } catch {
    const lines = text.slice(0, validLengthOf(text)).split('\n');
    const place = `line ${lines.length}, column ${(lines.at(-1)?.length ?? 0) + 1}`;
    return `not valid JSON at ${place}. JSON needs straight double quotes, and allows no comments or trailing commas`;
  }
}

/** Searches for the longest prefix that only lacks its end, because not all of V8's errors have a position. */
function validLengthOf(text: string): number {
  let [valid, invalid] = [0, text.length + 1];
  while (invalid - valid > 1) {
    const length = Math.floor((valid + invalid) / 2);
    if (canBeginJson(text.slice(0, length))) valid = length;
    else invalid = length;
  }
  return valid;
}

function canBeginJson(prefix: string): boolean {
  try {
    JSON.parse(prefix);
    return true;
  } catch (error) {
    return new RegExp(`end of JSON input|at position ${prefix.length}\\b`).test(messageOf(error));
  }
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
