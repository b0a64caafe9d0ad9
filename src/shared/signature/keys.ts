// Signing keys as JSON Web Key Sets (RFC 7517): Ed25519, or a secret for HS256. The server shares
// this file, so it imports nothing else of the client.
//
// Invariants
//   - An error names a key by its position or id, and never quotes the file.
//   - An HS256 root key stays with the signer. Each audience gets a key derived from it, so one
//     service cannot sign calls to another.

import {
  createHmac,
  createPrivateKey,
  createPublicKey,
  createSecretKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto';

export type Algorithm = 'EdDSA' | 'HS256';

export interface Jwk {
  readonly kty: string;
  readonly kid: string;
  readonly alg?: string;
  readonly use?: string;
  readonly crv?: string;
  readonly x?: string;
  readonly d?: string;
  readonly k?: string;
  /**
   * In a workflow worker's key, the only caller identity that it signs for. Absent in the
   * cluster's.
   */
  readonly sub?: string;
  /** The only origin whose calls a derived HS256 key verifies. */
  readonly aud?: string;
  /** In a derived key, the caller's name under which its holder signs its own calls to `aud`. */
  readonly iss?: string;
}

export interface Jwks {
  readonly keys: readonly Jwk[];
}

export interface Key {
  readonly kid: string;
  readonly alg: Algorithm;
  readonly sub: string | undefined;
  readonly aud: string | undefined;
  readonly iss: string | undefined;
  readonly verifying: KeyObject;
  /** Undefined for a public or derived key. */
  readonly signing: KeyObject | undefined;
}

const KEYS_MAX = 256;
const SECRET_BYTES_MIN = 32;
const KID = /^[\w.:@/+=-]{1,128}$/;
const DERIVED_KID_PREFIX_MAX = 100;
const ED25519_PART = /^[\w-]{43}$/;
const ADDRESS_SCHEME = /^(?:https?|grpcs?):/i;
const ADDRESS = /^(\w+):\/\/([^\s/\\?#@,*]+)\/?$/;
/**
 * Matches a target that is resolved through a service registry, in the form that
 * src/engine/transaction/service-url.ts gives it.
 */
const REGISTRY_TARGET =
  /^(?:etcd|discovery|consul|nacos|k8s|direct|daprhttp|daprgrpc):\/\/[\w.:,/?&=%[\]-]+$/;

/** `source` is a key set or its JSON text. Throws an Error that says what is wrong with it. */
export function parseKeys(source: unknown): readonly Key[] {
  const { keys } = Object(typeof source === 'string' ? jsonOf(source) : source) as Partial<Jwks>;
  if (!Array.isArray(keys) || keys.length === 0 || keys.length > KEYS_MAX) {
    throw new Error(`it must be a JWKS, {"keys": [...]}, with 1 to ${KEYS_MAX} keys`);
  }
  const parsed = keys.map((jwk, at) => parseKey(Object(jwk) as Partial<Jwk>, at));
  checkDistinct(parsed);
  return parsed;
}

/** Like `parseKeys`, for a service that only verifies: rejects keys that can sign. */
export function parseVerifyingKeys(source: unknown): readonly Key[] {
  const keys = parseKeys(source);
  const root = keys.find(({ signing }) => signing !== undefined);
  if (root === undefined) return keys;
  throw new Error(
    `the key "${root.kid}" signs calls to all services; use the output of "assent signing-key export"`,
  );
}

function checkDistinct(keys: readonly Key[]): void {
  const duplicate = keys.find(({ kid }, at) => keys.findIndex((key) => key.kid === kid) !== at);
  if (duplicate !== undefined) throw new Error(`two keys have the kid "${duplicate.kid}"`);
}

function jsonOf(text: string): unknown {
  try {
    return JSON.parse(text.replace(/^\uFEFF/, ''));
  } catch {
    throw new Error('it is not JSON');
  }
}

function parseKey(jwk: Partial<Jwk>, at: number): Key {
  const { kid, sub, aud, iss } = jwk;
  if (typeof kid !== 'string' || !KID.test(kid)) {
    throw new Error(`key ${at + 1} needs a kid of 1 to 128 letters, digits and _.:@/+=-`);
  }
  try {
    if (sub !== undefined && (typeof sub !== 'string' || sub === '')) {
      throw new Error('has a sub that is no name');
    }
    if (aud !== undefined && (typeof aud !== 'string' || jwk.kty !== 'oct')) {
      throw new Error('has an aud, which must be the origin of an HS256 key');
    }
    const material = jwk.kty === 'oct' ? secretOf(jwk) : pairOf(jwk);
    if ((jwk.alg ?? material.alg) !== material.alg) {
      throw new Error(`must have the alg ${material.alg}`);
    }
    // Only a derived key has this meaning for `iss`.
    const name = aud !== undefined && typeof iss === 'string' && iss !== '' ? iss : undefined;
    return { kid, sub, aud, iss: name, ...material };
  } catch (error) {
    throw new Error(`the key "${kid}" ${(error as Error).message}`, { cause: error });
  }
}

type Material = Pick<Key, 'alg' | 'verifying' | 'signing'>;

function secretOf({ k, aud }: Partial<Jwk>): Material {
  const bytes = Buffer.from(typeof k === 'string' && /^[\w-]+$/.test(k) ? k : '', 'base64url');
  if (bytes.length < SECRET_BYTES_MIN) {
    throw new Error(`needs a k of at least ${SECRET_BYTES_MIN} bytes in base64url`);
  }
  const secret = createSecretKey(bytes);
  return { alg: 'HS256', verifying: secret, signing: aud === undefined ? secret : undefined };
}

function pairOf({ kty, crv, x, d }: Partial<Jwk>): Material {
  if (kty !== 'OKP' || crv !== 'Ed25519') {
    throw new Error('must be an Ed25519 key (kty OKP) or a secret (kty oct)');
  }
  if (!isEd25519Component(x) || (d !== undefined && !isEd25519Component(d))) {
    throw new Error('needs an x, and to sign a d, of 32 bytes in base64url');
  }
  const verifying = createPublicKey({ format: 'jwk', key: { kty, crv, x } });
  if (d === undefined) return { alg: 'EdDSA', verifying, signing: undefined };
  const signing = privateKeyOf({ kty, crv, x, d });
  if (signing === undefined || !createPublicKey(signing).equals(verifying))
    throw new Error('has an x that does not belong to its d');
  return { alg: 'EdDSA', verifying, signing };
}

/** Undefined if Node rejects the key, as newer versions do when `x` and `d` do not match. */
function privateKeyOf(key: Record<'kty' | 'crv' | 'x' | 'd', string>): Key['signing'] {
  try {
    return createPrivateKey({ format: 'jwk', key });
  } catch {
    return undefined;
  }
}

function isEd25519Component(value: unknown): value is string {
  return typeof value === 'string' && ED25519_PART.test(value);
}

/** Generates a private key. With `sub`, it is for a workflow worker that signs as that caller. */
export function generateKey(alg: Algorithm = 'EdDSA', sub?: string): Jwk {
  const kid = randomBytes(9).toString('base64url');
  const common = { kid, alg, use: 'sig', ...(sub === undefined ? {} : { sub }) };
  if (alg === 'HS256') {
    return { kty: 'oct', ...common, k: randomBytes(SECRET_BYTES_MIN).toString('base64url') };
  }
  const { x = '', d = '' } = generateKeyPairSync('ed25519').privateKey.export({ format: 'jwk' });
  return { kty: 'OKP', ...common, crv: 'Ed25519', x, d };
}

/**
 * Normalizes a URL origin for use as `aud`. A service registry target keeps its case, because its
 * names are case-sensitive.
 */
export function audienceOf(origin: string): string {
  return (ADDRESS_SCHEME.test(origin) ? addressOf(origin) : undefined) ?? origin.replace(/\/$/, '');
}

/** Also accepts a service registry target, which can have a path and a query. */
export function isOrigin(text: string): boolean {
  return ADDRESS_SCHEME.test(text) ? addressOf(text) !== undefined : REGISTRY_TARGET.test(text);
}

function addressOf(origin: string): string | undefined {
  const [, rawScheme = '', authority = ''] = ADDRESS.exec(origin) ?? [];
  const scheme = rawScheme.toLowerCase();
  // gRPC has the same default port as HTTPS.
  const url = `${scheme === 'http' ? 'http' : 'https'}://${authority}`;
  if (!URL.canParse(url)) return undefined;
  return `${scheme}://${new URL(url).host.replace(/(?<=[^.])\.(?=:|$)/, '')}`;
}

/** Derives the key for the calls to one origin from an HS256 root key. */
export function derivedKey(root: Key, origin: string): Jwk & { readonly k: string } {
  const aud = audienceOf(origin);
  const derive = (purpose: string): string =>
    createHmac('sha256', root.verifying).update(`assent ${purpose} ${aud}`).digest('base64url');
  return {
    kty: 'oct',
    // A service with several origins needs distinct ids in one set.
    kid: `${root.kid.slice(0, DERIVED_KID_PREFIX_MAX)}.${derive('kid').slice(0, 8)}`,
    alg: 'HS256',
    use: 'sig',
    ...(root.sub === undefined ? {} : { sub: root.sub }),
    aud,
    k: derive('key'),
  };
}

/**
 * The verification keys for a service with these origins. The set is secret if it has an HS256 key.
 */
export function serviceKeys(keys: readonly Key[], origins: readonly string[]): Jwks {
  const audiences = [...new Set(origins.map(audienceOf))];
  return {
    keys: keys.flatMap((key) =>
      key.alg === 'HS256' ? audiences.map((aud) => derivedKey(key, aud)) : publicKeys([key]).keys,
    ),
  };
}

/** The keys that may be published. HS256 keys are left out, because they have no public part. */
export function publicKeys(keys: readonly Key[]): Jwks {
  return {
    keys: keys
      .filter(({ alg }) => alg === 'EdDSA')
      .map(({ kid, alg, sub, verifying }) => ({
        kty: 'OKP',
        kid,
        alg,
        use: 'sig',
        ...(sub === undefined ? {} : { sub }),
        crv: 'Ed25519',
        x: verifying.export({ format: 'jwk' }).x ?? '',
      })),
  };
}
