import { expect, it } from 'vitest';
import { listenWithRetry } from '../../../../src/server/listener/listening.ts';

const keys = { host: 'listen.host', port: 'listen.httpPort' };

/** Resolves with the address that was bound, on a kernel that fails IPv6 with `code`. */
function bind(host: string, code: string): Promise<string> {
  const listen = (address: { readonly host: string }) =>
    address.host.includes(':')
      ? Promise.reject(Object.assign(new Error(code), { code }))
      : Promise.resolve(address.host);
  return listenWithRetry({ host, port: 80, keys }, listen, {} as never);
}

it.each(['EAFNOSUPPORT', 'EADDRNOTAVAIL'])(':: falls back to IPv4 after %s', async (code) => {
  expect(await bind('::', code)).toBe('0.0.0.0');
});

it('a specific IPv6 address never falls back to all addresses', async () => {
  await expect(bind('::1', 'EADDRNOTAVAIL')).rejects.toThrow('cannot listen on [::1]:80');
});
