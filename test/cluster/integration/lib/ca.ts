// Authorities and certificates that cluster/certificates.sh makes, and the files in which a node finds them.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';

const SCRIPT = fileURLToPath(new URL('../../../../cluster/certificates.sh', import.meta.url));

export type Pems = Readonly<Record<'ca' | 'cert' | 'key', string>>;
export type Authority = Readonly<Record<'api' | 'peer' | 'client', Pems>> & {
  readonly nodes: readonly Pems[];
};

/** The certificate of its client lasts for a day, and the others for `days`. `nodes`: the arguments for further peers. */
export function newAuthority(days = 30, nodes: readonly (readonly string[])[] = []): Authority {
  const folder = mkdtempSync(join(tmpdir(), 'assent-authority-'));
  const read = (name: string) => readFileSync(join(folder, `${name}.pem`), 'utf8');
  const make = (kind: string, lasts: number, ...more: string[]): Pems => {
    execFileSync(SCRIPT, [kind, folder, ...more], { env: { ...process.env, DAYS: String(lasts) } });
    const [name = kind] = more;
    return { ca: read('authority'), cert: read(name), key: read(`${name}-key`) };
  };
  try {
    make('authority', 2 * days);
    return {
      api: make('api', days, 'api', 'localhost', '127.0.0.1'),
      peer: make('peer', days, 'peer'),
      client: make('client', 1, 'client'),
      nodes: nodes.map((more) => make('peer', days, ...more)),
    };
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export class PemFiles {
  readonly #folder = mkdtempSync(join(tmpdir(), 'assent-pem-'));
  readonly flags: Readonly<Record<string, string>>;

  constructor(section: 'tls' | 'peerTls', pems: Pems) {
    onTestFinished(() => rmSync(this.#folder, { recursive: true }));
    this.write(pems);
    const authorities = section === 'tls' ? 'clientAuthoritiesFile' : 'authoritiesFile';
    this.flags = {
      [`${section}.certificatesFile`]: this.path('cert'),
      [`${section}.privateKeyFile`]: this.path('key'),
      [`${section}.${authorities}`]: this.path('ca'),
    };
  }

  path(name: string): string {
    return join(this.#folder, name);
  }

  write(pems: Partial<Pems>): void {
    for (const [name, text] of Object.entries(pems)) {
      writeFileSync(this.path(name), text, { mode: 0o600 });
    }
  }
}
