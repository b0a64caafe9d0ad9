// Signs the calls that a workflow worker makes to services directly. The signature identifies the
// caller by the `sub` (subject) of the worker's own key, or by the `iss` of a service's key.

import { generateKey, type Jwks, parseKeys, publicKeys } from '../../shared/signature/keys.ts';
import {
  SIGNATURE_HEADER,
  type SignedCall,
  serviceSignerOf,
  signerOf,
} from '../../shared/signature/token.ts';
import type { Clock } from '../core/clock.ts';
import { warn } from '../core/errors.ts';
import { Secret, type SecretSource } from '../credentials/secret.ts';

/** Returns the signature header for a call. */
export type WorkerSigner = (call: Omit<SignedCall, 'principals'>) => Record<string, string>;

/** @throws UsageError */
export function workerSignerOf(source: SecretSource, clock: Clock): WorkerSigner {
  const deps = { nowMs: () => clock.nowMs(), onProblem: warn };
  const secret = new Secret(source, 'signingKeys', firstSigner, deps);
  return (call) => {
    const { sign, principals } = secret.get();
    return { [SIGNATURE_HEADER]: sign({ principals, ...call }, clock.wallMs()) };
  };
}

function firstSigner(text: string) {
  const [key, ...others] = parseKeys(text);
  if (key?.iss !== undefined)
    return { sign: serviceSignerOf([key, ...others], key.iss), principals: [key.iss] };
  if (key?.sub === undefined)
    throw new Error(
      "its first key names no program. If these are the nodes' keys, a program must not have them. Create or export the program's keys with --worker NAME",
    );
  return { sign: signerOf(key, key.sub), principals: [key.sub] };
}

/** A key pair for the worker `name`: for its `signingKeys`, and for its services' `workerKeys`. */
export function generateWorkerKeys(name: string): { privateKeys: Jwks; publicKeys: Jwks } {
  const privateKeys = { keys: [generateKey('EdDSA', name)] };
  return { privateKeys, publicKeys: publicKeys(parseKeys(privateKeys)) };
}
