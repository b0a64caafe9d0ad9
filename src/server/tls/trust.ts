// Verifies the certificate that the other side has presented in a handshake.

import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { type Files, type Material, namesOf, unusable } from './material.ts';

export const REJECTIONS = {
  plain_text: 'this port speaks only TLS',
  handshake: 'the TLS handshake failed',
  timeout: 'the TLS handshake took too long',
  // Evicted for newer handshakes. These keys are public (docs/reference/errors.md).
  crowded: 'too many TLS handshakes were under way',
  no_certificate: 'a certificate is required, and none was shown',
  untrusted: 'the certificate is not from a trusted CA',
  expired: 'the certificate has expired, or is not valid yet',
  wrong_purpose: 'the extended key usage of the certificate does not allow this',
  wrong_name: 'the certificate has none of the names in peerTls.allowedNames',
} as const;
export type Rejection = keyof typeof REJECTIONS;

export interface Trust {
  /** Whether the other side must present a certificate. If it presents one, that must be valid. */
  readonly isCertificateRequired: boolean;
  /** The allowed certificate names. Set only for the peer port, which accepts only nodes. */
  readonly peerNames?: readonly string[];
}

const BY_OPENSSL_CODE: Readonly<Record<string, Rejection>> = {
  CERT_HAS_EXPIRED: 'expired',
  CERT_NOT_YET_VALID: 'expired',
  INVALID_PURPOSE: 'wrong_purpose',
};
/** serverAuth and clientAuth (RFC 5280 §4.2.1.12). */
const PEER_PURPOSES = ['1.3.6.1.5.5.7.3.1', '1.3.6.1.5.5.7.3.2'];

export function peerCertificateOf(socket: TLSSocket): DetailedPeerCertificate | undefined {
  const presented = socket.getPeerCertificate(true) as Partial<DetailedPeerCertificate> | null;
  return presented?.raw === undefined ? undefined : (presented as DetailedPeerCertificate);
}

/** Undefined: the certificate is accepted. */
export function rejectionOf(
  socket: TLSSocket,
  presented: DetailedPeerCertificate | undefined,
  { isCertificateRequired, peerNames }: Trust,
): Rejection | undefined {
  if (presented === undefined) return isCertificateRequired ? 'no_certificate' : undefined;
  if (!socket.authorized) return BY_OPENSSL_CODE[String(socket.authorizationError)] ?? 'untrusted';
  return peerNames && rejectionAsPeer(new X509Certificate(presented.raw), peerNames);
}

/**
 * Checks that this node would accept its own certificate from a peer. All nodes eventually have the
 * same CAs and allowed names, so otherwise it is about to be cut off, or to cut off the others.
 *
 * @throws UnusableFilesError
 */
export function requireValidAsPeer(
  files: Files,
  material: Material,
  names: readonly string[],
): void {
  const [leaf] = material.certificates;
  if (leaf === undefined) return;
  if (!leadsToRoot(leaf, material)) {
    throw unusable(files.certificates, `is not signed by a root CA in ${files.trustedCas[1]}`);
  }
  const rejection = rejectionAsPeer(leaf, names);
  if (rejection === undefined) return;
  throw unusable(
    files.certificates,
    rejection === 'wrong_name'
      ? `is for "${namesOf(leaf).join()}", but peerTls.allowedNames is "${names.join()}"`
      : 'must have both serverAuth and clientAuth as its extended key usage',
  );
}

function rejectionAsPeer(
  certificate: X509Certificate,
  allowed: readonly string[],
): Rejection | undefined {
  // A certificate that names no purposes is good for all.
  const purposes = (certificate.keyUsage as string[] | undefined) ?? PEER_PURPOSES;
  if (!PEER_PURPOSES.every((purpose) => purposes.includes(purpose))) return 'wrong_purpose';
  const isAllowed = (name: string): boolean =>
    allowed.includes(name) || allowed.includes(name.replace(/^[\w-]+\./, '*.'));
  return namesOf(certificate).some(isAllowed) ? undefined : 'wrong_name';
}

function leadsToRoot(leaf: X509Certificate, { certificates, trustedCas }: Material): boolean {
  const reached = new Set([leaf]);
  for (const one of reached) {
    for (const issuer of [...trustedCas, ...certificates]) {
      if (one.issuer === issuer.subject && one.verify(issuer.publicKey)) reached.add(issuer);
    }
  }
  return trustedCas.some((one) => one.issuer === one.subject && reached.has(one));
}
