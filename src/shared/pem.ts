// Reads PEM files for every use of TLS. Pure.
//
// Invariant
//   PM1. OpenSSL gets the blocks that were parsed here, written anew, and never a file's own bytes. It
//        silently stops at a block that it cannot read, as when two markers share a line.

import { X509Certificate } from 'node:crypto';
import { decodeTextFile } from './text-file.ts';

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([^-]*)-----END \1-----/g;
/** What is left of a block that lacks its beginning or its end. */
const FRAGMENT = /^\s*-----(BEGIN|END)|(^|\n)-[-A-Z]*(?![\s\S])/m;
const CERTIFICATE_LABEL = /^(?:TRUSTED |X509 )?CERTIFICATE$/;

export interface PemCertificates {
  readonly certificates: readonly X509Certificate[];
  /** The same certificates for OpenSSL, one block each. A block keeps its trust settings. */
  readonly blocks: readonly string[];
  /** Why the file has fewer certificates than it seems to. It follows the file's name in a message. */
  readonly problem: string | undefined;
}

export function certificatesInPem(file: Uint8Array | string): PemCertificates {
  const text = textOf(file);
  const certificates: X509Certificate[] = [];
  const blocks: string[] = [];
  let problem = FRAGMENT.test(text.replace(BLOCK, '\n'))
    ? 'is truncated in the middle of a certificate'
    : undefined;
  for (const block of blocksIn(text, CERTIFICATE_LABEL)) {
    try {
      certificates.push(new X509Certificate(block));
      blocks.push(block);
    } catch (error) {
      problem ??= `holds a damaged certificate: ${(error as Error).message}`;
    }
  }
  if (blocks.length === 0) problem ??= 'holds no certificate in PEM form';
  return { certificates, blocks, problem };
}

/**
 * The readable certificates of a file, for OpenSSL.
 *
 * @throws Error if there is none, because Node would then trust the public CAs.
 */
export function certificatesForTls(file: Uint8Array | string, name: string): string {
  const { blocks, problem = '' } = certificatesInPem(file);
  if (blocks.length === 0) throw new Error(`${name} ${problem}`);
  return blocks.join('');
}

/** The first private key of a file. Without one it returns the whole text, which OpenSSL rejects. */
export function privateKeyForTls(file: Uint8Array | string): string {
  const text = textOf(file);
  return blocksIn(text, /PRIVATE KEY$/)[0] ?? text;
}

function textOf(file: Uint8Array | string): string {
  return typeof file === 'string' ? file : decodeTextFile(file);
}

function blocksIn(text: string, labels: RegExp): readonly string[] {
  return [...text.matchAll(BLOCK)].flatMap(([, label = '', base64 = '']) => {
    if (!labels.test(label)) return [];
    const lines = base64.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n');
    return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
  });
}
