// TLS and token authentication between a client and its endpoints. Error messages never include a
// secret.

import { createSecureContext, type SecureContext } from 'node:tls';
import { certificatesForTls, privateKeyForTls } from '../../shared/pem.ts';
import { serviceTrustOf } from '../../shared/service-trust.ts';
import { messageOf, UsageError } from '../core/errors.ts';
import { isUint8Array } from '../core/realms.ts';

/** PEM contents, with Node's option names. */
export interface TlsOptions {
  /** The CAs that sign the nodes' certificates. Default: Node's. */
  readonly ca?: string | Uint8Array;
  /** The client certificate, for mutual TLS. */
  readonly cert?: string | Uint8Array;
  readonly key?: string | Uint8Array;
}

/** A bearer token, or a function that is called for each request, so the token can be rotated. */
export type Token = string | (() => string);

type Headers = Readonly<Record<string, string>>;
/** Headers, or a function that is called for each request, such as to add the trace context. */
export type HeaderSource = Headers | (() => Headers);

/** `other` is who the CAs verify. @throws UsageError */
export function secureContextOf(
  tls: TlsOptions,
  other: 'cluster' | 'service' = 'cluster',
): SecureContext {
  const pem = (name: keyof TlsOptions): Buffer | undefined => {
    const value: unknown = tls[name];
    if (value === undefined) return undefined;
    const isContent = typeof value === 'string' || isUint8Array(value);
    const bytes = isContent ? Buffer.from(value) : undefined;
    if (bytes?.includes('-----BEGIN ') === true) return bytes;
    throw new UsageError(`tls.${name} must be the content of a PEM file, and not its name`);
  };
  const [ca, cert, key] = [pem('ca'), pem('cert'), pem('key')];
  if ((cert === undefined) !== (key === undefined)) {
    throw new UsageError('tls.cert and tls.key must be set together');
  }
  try {
    const cas = ca && certificatesForTls(ca, 'ca');
    return createSecureContext({
      ...(other === 'service' ? serviceTrustOf(cas) : { ca: cas }),
      cert: cert && certificatesForTls(cert, 'cert'),
      key: key && privateKeyForTls(key),
    });
  } catch (error) {
    throw new UsageError(`tls cannot be used: ${messageOf(error)}`, error);
  }
}

/** @throws UsageError */
export function withToken(source: HeaderSource, token: Token | undefined): Headers {
  const headers = typeof source === 'function' ? source() : source;
  if (token === undefined) return headers;
  const value: unknown = typeof token === 'function' ? token() : token;
  // A token read from a file ends with a newline.
  const secret = typeof value === 'string' ? value.trim() : '';
  if (/^[!-~]+$/.test(secret)) return { ...headers, authorization: `Bearer ${secret}` };
  throw new UsageError('token must be ASCII text without spaces, or a function that returns it');
}
