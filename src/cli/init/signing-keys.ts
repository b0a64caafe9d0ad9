// The JWKS file of the keys that sign calls to services. It holds, in this order, the current key,
// the next one and the previous one. So services can learn a key one rotation before it signs, and
// still accept it for one rotation afterwards.

import {
  type Algorithm,
  generateKey,
  type Jwk,
  type Jwks,
  parseKeys,
} from '../../shared/signature/keys.ts';
import { fileFailure } from '../failure.ts';
import { readTextFile } from '../input-files.ts';

export function initialKeys(algorithm: Algorithm, worker?: string): Jwks {
  return { keys: [generateKey(algorithm, worker), generateKey(algorithm, worker)] };
}

/**
 * Rotates the keys. If there is no next key, it only adds one: a key must not sign before the
 * services know it.
 */
export function rotated({ keys }: Jwks, algorithm: Algorithm | undefined): Jwks {
  const [current, next] = keys;
  if (current === undefined) throw new Error('a key set has no key');
  const fresh = generateKey(algorithm ?? algorithmOf(next ?? current), current.sub);
  return { keys: next === undefined ? [current, fresh] : [next, fresh, current] };
}

export function algorithmOf({ kty }: Jwk): Algorithm {
  return kty === 'oct' ? 'HS256' : 'EdDSA';
}

export function keysText(keys: Jwks): string {
  return `${JSON.stringify(keys, undefined, 2)}\n`;
}

/** @throws Failure */
export function readKeysFile(file: string): Jwks {
  const text = readTextFile(file);
  try {
    const keys = parseKeys(text);
    if (keys[0]?.aud !== undefined)
      throw new Error("it has a program's keys. Name the file from which they were exported");
    if (keys.slice(0, 2).some(({ signing }) => signing === undefined))
      throw new Error('it must begin with private keys');
  } catch (error) {
    throw fileFailure(file, error);
  }
  return JSON.parse(text) as Jwks;
}
