// Lets a call to a service trust the CAs in SSL_CERT_FILE, as a node's call does. They are tried only
// after Node has rejected the service's certificate, so every other call keeps the application's agent.
// fetch takes no CAs for one request, and changing Node's defaults would affect the whole program.

import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { secureContextOf } from './identity.ts';

const ORIGINS_MAX = 256;

let loaded: { readonly path: string; readonly ca: PrivateCa | undefined } | undefined;

export class PrivateCa {
  readonly agent: Agent;
  /** The services that it has verified, whose next calls skip the failing handshake. */
  readonly #origins = new Set<string>();

  constructor(pem: Uint8Array) {
    const secureContext = secureContextOf({ ca: pem }, 'service');
    this.agent = new Agent({ secureContext, keepAlive: true, timeout: 5_000 });
  }

  hasVerified(url: string): boolean {
    return this.#origins.has(new URL(url).origin);
  }

  note(url: string, isVerified: boolean): void {
    const { origin } = new URL(url);
    if (!isVerified) this.#origins.delete(origin);
    else if (this.#origins.size < ORIGINS_MAX) this.#origins.add(origin);
  }
}

/** The file is read once. One that cannot be used is ignored, as it may be meant for other programs. */
export function privateCa(): PrivateCa | undefined {
  const path = process.env['SSL_CERT_FILE'] ?? '';
  if (loaded?.path !== path) loaded = { path, ca: path === '' ? undefined : read(path) };
  return loaded.ca;
}

function read(path: string): PrivateCa | undefined {
  try {
    return new PrivateCa(readFileSync(path));
  } catch {
    return undefined;
  }
}
