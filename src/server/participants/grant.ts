// What the transports add to a call to a service, besides the transaction's own headers:
// credentials and a signature.

import type { BranchCall } from '../../engine/targets/index.ts';
import type { SignedCall } from '../../shared/signature/token.ts';
import type { Credentials } from '../threads/index.ts';

/** Calls with different identities never share a connection or a TLS session. */
export interface ClientIdentity {
  /** Changes with the certificate, the key or the CAs. */
  readonly id: string;
  readonly tls: Credentials;
}

/** The credentials of one call. */
export interface CallCredentials {
  /** Headers that replace the transaction's own. Their names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly identity: ClientIdentity | undefined;
  /** Whether the credentials may follow a redirect to this URL. */
  covers(url: URL): boolean;
  /** The service has responded with 401 or UNAUTHENTICATED. */
  rejected(): void;
  /** The service has responded with 403, and this header WWW-Authenticate. */
  forbidden?(challenge: string): void;
}

export interface CallWithCredentials extends BranchCall {
  readonly credentials?: CallCredentials | undefined;
}

/** Gives the value of the header `Assent-Signature`. */
export type Sign = (call: SignedCall) => string;
