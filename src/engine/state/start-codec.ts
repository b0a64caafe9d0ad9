// Encodes the payload of a prepared start (transaction/prepared-start.ts).

import type { TransactionDefaults, TransactionInput } from '../transaction/index.ts';
import { packVersioned, unpackVersioned } from './format.ts';
import { packDefaults, packInput, unpackDefaults, unpackInput } from './input-codec.ts';

const START_VERSION = 1;

export interface StartRequest {
  readonly input: TransactionInput;
  readonly defaults: TransactionDefaults;
}

export function encodeStart({ input, defaults }: StartRequest): Uint8Array {
  return packVersioned(START_VERSION, [packInput(input), packDefaults(defaults)]);
}

/** @throws {FormatError} */
export function decodeStart(bytes: Uint8Array): StartRequest {
  const fields = unpackVersioned('prepared start', START_VERSION, bytes);
  const [input, defaults] = fields as readonly [unknown[], unknown[]];
  return { input: unpackInput(input), defaults: unpackDefaults(defaults) };
}
