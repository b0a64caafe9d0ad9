// Decides whether an incoming call was signed for this service, by a caller that it allows.
//
// Invariant: the branch that a handler gets is the signed one. A URL that names another is rejected.

import { audienceOf, isOrigin, type Key } from '../../shared/signature/keys.ts';
import { type Claims, type VerifyOptions, verifySignature } from '../../shared/signature/token.ts';
import { type Branch, branchFromQuery } from '../branches/branch.ts';
import { checkFields, checkObject, type FieldsOf, invalidOption } from '../core/arguments.ts';
import { SYSTEM_CLOCK } from '../core/clock.ts';
import { SignatureError, warn } from '../core/errors.ts';
import { isUint8Array } from '../core/realms.ts';
import { type KeyRing, type KeySource, keyRingOf } from './key-source.ts';

export interface SignatureOptions {
  /** The cluster's keys, which may sign on behalf of any caller. */
  readonly keys?: KeySource;
  /** The keys of workflow workers, by caller name. Each may sign only for that caller. */
  readonly workerKeys?: Readonly<Record<string, KeySource>>;
  /** The origin in the URLs of this service, such as `https://bank.internal`, or several. */
  readonly audience: string | readonly string[];
  /**
   * The allowed callers: names of the API tokens whose transactions may call this service. `any`
   * allows all users of the cluster.
   */
  readonly callers: readonly string[] | 'any';
  /** What a proxy removes from the start of the path, such as `/bank`. */
  readonly strippedPrefix?: string;
  /** What a proxy puts at the start of the path, also in place of `strippedPrefix`. */
  readonly addedPrefix?: string;
}

export interface SignedRequest {
  readonly method: string;
  /** The path with its query, as it has arrived. */
  readonly url: string;
  /** The header `Assent-Signature`. */
  readonly signature: string | readonly string[] | null | undefined;
  /** The exact bytes. */
  readonly body: Uint8Array | string;
}

export interface VerifiedCall {
  readonly branch: Branch;
  /**
   * The callers, with the transaction's creator first. Empty if they are unknown, which only `any`
   * accepts.
   */
  readonly callers: readonly string[];
}

/** A request whose body may be missing, if the receiver ignores it. @internal */
export type IncomingRequest = Omit<SignedRequest, 'body'> & Pick<VerifyOptions, 'body'>;

const OPTIONS: FieldsOf<SignatureOptions> = {
  keys: true,
  workerKeys: true,
  audience: true,
  callers: true,
  strippedPrefix: true,
  addedPrefix: true,
};
const BRANCH_CLAIMS = ['gid', 'trans_type', 'branch_id', 'op'] as const;

export class SignatureVerifier {
  readonly #rings: readonly { readonly ring: KeyRing; readonly sub?: string }[];
  readonly #audience: readonly string[];
  readonly #callers: SignatureOptions['callers'];
  readonly #strippedPrefix: string;
  readonly #addedPrefix: string;
  readonly #wallMs: () => number;

  /** `clock` is for tests. @throws UsageError */
  constructor(
    options: SignatureOptions,
    clock: Pick<typeof SYSTEM_CLOCK, 'nowMs' | 'wallMs'> = SYSTEM_CLOCK,
  ) {
    checkFields(options, 'signature', OPTIONS);
    const { keys, workerKeys = {}, audience, callers } = options;
    if (callers !== 'any' && !isStringList(callers)) {
      throw invalidOption('signature.callers', "a list of the names of tokens, or 'any'", callers);
    }
    const origins = [audience].flat();
    if (!isStringList(origins) || !origins.every(isOrigin)) {
      const allowed =
        "the origin of this service, such as 'https://bank:8443' or 'grpc://bank:50051'";
      throw invalidOption('signature.audience', allowed, audience);
    }
    this.#strippedPrefix = prefixOf(options, 'strippedPrefix');
    this.#addedPrefix = prefixOf(options, 'addedPrefix');
    const deps = { nowMs: () => clock.nowMs(), onProblem: warn };
    const workers = Object.keys(checkObject(workerKeys, 'signature.workerKeys')).map((sub) => ({
      ring: keyRingOf(workerKeys[sub] as KeySource, `signature.workerKeys.${sub}`, deps),
      sub,
    }));
    this.#rings =
      keys === undefined && workers.length > 0
        ? workers
        : [{ ring: keyRingOf(keys as KeySource, 'signature.keys', deps) }, ...workers];
    this.#audience = origins.map(audienceOf);
    this.#callers = callers;
    this.#wallMs = () => clock.wallMs();
  }

  /**
   * Verifies a request, for a handler without a framework adapter.
   *
   * @throws SignatureError, which `httpAnswerOf` turns into a 401.
   */
  async verify(request: SignedRequest): Promise<VerifiedCall> {
    const { body } = request as { readonly body: unknown };
    if (typeof body !== 'string' && !isUint8Array(body)) {
      throw new SignatureError('the body must be given as it has arrived, not parsed');
    }
    const claims = await this.claimsOf(request);
    const branch = branchFromQuery(signedQuery(request.url, claims));
    const { sub, others = [] } = claims;
    return { branch, callers: sub === undefined ? [] : [sub, ...others] };
  }

  /** @internal */
  async claimsOf({ method, url, signature, body }: IncomingRequest): Promise<Claims> {
    const token = signature?.toString();
    const path = this.#sentPathOf(url);
    const check = async (isKeyMissing: boolean) =>
      verifySignature(token, {
        keys: token === undefined ? [] : await this.#keys(isKeyMissing),
        audience: this.#audience,
        callers: this.#callers,
        method,
        path,
        body,
        nowMs: this.#wallMs(),
      });
    let verdict = await check(false);
    if ('problem' in verdict && verdict.isKeyUnknown) verdict = await check(true);
    if ('claims' in verdict) return verdict.claims;
    const isStale =
      verdict.isKeyUnknown && this.#rings.some(({ ring }) => ring.problem !== undefined);
    throw new SignatureError(verdict.problem + (isStale ? ', and the keys cannot be fetched' : ''));
  }

  /** The path and query before a proxy changed them. @throws SignatureError */
  #sentPathOf(url: string): string {
    const added = this.#addedPrefix;
    if (added === '') return this.#strippedPrefix + url;
    const rest = url.slice(added.length);
    if (!url.startsWith(added) || !/^(?:[/?]|$)/.test(rest))
      throw new SignatureError('the path does not begin with addedPrefix');
    return this.#strippedPrefix + rest;
  }

  async #keys(isKeyMissing: boolean): Promise<readonly Key[]> {
    const sets = await Promise.all(
      this.#rings.map(async ({ ring, sub }) => {
        const keys = await ring.keys(isKeyMissing);
        // A worker's keys are valid for that worker alone, whatever `sub` its key file claims.
        return sub === undefined ? keys : keys.map((key) => ({ ...key, sub }));
      }),
    );
    return sets.flat();
  }
}

function prefixOf(options: SignatureOptions, name: 'strippedPrefix' | 'addedPrefix'): string {
  const { [name]: prefix = '' } = options;
  if (/^(?:\/[^/?#]+)*$/.test(prefix)) return prefix;
  throw invalidOption(`signature.${name}`, "a path such as '/bank'", prefix);
}

function isStringList(value: unknown): boolean {
  return Array.isArray(value) && value.length > 0 && value.every((one) => typeof one === 'string');
}

/**
 * Returns the URL's query with the branch parameters set from the signed claims. The URL of a step
 * with an idempotency key has no such parameters.
 *
 * @internal
 */
export function signedQuery(url: string, claims: Claims): URLSearchParams {
  const query = new URLSearchParams(/\?.*/s.exec(url)?.[0]);
  for (const name of BRANCH_CLAIMS) {
    if (query.getAll(name).some((value) => value !== claims[name])) {
      throw new SignatureError(`the URL has another ${name} than the signature`);
    }
    query.set(name, claims[name]);
  }
  return query;
}
