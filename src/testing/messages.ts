// What travels between the program, the cluster and the services.

export const CLUSTER_URL = 'http://assent.test';

export interface Sent {
  readonly from: 'cluster' | 'program';
  readonly method: string;
  readonly url: URL;
  readonly headers: readonly [string, string][];
  readonly body: Buffer | undefined;
}

export interface Received {
  readonly status: number;
  /** With names in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
}

export function textReceived(status: number, text: string): Received {
  return { status, headers: {}, body: Buffer.from(text) };
}

export function connectionReset(): Error {
  return Object.assign(new Error('read ECONNRESET'), { code: 'ECONNRESET' });
}

export function connectionRefused(why: string): Error {
  return Object.assign(new Error(`ECONNREFUSED: ${why}`), { code: 'ECONNREFUSED' });
}
