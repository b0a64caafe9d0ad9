// Adds the target service's credentials to each call, and redacts them from the call's outcome, in
// each encoding in which a response may echo a secret.
//
// Invariants
//   CC4. No outcome contains a secret that its call was sent with.
//   CC5. Missing or rejected credentials never fail a step: an earlier attempt may have succeeded.

import type { Clock } from '../../../base/ports.ts';
import type {
  BranchCall,
  CallOutcome,
  MayWrite,
  ParticipantCaller,
  TargetAddresses,
  TargetStatus,
} from '../../../engine/targets/index.ts';
import { targetNameOf, transportOf, truncateText } from '../../../engine/transaction/index.ts';
import { lacksScope, type TokenResult } from '../../../shared/credentials/access-tokens.ts';
import {
  type Echo,
  echoesOf,
  longestFirst,
  redacted,
} from '../../../shared/credentials/redaction.ts';
import { type Choice, chooseScope } from '../../../shared/credentials/scope.ts';
import { unknownOutcome } from '../call-error.ts';
import type { ParticipantsConfig } from '../config.ts';
import type { CallCredentials, CallWithCredentials } from '../grant.ts';
import { GrpcUrlCache } from '../grpc/request.ts';
import { CallUrlCache } from '../http/call-url.ts';
import type { Done } from '../report-once.ts';
import type { Credential } from './credential.ts';
import type { CredentialStore } from './store.ts';

type SentOutcome = Exclude<CallOutcome, { readonly kind: 'notSent' }>;

export class CredentialCaller implements ParticipantCaller {
  readonly #inner: ParticipantCaller;
  readonly #store: CredentialStore;
  readonly #clock: Clock;
  readonly #httpUrls: CallUrlCache;
  readonly #grpcUrls: GrpcUrlCache;
  readonly #tokenEchoes = new WeakMap<TokenResult, readonly Echo[]>();
  #isClosed = false;

  constructor(
    inner: ParticipantCaller,
    store: CredentialStore,
    clock: Clock,
    { parsedUrlsMax }: ParticipantsConfig,
  ) {
    this.#inner = inner;
    this.#store = store;
    this.#clock = clock;
    // The transports' own parsers, so that credentials are chosen for the target that is dialled.
    this.#httpUrls = new CallUrlCache(parsedUrlsMax, false);
    this.#grpcUrls = new GrpcUrlCache(parsedUrlsMax, false);
  }

  call(call: BranchCall, mayWrite: MayWrite, done: Done): void {
    const choice = this.#choiceFor(call);
    if (choice === undefined) this.#inner.call(call, mayWrite, done);
    else if ('withheldReason' in choice)
      this.#callWithout(choice.withheldReason, call, mayWrite, done);
    else {
      const go = (token?: TokenResult): void =>
        this.#callWith(choice.scope, token, { call, mayWrite, done });
      const token = choice.scope.accessTokens?.get();
      // Deferred, so that an error in `done` is not taken for a rejected promise.
      if (token instanceof Promise) void token.then((one) => this.#clock.defer(() => go(one)));
      else go(token);
    }
  }

  addresses(target: string): TargetAddresses | undefined {
    return this.#inner.addresses?.(target);
  }

  targets(): readonly TargetStatus[] {
    return this.#inner.targets();
  }

  close(): Promise<void> {
    this.#isClosed = true;
    this.#store.close();
    return this.#inner.close();
  }

  #choiceFor(call: BranchCall): Choice<Credential> | undefined {
    if (transportOf(call.protocol, call.url) === 'grpc') {
      const url = this.#grpcUrls.get(call.url);
      return typeof url === 'string' ? undefined : this.#choose(url.target, url.method, call);
    }
    const url = this.#httpUrls.get(call.url);
    return typeof url === 'string' ? undefined : this.#choose(url.origin, url.url.pathname, call);
  }

  #choose(origin: string, path: string, call: BranchCall): Choice<Credential> | undefined {
    const scopes = this.#store.of(targetNameOf(origin));
    return scopes && chooseScope(scopes, path, call);
  }

  /** Makes the call without the target's credentials, because the transaction may have its own. */
  #callWithout(why: string, call: BranchCall, mayWrite: MayWrite, done: Done): void {
    let isRejected = false;
    const rejected = (): void => {
      isRejected = true;
    };
    const credentials: CallCredentials = {
      headers: {},
      identity: undefined,
      covers: () => true,
      rejected,
    };
    const note = `the credentials of the target were withheld, because ${why}`;
    this.#inner.call(withCredentials(call, credentials), mayWrite, (outcome) => {
      if (outcome.kind === 'notSent') done(outcome);
      else done(withNote(isRejected ? asUnknown(outcome) : outcome, truncateText(note, 500)));
    });
  }

  #callWith(
    credential: Credential,
    access: TokenResult | undefined,
    {
      call,
      mayWrite,
      done,
    }: { readonly call: BranchCall; readonly mayWrite: MayWrite; readonly done: Done },
  ): void {
    if (access !== undefined && 'problem' in access) {
      const outcome: CallOutcome = this.#isClosed
        ? { kind: 'notSent', reason: 'stopped' }
        : unknownOutcome(
            { kind: 'no_access_token', delivery: 'unsent' },
            `${NO_ACCESS_TOKEN}: ${access.problem}`,
            '',
            0,
          );
      this.#clock.defer(() => done(outcome));
      return;
    }
    let isRejected = false;
    let forbiddenChallenge: string | undefined;
    const { headers, identity, accessTokens } = credential;
    const credentials: CallCredentials = {
      headers: access ? { ...headers, authorization: `Bearer ${access.token}` } : headers,
      identity,
      covers: (url) => {
        const choice = this.#choose(url.origin, url.pathname, call);
        if (choice === undefined || 'withheldReason' in choice) return false;
        const { target, pathPrefix } = choice.scope;
        return target === credential.target && pathPrefix === credential.pathPrefix;
      },
      rejected: () => {
        isRejected = true;
        if (access !== undefined) accessTokens?.rejected(access.token, call.url);
      },
      forbidden: (challenge) => {
        forbiddenChallenge = challenge;
      },
    };
    const echoes = access ? this.#echoesWith(credential, access) : credential.echoes;
    this.#inner.call(withCredentials(call, credentials), mayWrite, (outcome) => {
      if (outcome.kind === 'notSent') {
        done(outcome);
        return;
      }
      if (access !== undefined && !isRejected) {
        if (outcome.kind === 'success') accessTokens?.accepted(access.token, call.url);
        else if (
          forbiddenChallenge !== undefined &&
          lacksScope(forbiddenChallenge + outcome.detail)
        )
          accessTokens?.rejected(access.token, call.url);
      }
      done(withoutSecrets(isRejected ? asUnknown(outcome) : outcome, echoes));
    });
  }

  #echoesWith(credential: Credential, access: { readonly token: string }): readonly Echo[] {
    const known = this.#tokenEchoes.get(access);
    if (known !== undefined) return known;
    const ofToken = echoesOf('authorization', access.token, access.token);
    const echoes = longestFirst([...ofToken, ...credential.echoes]);
    this.#tokenEchoes.set(access, echoes);
    return echoes;
  }
}

const NO_ACCESS_TOKEN = 'no access token, so nothing was sent';

function withCredentials(call: BranchCall, credentials: CallCredentials): CallWithCredentials {
  return { credentials, ...call };
}

function asUnknown(outcome: SentOutcome): SentOutcome {
  if (outcome.kind === 'unknown') return outcome;
  const reason = 'answered 401; the credentials were not accepted';
  // The outcome does not show whether a redirect came first.
  const error = { kind: 'http_401', delivery: 'indirect' } as const;
  return unknownOutcome(error, reason, outcome.detail, outcome.durationMs);
}

function withNote(outcome: SentOutcome, note: string): SentOutcome {
  const { kind, reason, detail } = outcome;
  if (kind !== 'unknown' || reason === undefined) return outcome;
  const longer = `${reason} (${note})`;
  return { ...outcome, reason: longer, detail: longer + detail.slice(reason.length) };
}

function withoutSecrets(outcome: SentOutcome, echoes: readonly Echo[]): SentOutcome {
  const clean = { ...outcome };
  for (const field of ['detail', 'reason', 'retryAfter'] as const) {
    const text = outcome[field];
    if (text !== undefined) clean[field] = redacted(text, echoes, outcome.kind === 'success');
  }
  return clean;
}
