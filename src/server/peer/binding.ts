// Checks that a certificate is bound to the node that presents it
// (docs/operations/certificates.md).
//
// A certificate is bound by the subject alternative names `assent://node/ID` and
// `assent://host/HOST`. An unbound one may be shared by all nodes, so it is only trusted on first
// use: a node that had a certificate of its own cannot later present another node's.

import type { Socket } from 'node:net';
import { type PeerCertificate, TLSSocket } from 'node:tls';
import type { NodeId } from '../../raft/index.ts';
import { normalizeHost } from '../config/egress-hosts.ts';

type CertificateNames = Partial<Pick<PeerCertificate, 'subject' | 'subjectaltname'>>;

const SCHEME = 'URI:assent://';

/** Identifies a certificate's holder by its subject and alternative names. */
function holderOf({ subject, subjectaltname }: CertificateNames): string {
  return JSON.stringify([subject, subjectaltname]);
}

/** Checks that a peer's TLS certificate belongs to the node id that the peer claims. */
export class Bindings {
  readonly #ownId: NodeId;
  readonly #isRequired: boolean;
  /**
   * The names in the first certificate seen from each node. Later certificates are not recorded,
   * because they may be part of a rotation.
   */
  readonly #firstHolders = new Map<NodeId, string>();

  constructor(ownId: NodeId, isRequired: boolean) {
    this.#ownId = ownId;
    this.#isRequired = isRequired;
  }

  /** Returns why the peer cannot be node `nodeId`, or undefined. `hosts`: that node's addresses. */
  denialOf(socket: Socket, nodeId: NodeId, hosts: readonly string[]): string | undefined {
    if (!(socket instanceof TLSSocket)) return undefined;
    const presented = (socket.getPeerCertificate() as CertificateNames | null) ?? {};
    // Node escapes a comma within a name, so no name can pose as two.
    const names = (presented.subjectaltname ?? '').split(', ');
    const claims = names.filter((name) => name.startsWith(SCHEME));
    const hostsIn = (pattern: RegExp): readonly string[] =>
      names.flatMap((name) => pattern.exec(name)?.[1] ?? []).map(normalizeHost);
    const isAt = (named: readonly string[]): boolean =>
      hosts.some((host) => named.includes(normalizeHost(host)));
    if (claims.length > 0) {
      if (
        claims.includes(`${SCHEME}node/${nodeId}`) ||
        isAt(hostsIn(/^URI:assent:\/\/host\/(.+)$/))
      )
        return undefined;
      return `a certificate for ${claims.join(', ').slice(0, 200)} cannot speak for node ${nodeId}`;
    }
    if (!this.#isRequired) return this.#denialOfUnbound(socket, holderOf(presented), nodeId);
    if (isAt(hostsIn(/^(?:DNS|IP Address):(.+)$/))) return undefined;
    return `the certificate names neither node ${nodeId} nor its host, and peerTls.requireBinding is set`;
  }

  #denialOfUnbound(socket: TLSSocket, holder: string, nodeId: NodeId): string | undefined {
    const firsts = this.#firstHolders;
    if (!firsts.has(this.#ownId)) firsts.set(this.#ownId, holderOf(socket.getCertificate() ?? {}));
    const first = firsts.get(nodeId) ?? holder;
    firsts.set(nodeId, first);
    const otherWith = (wanted: string): NodeId | undefined =>
      [...firsts].find(([id, one]) => id !== nodeId && one === wanted)?.[0];
    const owner = otherWith(first) === undefined ? otherWith(holder) : undefined;
    if (owner === undefined) return undefined;
    return `the certificate of node ${owner} cannot speak for node ${nodeId}, which has had one of its own`;
  }
}
