// Validates hosts that users type. A host also names a folder, and appears in YAML and
// certificates.

const LABEL = '[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?';
const NAME = new RegExp(`^(?=.{1,253}$)${LABEL}(?:\\.${LABEL})*$`);

/**
 * Normalizes a host. Undefined if it is neither a DNS name nor an address that a machine can have.
 */
export function hostOf(arg: string): string | undefined {
  const host = arg.toLowerCase().replace(/^\[(.*)\]$|\.$/, '$1');
  const isIpv6 = /^[0-9a-f.]*:[0-9a-f:.]*$/.test(host);
  const url = `https://${isIpv6 ? `[${host}]` : host}`;
  if (!(isIpv6 || NAME.test(host)) || !URL.canParse(url)) return undefined;
  const plain = new URL(url).hostname.replace(/^\[|\]$/g, '');
  // A URL would read 10.1 as 10.0.0.1, and 010.0.0.1 as 8.0.0.1.
  if (!isIpv6 && plain !== host) return undefined;
  return plain === '0.0.0.0' || plain === '::' ? undefined : plain;
}

export function addressOf(host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}
