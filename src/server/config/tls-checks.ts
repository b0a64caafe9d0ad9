// Cross-checks between the TLS settings, and where plaintext is allowed.

import { itemsOf } from '../../base/parse.ts';
import type { Config } from './schema.ts';

export function usesTls({ tls }: Config, api: 'http' | 'grpc'): boolean {
  return tls.certificatesFile !== '' && (tls.apis === 'both' || tls.apis === api);
}

function needEachOther(
  left: readonly [string, string],
  right: readonly [string, string],
): string[] {
  if ((left[1] === '') === (right[1] === '')) return [];
  return [`${left[0]} ("${left[1]}") and ${right[0]} ("${right[1]}") must be set together`];
}

export function tlsProblems({ tls, peerTls, participants }: Config): readonly string[] {
  const ofPeer = ['peerTls.certificatesFile', peerTls.certificatesFile] as const;
  const problems = [
    ...needEachOther(
      ['tls.certificatesFile', tls.certificatesFile],
      ['tls.privateKeyFile', tls.privateKeyFile],
    ),
    ...needEachOther(ofPeer, ['peerTls.privateKeyFile', peerTls.privateKeyFile]),
    ...needEachOther(ofPeer, ['peerTls.authoritiesFile', peerTls.authoritiesFile]),
    ...needEachOther(
      ['participants.grpcTlsCertificatesFile', participants.grpcTlsCertificatesFile],
      ['participants.grpcTlsPrivateKeyFile', participants.grpcTlsPrivateKeyFile],
    ),
  ];
  if (tls.certificatesFile === '' && tls.clientAuthoritiesFile !== '') {
    problems.push('tls.clientAuthoritiesFile needs tls.certificatesFile');
  }
  if (itemsOf(peerTls.allowedNames).length === 0) {
    problems.push('peerTls.allowedNames must have at least one name, such as assent-peer');
  }
  const { grpcTls, grpcTlsCertificatesFile, grpcTlsAuthoritiesFile } = participants;
  if (!grpcTls && (grpcTlsCertificatesFile !== '' || grpcTlsAuthoritiesFile !== '')) {
    problems.push('participants.grpcTls is false, but files for it are named');
  }
  return problems;
}

/** Checks a peer port that other machines can reach. */
export function exposedPeerProblems({
  cluster,
  listen,
  peerTls,
  security,
}: Config): readonly string[] {
  if (peerTls.certificatesFile !== '' && peerTls.stage === 'require') return [];
  const remedy = peerTls.certificatesFile === '' ? 'certificatesFile' : 'stage to require';
  const problem = `listen.peerHost (${listen.peerHost}) is not loopback, and peers speak plain text: set peerTls.${remedy}`;
  if (security.profile === 'strict') return [`${problem}, because security.profile is strict`];
  if (security.insecurePeers) {
    if (cluster.secret !== '') return [];
    return [
      `${problem}, or set cluster.secret ("openssl rand -hex 32"). In a running cluster, also set cluster.requireSecret to false until every node has the secret`,
    ];
  }
  return [
    `${problem}, or set cluster.secret and security.insecurePeers if the network between the nodes is trusted`,
  ];
}

/** Checks APIs that other machines can reach. */
export function exposedApiProblems(config: Config): readonly string[] {
  const isEncrypted = usesTls(config, 'http') && usesTls(config, 'grpc');
  if (isEncrypted || config.security.profile !== 'strict') return [];
  return [
    `listen.host (${config.listen.host}) is not loopback, and security.profile is strict: set tls.certificatesFile, and leave tls.apis at both`,
  ];
}
