// Loads one entry of the credentials file: the secret headers, OAuth 2 client and TLS certificate
// with which a node calls a target service.

import { hash, type X509Certificate } from 'node:crypto';
import { resolve } from 'node:path';
import type { Clock, Logger } from '../../../base/ports.ts';
import { AccessTokens, type TokenDeps } from '../../../shared/credentials/access-tokens.ts';
import { type Echo, echoesOf, longestFirst } from '../../../shared/credentials/redaction.ts';
import { describeVariable, prefixed, secretProblem } from '../../../shared/credentials/rules.ts';
import type { Scope } from '../../../shared/credentials/scope.ts';
import {
  type Files,
  materialOf,
  requireValid,
  type SecretFiles,
  unusable,
} from '../../tls/index.ts';
import type { ClientIdentity } from '../grant.ts';
import type { Entry } from './entries.ts';

export interface Credential extends Scope {
  readonly entry: Entry;
  /** A hash of the entry and of the secrets that it refers to. */
  readonly digest: string;
  /** Header names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /** The forms in which a response may echo the secrets in `headers`, for redaction. */
  readonly echoes: readonly Echo[];
  readonly accessTokens: AccessTokens | undefined;
  readonly identity: ClientIdentity | undefined;
  readonly certificates: readonly X509Certificate[];
}

type Source = Readonly<Partial<Record<'file' | 'env', string> & { secret: boolean }>>;

export interface Sources extends TokenDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly files: SecretFiles;
  /** The base of relative paths. */
  readonly directory: string;
  readonly environment: Readonly<Record<string, string | undefined>>;
}

/**
 * Returns one of `known` if nothing has changed, so that its access token and connections are kept.
 * @throws UnusableFilesError
 */
export function readCredential(
  entry: Entry,
  known: readonly Credential[],
  sources: Sources,
): Credential {
  const { target, pathPrefix, tokens, oauth2 } = entry;
  const nameOf = (what: string): string => `${what} for ${target}${pathPrefix}`;
  const echoes: Echo[] = [];
  const headers: Record<string, string> = {};
  for (const [name, header] of Object.entries(entry.headers ?? {})) {
    const { prefix = '', value, ...source }: Source & { prefix?: string; value?: string } = header;
    const text = value ?? readSecret(nameOf(`the header ${name}`), source, sources);
    const headerValue = prefixed(name, prefix, text);
    headers[name.toLowerCase()] = headerValue;
    if (value === undefined && source.secret !== false)
      echoes.push(...echoesOf(name.toLowerCase(), text, headerValue));
  }
  const clientSecret = oauth2 && readSecret(nameOf('clientSecret'), oauth2.clientSecret, sources);
  const certificate = readCertificate(entry, nameOf, sources);
  const digest = hash('sha256', JSON.stringify([entry, headers, clientSecret, certificate?.tls]));
  const same = known.find((one) => one.digest === digest);
  if (same !== undefined) return same;
  const { certificates = [], tls } =
    certificate === undefined ? {} : checked(certificate, sources.clock.wallMs());
  return {
    entry,
    target,
    pathPrefix,
    tokens,
    digest,
    headers,
    echoes: longestFirst(echoes),
    accessTokens: oauth2 && new AccessTokens(oauth2, clientSecret ?? '', withoutCas(tls), sources),
    identity: tls && { id: hash('sha256', JSON.stringify(tls)), tls },
    certificates,
  };
}

/** Leaves out the CAs, which apply to the target and not to its token endpoint. */
function withoutCas(tls: ClientIdentity['tls'] | undefined): ClientIdentity['tls'] | undefined {
  return tls && { cert: tls.cert ?? '', key: tls.key ?? '' };
}

function readSecret(name: string, source: Source, sources: Sources): string {
  const { file, env = '', secret: isSecret = true } = source;
  const location = file === undefined ? describeVariable(env) : resolve(sources.directory, file);
  const raw =
    file === undefined ? sources.environment[env] : sources.files.text([name, location], isSecret);
  const secret = raw?.trim() ?? '';
  const problem = raw === undefined ? 'is not set' : secretProblem(secret, isSecret);
  if (problem !== undefined) throw unusable([name, location], problem);
  return secret;
}

interface Certificate {
  readonly files: Files;
  readonly tls: ClientIdentity['tls'];
}

function readCertificate(
  { clientCertificate: configured }: Entry,
  nameOf: (what: string) => string,
  sources: Sources,
): Certificate | undefined {
  if (configured === undefined) return undefined;
  const named = (key: keyof typeof configured): Files['privateKey'] => {
    const path = configured[key];
    return [nameOf(key), path === undefined ? '' : resolve(sources.directory, path)];
  };
  const files = {
    certificates: named('certificatesFile'),
    privateKey: named('privateKeyFile'),
    trustedCas: named('authoritiesFile'),
  };
  const cert = sources.files.text(files.certificates, false);
  const key = sources.files.text(files.privateKey, true);
  if (configured.authoritiesFile === undefined) return { files, tls: { cert, key } };
  return { files, tls: { cert, key, ca: sources.files.text(files.trustedCas, false) } };
}

/** @throws UnusableFilesError */
function checked(
  { files, tls }: Certificate,
  nowMs: number,
): Pick<Credential, 'certificates'> & Pick<ClientIdentity, 'tls'> {
  const bytes = (pem?: string): Buffer | undefined =>
    pem === undefined ? undefined : Buffer.from(pem);
  const pem = {
    certificates: bytes(tls.cert),
    privateKey: bytes(tls.key),
    trustedCas: bytes(tls.ca),
  };
  const material = materialOf(files, pem);
  requireValid(files, material, nowMs);
  const { certificates: chain, privateKey, trustedCas } = material.pem;
  const own = { cert: String(chain), key: String(privateKey) };
  return {
    certificates: material.certificates,
    tls: trustedCas === undefined ? own : { ...own, ca: String(trustedCas) },
  };
}
