// The CAs that outgoing TLS connections trust.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { asError } from '../../base/errors.ts';
import type { Logger } from '../../base/ports.ts';
import { certificatesInPem, type PemCertificates } from '../../shared/pem.ts';
import type { Config } from '../config/index.ts';

const FILES_MAX = 2_000;
const FILE_BYTES_MAX = 4 * 1_024 * 1_024;

/** Node's CAs and the configured ones, as PEM. Undefined: none is configured. */
export function readTrustedCas(egress: Config['egress'], logger: Logger): string | undefined {
  const { authoritiesFile, authoritiesDirs } = egress;
  const warn = (file: string, reason: string): void =>
    logger.warn({ file, reason }, 'CAs for outgoing TLS cannot be read');
  const configured = [authoritiesFile, ...authoritiesDirs.split(':')]
    .filter(Boolean)
    .flatMap((file) => {
      // As in Go, an unreadable path does not stop the start: the defaults come from SSL_CERT_FILE
      // and SSL_CERT_DIR, which may be meant for other programs.
      try {
        const { blocks, problem } = certificatesAt(file);
        if (problem !== undefined) warn(file, `it ${problem}`);
        return blocks;
      } catch (error) {
        warn(file, asError(error).message);
        return [];
      }
    });
  if (configured.length === 0) return undefined;
  // An explicit list of CAs would replace these too, so they are added.
  const extra = certificatesIn(process.env['NODE_EXTRA_CA_CERTS'] ?? '');
  return [...new Set([...rootCertificates, ...extra, ...configured])].join('\n');
}

function certificatesAt(path: string): Pick<PemCertificates, 'blocks' | 'problem'> {
  if (!statSync(path).isDirectory()) return read(path);
  const names = readdirSync(path).slice(0, FILES_MAX);
  const blocks = names.flatMap((name) => certificatesIn(join(path, name)));
  return { blocks, problem: blocks.length === 0 ? 'holds no certificate in PEM form' : undefined };
}

/** Returns no certificates if the file cannot be read. */
function certificatesIn(file: string): readonly string[] {
  try {
    return read(file).blocks;
  } catch {
    return [];
  }
}

function read(file: string): PemCertificates {
  const stats = statSync(file);
  if (!stats.isFile() || stats.size > FILE_BYTES_MAX)
    throw new Error(`it is no file of at most ${FILE_BYTES_MAX} bytes`);
  return certificatesInPem(readFileSync(file));
}
