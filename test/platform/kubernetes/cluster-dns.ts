// Is loaded into the processes of played pods, and answers their questions to DNS from a folder with one file for each name.

import dns from 'node:dns';
import { readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { isIP } from 'node:net';
import { join } from 'node:path';

type Done = (error: unknown, ...found: unknown[]) => void;

async function addressOf(name: string): Promise<string> {
  try {
    return isIP(name) === 0 ? readFileSync(join(process.env['PLAYED_DNS']!, name), 'utf8') : name;
  } catch {
    throw Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: 'ENOTFOUND' });
  }
}

Object.assign(dns, {
  lookup(name: string, ...rest: unknown[]) {
    const done = rest.at(-1) as Done;
    const wantsAll = (rest[0] as dns.LookupOptions).all === true;
    addressOf(name).then(
      (address) => done(null, wantsAll ? [{ address, family: 4 }] : address, 4),
      done,
    );
  },
});
Object.assign(dns.promises, {
  lookup: async (name: string) => [{ address: await addressOf(name), family: 4 }],
});
Object.assign(dns.Resolver.prototype, {
  resolve4(name: string, done: Done) {
    addressOf(name).then((address) => done(null, [address]), done);
  },
});
syncBuiltinESMExports();
