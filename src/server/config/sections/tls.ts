// The settings of TLS with clients and between nodes (docs/operations/certificates.md).

import { choice, flag, text } from '../values.ts';

export const TLS_SECTIONS = {
  tls: {
    certificatesFile: text(
      '',
      'PEM file with the certificate of the HTTP and gRPC APIs, followed by its chain. If it is empty, they speak plain text, as dtm does.',
    ),
    privateKeyFile: text('', 'PEM file with the private key of this certificate.'),
    clientAuthoritiesFile: text(
      '',
      'PEM file with the authorities that sign the certificates of clients. If it is empty, clients are not asked for one.',
    ),
    clientCertificates: choice(
      ['required', 'optional'],
      'required',
      'Whether a client that is asked for a certificate must show one. A bad one is rejected in both cases.',
    ),
    apis: choice(['both', 'http', 'grpc'], 'both', 'Which of the two APIs use the certificate.'),
  },
  peerTls: {
    certificatesFile: text(
      '',
      'PEM file with the certificate that this node shows to the others, followed by its chain. If it is empty, nodes speak plain text.',
    ),
    privateKeyFile: text('', 'PEM file with the private key of this certificate.'),
    authoritiesFile: text(
      '',
      'PEM file with the authorities that sign the certificates of nodes. No others are trusted.',
    ),
    allowedNames: text(
      'assent-peer',
      'The certificate of a node must have one of these alternative names (hosts, addresses or URIs, separated by commas). `*.` at the start stands for one label.',
    ),
    requireBinding: flag(
      false,
      'Whether the certificate of a node must name its id or its host. One that has a name `assent://node/ID` or `assent://host/HOST` is held to it in any case.',
    ),
    stage: choice(
      ['accept', 'dial', 'require'],
      'require',
      'For turning TLS on in a running cluster. With `accept` a node takes TLS and plain text. With `dial` it also connects with TLS. Only `require` keeps strangers out.',
    ),
  },
} as const;
