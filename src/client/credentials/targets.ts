// Adds a target service's credentials to the calls that the client makes itself, by the same rules
// as the nodes.
//
// Invariants: the secrets that a call was sent with are redacted from its response, in the
// encodings that shared/credentials/redaction.ts knows. Missing or rejected credentials never count as a step's
// business failure, because an earlier attempt may have succeeded.

import { lacksScope } from '../../shared/credentials/access-tokens.ts';
import type { TargetCredentials } from '../../shared/credentials/entry.ts';
import { type Echo, redacted } from '../../shared/credentials/redaction.ts';
import { type Choice, chooseScope } from '../../shared/credentials/scope.ts';
import type { GrpcCall, GrpcChannels, GrpcResponse } from '../coordinator/grpc-channels.ts';
import type { HttpRequest } from '../coordinator/http-request.ts';
import type { HttpResponse } from '../coordinator/http-response.ts';
import type { ClientDeps } from '../deps.ts';
import { type CallCredentials, Credential, CredentialsError } from './credential.ts';
import { checkedTargets } from './options.ts';

type Headers = Readonly<Record<string, string>>;

const UNAUTHORIZED = 401;
const FORBIDDEN = 403;
const UNAUTHENTICATED = 16;

/** Adds each target service's configured credentials to the calls that the client sends to it. */
export class Targets {
  /** The configured credentials, with the longest path prefix first. */
  readonly #credentials: readonly Credential[];

  /** @throws UsageError */
  constructor(targets: readonly TargetCredentials[], deps: ClientDeps) {
    this.#credentials = checkedTargets(targets)
      .map((entry, at) => new Credential(entry, `targets[${at}]`, deps))
      .sort((one, other) => other.pathPrefix.length - one.pathPrefix.length);
  }

  /** @throws CredentialsError */
  async sendHttp(
    request: HttpRequest,
    send: (request: HttpRequest) => Promise<HttpResponse>,
  ): Promise<HttpResponse> {
    const [first, ...later] = [...(request.redirectedFrom ?? []), request.url].map((text) => {
      // The transport reports an invalid URL.
      if (!URL.canParse(text)) return undefined;
      const { origin, pathname } = new URL(text);
      return this.#choose(origin, pathname, request.headers);
    });
    if (first === undefined) return send(request);
    const credential = credentialIn(first);
    const grant = await credential?.grant();
    const isCovered = grant !== undefined && later.every((one) => credentialIn(one) === credential);
    const response = await send(
      isCovered
        ? { ...request, headers: merged(request.headers, grant), agent: grant.connections?.agent }
        : request,
    );
    if (isCovered && wantsOtherCredentials(response)) grant.rejected(request.url);
    else if (isCovered && response.status < 300) grant.accepted(request.url);
    if (response.status === UNAUTHORIZED) {
      const left = grant !== undefined && !isCovered;
      throw rejection(
        'answered 401',
        left ? { withheldReason: 'a redirect left their prefix' } : first,
      );
    }
    // A redirect may have passed a secret on, so the response after it is redacted too.
    return grant === undefined ? response : withoutSecrets(response, grant.echoes);
  }

  /**
   * If the credentials have a client certificate, `send` gets the channels that present it.
   * @throws CredentialsError
   */
  async sendGrpc(
    call: GrpcCall,
    send: (call: GrpcCall, channels?: GrpcChannels) => Promise<GrpcResponse>,
  ): Promise<GrpcResponse> {
    const choice = this.#choose(call.target.toLowerCase(), call.method, call.metadata);
    if (choice === undefined) return send(call);
    const grant = await credentialIn(choice)?.grant();
    const metadata = grant === undefined ? call.metadata : merged(call.metadata, grant);
    const response = await send({ ...call, metadata }, grant?.connections?.channels);
    const url = call.target + call.method;
    if (response.kind === 'ok') {
      grant?.accepted(url);
      return withoutSecretsInMessage(response, grant?.echoes ?? []);
    }
    if (response.code !== UNAUTHENTICATED)
      return { ...response, details: redacted(response.details, grant?.echoes ?? []) };
    grant?.rejected(url);
    throw rejection('answered UNAUTHENTICATED', choice);
  }

  close(): void {
    for (const credential of this.#credentials) credential.close();
  }

  #choose(target: string, path: string, headers: Headers = {}): Choice<Credential> | undefined {
    const scopes = this.#credentials.filter((one) => one.target === target);
    return chooseScope(scopes, path, { headers });
  }
}

function credentialIn(choice: Choice<Credential> | undefined): Credential | undefined {
  return choice !== undefined && 'scope' in choice ? choice.scope : undefined;
}

function wantsOtherCredentials({ status, raw, bytes }: HttpResponse): boolean {
  if (status !== FORBIDDEN) return status === UNAUTHORIZED;
  return lacksScope(raw?.challenge) || lacksScope(Buffer.from(bytes).toString());
}

function merged(callHeaders: Headers | undefined, { headers }: CallCredentials): Headers {
  const kept = Object.entries(callHeaders ?? {}).filter(
    ([name]) => !Object.hasOwn(headers, name.toLowerCase()),
  );
  return { ...Object.fromEntries(kept), ...headers };
}

function rejection(what: string, choice: Choice<Credential>): CredentialsError {
  const why =
    'withheldReason' in choice ? `withheld, because ${choice.withheldReason}` : 'not accepted';
  return new CredentialsError(`${what}; the credentials were ${why}`, 'unknown');
}

/**
 * Redacts the secrets that the body echoes. A raw body may be compressed, so `echoes` are
 * passed on for redaction after it is decoded.
 */
function withoutSecrets(response: HttpResponse, echoes: readonly Echo[]): HttpResponse {
  if (response.raw !== undefined) return { ...response, raw: { ...response.raw, echoes } };
  // Latin-1 keeps every other byte as it is.
  const text = redacted(
    Buffer.from(response.bytes).toString('latin1'),
    echoes,
    response.status < 300,
  );
  const bytes = Buffer.from(text, 'latin1');
  return { ...response, bytes, text: bytes.toString() };
}

/** Protobuf fields are length-prefixed, so a secret is overwritten in place. */
function withoutSecretsInMessage(
  response: GrpcResponse & { kind: 'ok' },
  echoes: readonly Echo[],
): GrpcResponse {
  let text = Buffer.from(response.message).toString('latin1');
  for (const { encoding } of echoes) text = text.replaceAll(encoding, '*'.repeat(encoding.length));
  return { kind: 'ok', message: Buffer.from(text, 'latin1') };
}
