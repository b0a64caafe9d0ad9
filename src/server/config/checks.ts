// The checks that the schema cannot express: between settings, and of the form of texts.

import { isIP } from 'node:net';
import { addressText, parseAddress } from '../../base/addresses.ts';
import { itemsOf } from '../../base/parse.ts';
import { accessProblems } from './access-lists.ts';
import { archiveProblems } from './archive.ts';
import { discoveryProblems } from './discovery.ts';
import { egressProblems } from './egress-rules.ts';
import { proxyProblems } from './proxies.ts';
import type { Config } from './schema.ts';
import { exposedApiProblems, exposedPeerProblems, tlsProblems } from './tls-checks.ts';
import { tracingProblems } from './tracing.ts';

/** True for addresses that only this machine can reach. */
export function isLoopback(host: string): boolean {
  if (host === 'localhost' || host === '::1') return true;
  return isIP(host) === 4 && host.startsWith('127.');
}

function transactionProblems(config: Config): readonly string[] {
  const { timeoutToFailMs, retryIntervalMs, retryIntervalMsMax } = config.transactions;
  const problems: string[] = [];
  if (timeoutToFailMs < retryIntervalMs) {
    problems.push(
      `TimeoutToFail should not be less than RetryInterval: transactions.timeoutToFailMs is ${timeoutToFailMs}, transactions.retryIntervalMs is ${retryIntervalMs}`,
    );
  }
  if (retryIntervalMsMax < retryIntervalMs) {
    problems.push(
      `transactions.retryIntervalMsMax (${retryIntervalMsMax}) must not be less than transactions.retryIntervalMs (${retryIntervalMs})`,
    );
  }
  return problems;
}

function clusterProblems(config: Config): readonly string[] {
  const { peers } = config.cluster;
  const problems: string[] = [];
  const ids = new Set(peers.map((peer) => peer.id));
  const addresses = new Set(peers.map((peer) => `${peer.host}:${peer.port}`));
  if (ids.size < peers.length) problems.push('cluster.peers names an id twice');
  if (addresses.size < peers.length) problems.push('cluster.peers names an address twice');
  if (peers.length > 0 && !ids.has(config.node.id)) {
    problems.push(
      `cluster.peers (${[...ids].join(', ')}) does not name this node, node.id ${config.node.id}`,
    );
  }
  const { electionTimeoutMs, heartbeatIntervalMs } = config.raft;
  if (electionTimeoutMs < 4 * heartbeatIntervalMs) {
    problems.push(
      `raft.electionTimeoutMs (${electionTimeoutMs}) must be at least four times raft.heartbeatIntervalMs (${heartbeatIntervalMs})`,
    );
  }
  return problems;
}

/**
 * Whether a node with an empty data directory waits for a cluster to give it an id. Otherwise it
 * needs `--format`.
 */
export function waitsWhenEmpty({ join, expect, manage }: Config['cluster']): boolean {
  return join || manage || expect > 0;
}

function joiningProblems({ cluster, listen }: Config): readonly string[] {
  const { expect, peers, peerOverrides } = cluster;
  const seeds = itemsOf(cluster.seeds);
  const lists = {
    seeds,
    peers: peers.map(addressText),
    peerOverrides: peerOverrides.map(addressText),
  };
  const problems = Object.entries(lists).flatMap(([key, addresses]) =>
    addresses
      .filter((address) => parseAddress(address) === undefined)
      .map(
        (address) =>
          `cluster.${key} must name each node as host:port, not "${address.slice(0, 80)}"`,
      ),
  );
  // A node that only joins may keep `cluster.seeds`, so setting `expect: 0` is enough to forbid
  // bootstrapping a new cluster.
  if (expect > 0 ? seeds.length === 0 : seeds.length > 0 && !waitsWhenEmpty(cluster)) {
    problems.push(
      `cluster.expect (${expect}) and cluster.seeds ("${cluster.seeds}") must be set together`,
    );
  } else if (expect > 0 && seeds.length > expect) {
    problems.push(`cluster.seeds names ${seeds.length} nodes, but cluster.expect is ${expect}`);
  }
  const { advertisedAddress: advertised } = listen;
  if (advertised !== '' && parseAddress(advertised) === undefined) {
    problems.push(`listen.advertisedAddress must be host:port, not "${advertised.slice(0, 80)}"`);
  }
  const secrets = itemsOf(cluster.secret);
  if (secrets.length > 2 || secrets.some((secret) => !/^[\w+/=-]{32,256}$/.test(secret))) {
    problems.push(
      'cluster.secret must be 32 to 256 characters of hex or base64, or two such with a comma between them; "openssl rand -hex 32" makes one',
    );
  }
  if (expect === 1) {
    problems.push(
      'cluster.expect must not be 1, because a node that has lost its data would then bootstrap a new cluster by itself; prepare a single node with --format',
    );
  }
  return problems;
}

function listenProblems(config: Config): readonly string[] {
  const { httpPort, grpcPort, peerPort, peerHost, monitoringPort } = config.listen;
  const problems: string[] = [];
  const fixed = [httpPort, grpcPort, peerPort].filter((port) => port !== 0);
  if (new Set(fixed).size < fixed.length) {
    problems.push(
      `listen.httpPort (${httpPort}), listen.grpcPort (${grpcPort}) and listen.peerPort (${peerPort}) must differ`,
    );
  }
  if (fixed.includes(monitoringPort)) {
    problems.push(
      `listen.monitoringPort (${monitoringPort}) must differ from listen.httpPort, listen.grpcPort and listen.peerPort`,
    );
  }
  if (!isLoopback(peerHost)) problems.push(...exposedPeerProblems(config));
  if (!isLoopback(config.listen.host)) problems.push(...exposedApiProblems(config));
  return problems;
}

function sizeProblems(config: Config): readonly string[] {
  const { api, log, raft } = config;
  const problems: string[] = [];
  const atMost = (low: readonly [string, number], high: readonly [string, number]): void => {
    if (low[1] > high[1]) {
      problems.push(`${low[0]} (${low[1]}) must not exceed ${high[0]} (${high[1]})`);
    }
  };
  const body: readonly [string, number] = ['api.bodyBytesMax', api.bodyBytesMax];
  atMost(['api.transactionBytesMax', api.transactionBytesMax], body);
  atMost(body, ['api.inflightBytesMax', api.inflightBytesMax]);
  // A log entry may be as large as the largest transaction, and must fit into a log segment file
  // with its headers.
  const transaction: readonly [string, number] = [
    'twice api.transactionBytesMax',
    2 * api.transactionBytesMax,
  ];
  atMost(transaction, ['log.segmentBytes', log.segmentBytes]);
  atMost(transaction, ['raft.uncommittedBytesMax', raft.uncommittedBytesMax]);
  atMost(
    ['api.headersTimeoutMs', api.headersTimeoutMs],
    ['api.receiveTimeoutMs', api.receiveTimeoutMs],
  );
  return problems;
}

function textProblems(config: Config): readonly string[] {
  const problems: string[] = [];
  const { timeZoneOffset } = config.api;
  if (timeZoneOffset !== '' && !/^[+-]?(1[0-4]|0?\d)(\.(0|5|75)0*)?$/.test(timeZoneOffset)) {
    problems.push(`api.timeZoneOffset must be hours such as +8 or -3.5, not "${timeZoneOffset}"`);
  }
  if (config.node.dataDir === '') problems.push('node.dataDir must not be empty');
  const outputs = config.logging.outputs.split(',');
  if (outputs.some((output) => output.trim() === '')) {
    problems.push(
      `logging.outputs must be stderr, stdout or files, separated by commas, not "${config.logging.outputs}"`,
    );
  }
  return problems;
}

const SIGNING_SECRET = /^whsec_(?=.{32,88}$)(?=(.{4})+$)[A-Za-z0-9+/]{32,}={0,2}$/;

function alertProblems({ alerts: { webHook, signingSecret } }: Config): readonly string[] {
  const problems: string[] = [];
  if (webHook !== '' && !isPostableUrl(webHook)) {
    problems.push(
      'alerts.webHook must be an http or https URL; it is not shown here, because it may have a secret',
    );
  }
  const secrets = signingSecret === '' ? [] : signingSecret.split(',');
  if (secrets.length > 2 || !secrets.every((secret) => SIGNING_SECRET.test(secret))) {
    problems.push(
      'alerts.signingSecret must be whsec_ and 24 to 64 bytes in base64, or two of these with a comma between them',
    );
  }
  return problems;
}

/** Whether a webhook can have this URL. */
export function isPostableUrl(text: string): boolean {
  const url = URL.canParse(text) ? new URL(text) : undefined;
  const isHttp = url?.protocol === 'http:' || url?.protocol === 'https:';
  return isHttp && isDecodable(url.username) && isDecodable(url.password);
}

function isDecodable(text: string): boolean {
  try {
    decodeURIComponent(text);
    return true;
  } catch {
    return false;
  }
}

function formatProblems({ compat, cluster }: Config): readonly string[] {
  return compat.formatWhenEmpty && (waitsWhenEmpty(cluster) || cluster.peers.length > 0)
    ? [
        'compat.formatWhenEmpty is for a single node, so cluster.peers, join, expect and manage must not be set',
      ]
    : [];
}

export function configProblems(config: Config): readonly string[] {
  return [
    ...transactionProblems(config),
    ...nameServerProblems(config),
    ...egressProblems(config.egress),
    ...proxyProblems(config.egress),
    ...formatProblems(config),
    ...discoveryProblems(config),
    ...clusterProblems(config),
    ...joiningProblems(config),
    ...listenProblems(config),
    ...sizeProblems(config),
    ...archiveProblems(config),
    ...tlsProblems(config),
    ...tracingProblems(config),
    ...alertProblems(config),
    ...accessProblems(config),
    ...textProblems(config),
  ];
}

function nameServerProblems({ participants }: Config): readonly string[] {
  return itemsOf(participants.nameServers)
    .filter((server) => isIP(parseAddress(server)?.host ?? server) === 0)
    .map(
      (server) =>
        `participants.nameServers must have IP addresses such as 10.0.0.2, 10.0.0.2:8600 or [fd00::2]:53, not ${JSON.stringify(server.slice(0, 80))}`,
    );
}
