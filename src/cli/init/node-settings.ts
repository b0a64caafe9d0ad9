// Generates the node.yaml of a host, for `assent init`.

import { parseDocument } from 'yaml';
import { addressOf } from './host-name.ts';

/** install.sh creates this file. */
const BOOTSTRAP_FILE = '/var/lib/assent/bootstrap';

/** gRPC and the peers use the two ports after `httpPort`. */
export function bootstrapSettings(
  host: string,
  hosts: readonly string[],
  httpPort: number,
): string {
  const peerAddress = (one: string): string => addressOf(one, httpPort + 2);
  return `# The settings of one node. docs/configuration.md lists all.
node:
  dataDir: /var/lib/assent/data
cluster:
  # The leader adds and replaces the nodes at the declared addresses.
  manage: true
  join: true
  expect: ${hosts.length}
  seeds: ${JSON.stringify(hosts.map(peerAddress).join())}
  # The node deletes this file once it has data, so lost disks never bootstrap an empty cluster.
  bootstrapFile: ${BOOTSTRAP_FILE}
listen:
  httpPort: ${httpPort}
  grpcPort: ${httpPort + 1}
  peerPort: ${httpPort + 2}
  peerHost: "${hosts.some((one) => /[:a-z]/.test(one)) ? '::' : '0.0.0.0'}"
  advertisedAddress: ${JSON.stringify(peerAddress(host))}
security:
  # systemd passes /etc/assent/admin-token as security.adminToken.
  profile: strict
tls:
  certificatesFile: /etc/assent/api.pem
  privateKeyFile: /etc/assent/api-key.pem
peerTls:
  certificatesFile: /etc/assent/peer.pem
  privateKeyFile: /etc/assent/peer-key.pem
  authoritiesFile: /etc/assent/authority.pem
  requireBinding: true
participants:
  # Calls to services are signed. "assent signing-key export" prints a service's keys.
  signingKeysFile: /etc/assent/signing-keys.json
`;
}

export interface JoiningSettings {
  readonly text: string;
  readonly endpoint: string;
  readonly peerAddress: string;
}

/**
 * Adapts another host's settings, including the operator's edits, for a node that only joins.
 * @throws Error
 */
export function joiningSettings(host: string, template: string): JoiningSettings {
  // Numbers stay text, so that a long id is written back with its digits.
  const document = parseDocument(template, { schema: 'failsafe', customTags: ['null', 'bool'] });
  const [error] = document.errors;
  if (error !== undefined) throw error;
  const addressAt = (key: string): string => {
    const port = Number(document.getIn(['listen', key]));
    if (!Number.isInteger(port) || port < 1) throw new Error(`listen.${key} must be a port`);
    return addressOf(host, port);
  };
  const [endpoint, peerAddress] = [`https://${addressAt('httpPort')}`, addressAt('peerPort')];
  document.setIn(['listen', 'advertisedAddress'], peerAddress);
  if (host.includes(':')) document.setIn(['listen', 'peerHost'], '::');
  document.setIn(['cluster', 'join'], true);
  for (const key of ['expect', 'seeds', 'bootstrapFile']) document.deleteIn(['cluster', key]);
  return { text: document.toString(), endpoint, peerAddress };
}
