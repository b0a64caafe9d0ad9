// Linux's table of TCP sockets (/proc/net/tcp and tcp6), and what it says about a connection. Pure.

import { endianness } from 'node:os';
import ipaddr from 'ipaddr.js';

export interface SocketRow {
  /** Address and port in the table's own notation. */
  readonly local: string;
  readonly remote: string;
  readonly isListening: boolean;
  readonly uid: number;
  /** The inode is 0 if no process holds the socket. The uid is then 0 too, whoever created it. */
  readonly inode: number;
}

const LISTEN = '0A';
/** The kernel prints each 32-bit word of an address in host byte order. */
const IS_LITTLE_ENDIAN = endianness() === 'LE';
const MAPPED_PREFIX = `${'0'.repeat(16)}${IS_LITTLE_ENDIAN ? 'FFFF0000' : '0000FFFF'}`;

function unmapped(socketAddress: string): string {
  return socketAddress.startsWith(MAPPED_PREFIX)
    ? socketAddress.slice(MAPPED_PREFIX.length)
    : socketAddress;
}

/** Returns undefined for the header line. */
export function rowOf(line: string): SocketRow | undefined {
  const [, local = '', remote = '', state, , , , uid, , inode] = line.trim().split(/ +/, 10);
  if (!local.includes(':') || inode === undefined) return undefined;
  return {
    local: unmapped(local),
    remote: unmapped(remote),
    isListening: state === LISTEN,
    uid: Number(uid),
    inode: Number(inode),
  };
}

export function socketAddressOf(address: string, port: number): string {
  const bytes = Buffer.from(ipaddr.process(address).toByteArray());
  if (IS_LITTLE_ENDIAN) bytes.swap32();
  return `${bytes.toString('hex')}:${port.toString(16).padStart(4, '0')}`.toUpperCase();
}

function isLoopbackSocketAddress(socketAddress: string): boolean {
  const bytes = Buffer.from(socketAddress.slice(0, socketAddress.indexOf(':')), 'hex');
  if (IS_LITTLE_ENDIAN) bytes.swap32();
  return ipaddr.fromByteArray([...bytes]).range() === 'loopback';
}

const portOf = (socketAddress: string): string => socketAddress.slice(-4);

export class SocketTable {
  readonly #connected = new Map<string, SocketRow>();
  readonly #listeningPorts = new Set<string>();

  add(row: SocketRow): void {
    if (row.isListening) this.#listeningPorts.add(portOf(row.local));
    else if (row.inode !== 0) this.#connected.set(`${row.local} ${row.remote}`, row);
  }

  /** Undefined: no process of this machine holds such a socket. */
  find(local: string, remote: string): SocketRow | undefined {
    return this.#connected.get(`${local} ${remote}`);
  }

  /** The inodes of connections accepted from other machines, or from untrusted users. */
  acceptedFromUntrusted(isTrusted: (uid: number) => boolean): ReadonlySet<number> {
    const inodes = new Set<number>();
    for (const { local, remote, inode } of this.#connected.values()) {
      if (!this.#listeningPorts.has(portOf(local))) continue;
      const client = this.find(remote, local);
      if (client === undefined ? !isLoopbackSocketAddress(remote) : !isTrusted(client.uid))
        inodes.add(inode);
    }
    return inodes;
  }
}
