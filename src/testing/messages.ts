// What travels between the program, the cluster and the services.

import type { Activity } from './work.ts';

export const CLUSTER_URL = 'http://assent.test';

/** The code of the application that has sent a request, or has begun a step. */
export interface Sender {
  /** Those of its client. */
  readonly ports: object;
  readonly activity: Activity | undefined;
  /** It has crashed since. */
  readonly isGone: () => boolean;
}

export interface Sent {
  readonly from: 'cluster' | 'program';
  readonly sender?: Sender;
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
  /** What made the handler respond with 500. */
  readonly thrown?: Error;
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
