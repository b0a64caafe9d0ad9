// The settings of TLS with clients and between nodes (docs/operations/certificates.md).

import { choice, flag, text } from '../values.ts';

export const TLS_SECTIONS = {
  tls: {
    certificatesFile: text(
      '',
      'PEM file with the certificate of the HTTP and gRPC APIs, followed by its chain. If empty, they use plaintext, as dtm does.',
    ),
    privateKeyFile: text('', 'PEM file with the private key of this certificate.'),
    clientAuthoritiesFile: text(
      '',
      'PEM file with the CAs of client certificates (mutual TLS). If empty, clients are not asked for one.',
    ),
    clientCertificates: choice(
      ['required', 'optional'],
      'required',
      'Whether a client certificate is required. An invalid one is rejected either way.',
    ),
    apis: choice(['both', 'http', 'grpc'], 'both', 'Which of the two APIs use the certificate.'),
  },
  peerTls: {
    certificatesFile: text(
      '',
      'PEM file with the certificate that this node presents to its peers, followed by its chain. If empty, nodes use plaintext.',
    ),
    privateKeyFile: text('', 'PEM file with the private key of this certificate.'),
    authoritiesFile: text(
      '',
      'PEM file with the CAs of node certificates. No other CA is trusted.',
    ),
    allowedNames: text(
      'assent-peer',
      "A node's certificate must have one of these subject alternative names (hosts, addresses or URIs, separated by commas). A leading `*.` matches one label.",
    ),
    requireBinding: flag(
      false,
      'Whether the certificate of a node must name its id or its host. One that has a name `assent://node/ID` or `assent://host/HOST` is held to it in any case.',
    ),
    stage: choice(
      ['accept', 'dial', 'require'],
      'require',
      'For enabling TLS in a running cluster. With `accept`, a node accepts both TLS and plaintext. With `dial`, it also connects with TLS. Only `require` rejects unauthenticated peers.',
    ),
  },
} as const;
