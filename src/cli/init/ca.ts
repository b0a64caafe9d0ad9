// A certificate authority (CA), and the three kinds of certificate that it issues. All keys are
// ECDSA P-256, as with cluster/certificates.sh, whose CA can be used here too.

// The X.509 library needs this polyfill before it loads.
import 'reflect-metadata';
import { createPrivateKey, KeyObject, randomBytes, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import * as x509 from '@peculiar/x509';
import { certificatesInPem } from '../../shared/pem.ts';

/** A certificate and its private key, in PEM format. */
export interface IssuedCertificate {
  readonly certificate: string;
  readonly key: string;
  readonly notAfterMs: number;
}

function privateKeyOf(pem: string): KeyObject {
  if (pem.includes('ENCRYPTED')) throw new Error('it has a passphrase; decrypt it first');
  try {
    return createPrivateKey(pem);
  } catch (cause) {
    throw new Error('it is not a private key in PEM format', { cause });
  }
}

export interface Validity {
  readonly nowMs: number;
  readonly lifeMs: number;
}

export type CertificateUsage = 'api' | 'peer' | 'client';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' } as const;
/** Certificates are backdated, so that a machine whose clock is behind accepts a new one. */
const BACKDATED_MS = 3_600_000;
const PEER_NAME = 'assent-peer';
const COMMON_NAME_LENGTH_MAX = 64;
const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
const USAGES = { api: [serverAuth], peer: [serverAuth, clientAuth], client: [clientAuth] };

function alternativeNames(
  purpose: CertificateUsage,
  names: readonly string[],
): x509.JsonGeneralName[] {
  if (purpose !== 'peer')
    return names.map((value) => ({ type: isIP(value) ? 'ip' : 'dns', value }));
  // These URIs bind the certificate to its node (server/peer/binding.ts).
  const bindings = names.map((name): x509.JsonGeneralName => {
    return { type: 'url', value: `assent://${/^\d+$/.test(name) ? 'node' : 'host'}/${name}` };
  });
  return [{ type: 'dns', value: PEER_NAME }, ...bindings];
}

function newKeys(): Promise<webcrypto.CryptoKeyPair> {
  return webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
}

function issuedOf(certificate: x509.X509Certificate, key: webcrypto.CryptoKey): IssuedCertificate {
  return {
    certificate: `${certificate.toString('pem').trim()}\n`,
    key: KeyObject.from(key).export({ type: 'pkcs8', format: 'pem' }).toString(),
    notAfterMs: certificate.notAfter.getTime(),
  };
}

export async function createCa({ nowMs, lifeMs }: Validity): Promise<IssuedCertificate> {
  const keys = await newKeys();
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    // Two CAs are trusted during a rotation, so they need distinct names.
    name: [{ CN: [`Assent authority ${randomBytes(4).toString('hex')}`] }],
    notBefore: new Date(nowMs - BACKDATED_MS),
    notAfter: new Date(nowMs + lifeMs),
    signingAlgorithm: ALGORITHM,
    keys,
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return issuedOf(certificate, keys.privateKey);
}

export class Ca {
  readonly #certificate: x509.X509Certificate;
  readonly #key: webcrypto.CryptoKey;

  private constructor(certificate: x509.X509Certificate, key: webcrypto.CryptoKey) {
    this.#certificate = certificate;
    this.#key = key;
  }

  /**
   * During a rotation there are two `certificates`; the one that matches `key` signs. @throws Error
   */
  static async from(certificates: string, key: string): Promise<Ca> {
    const privateKey = privateKeyOf(key);
    if (privateKey.asymmetricKeyDetails?.namedCurve !== 'prime256v1')
      throw new Error('it is not an ECDSA P-256 key');
    const signer = certificatesInPem(certificates).certificates.find(
      (one) => one.ca && one.checkPrivateKey(privateKey),
    );
    if (signer === undefined) throw new Error('it is not the key of the CA certificate beside it');
    const der = privateKey.export({ type: 'pkcs8', format: 'der' });
    const signingKey = await webcrypto.subtle.importKey('pkcs8', der, ALGORITHM, false, ['sign']);
    return new Ca(new x509.X509Certificate(signer.toString()), signingKey);
  }

  /** The certificate expires no later than the CA. @throws Error if the CA has expired */
  async issue(
    purpose: CertificateUsage,
    subject: string,
    names: readonly string[],
    { nowMs, lifeMs }: Validity,
  ): Promise<IssuedCertificate> {
    const { notAfter, subjectName, publicKey } = this.#certificate;
    if (notAfter.getTime() <= nowMs) throw new Error(`the CA expired at ${notAfter.toISOString()}`);
    if (purpose !== 'peer' && names.some((name) => name.toLowerCase() === PEER_NAME))
      throw new Error(`the name ${PEER_NAME} is reserved for peer certificates`);
    const keys = await newKeys();
    const certificate = await x509.X509CertificateGenerator.create({
      subject: [{ CN: [subject.slice(0, COMMON_NAME_LENGTH_MAX)] }],
      issuer: subjectName,
      notBefore: new Date(nowMs - BACKDATED_MS),
      notAfter: new Date(Math.min(nowMs + lifeMs, notAfter.getTime())),
      signingAlgorithm: ALGORITHM,
      publicKey: keys.publicKey,
      signingKey: this.#key,
      extensions: [
        new x509.BasicConstraintsExtension(false, undefined, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
        new x509.ExtendedKeyUsageExtension(USAGES[purpose]),
        new x509.SubjectAlternativeNameExtension(alternativeNames(purpose, names)),
        await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
        await x509.AuthorityKeyIdentifierExtension.create(publicKey),
      ],
    });
    return issuedOf(certificate, keys.privateKey);
  }
}

/** The host names and addresses in a certificate. @throws Error */
export function namesIn(certificate: string): readonly string[] {
  const names = new x509.X509Certificate(certificate).getExtension(
    x509.SubjectAlternativeNameExtension,
  );
  return (names?.names.items ?? [])
    .filter(({ type }) => type === 'dns' || type === 'ip')
    .map(({ value }) => value);
}
