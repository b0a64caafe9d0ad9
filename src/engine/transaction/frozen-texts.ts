// The sentences that released SDKs match, to decide whether money has moved or what to retry. They
// are part of the protocol, so none may ever change. Nodes also derive subcodes from some, because
// a result in the log may come from an older leader. New SDKs read fields instead.

import type { TransactionStatus, TransactionType } from './types.ts';

export const FROZEN = {
  // dtm's own, with its spelling mistakes.
  cannotPrepare: (status: TransactionStatus): string =>
    `current status '${status}', cannot prepare.`,
  cannotSubmit: (status: TransactionStatus): string =>
    `current status '${status}', cannot sumbmit.`,
  cannotAbort: (type: TransactionType, status: TransactionStatus): string =>
    `trans type: '${type}' current status '${status}', cannot abort.`,
  unknownGid: (gid: string): string => `no TransGlobal with gid: ${gid} found`,
  actionFailed: (url: string, body: string): string => `url:${url} return failed: ${body}`,
  resultHint:
    'your http/grpc result should be specified as in:\nhttps://dtm.pub/summary/arch.html#http\nunkown result will be retried: ',

  // A failure has left effects.
  effectsRemain: 'effects remain.',
  forceStopped: (by: string): string => `force stopped by ${by}`,
  expiredWithoutCallback: 'Expired: no callback URL',

  // The request has done nothing.
  gidTaken: 'this gid belongs to another transaction',
  gidTakenDifference: (field: string): string =>
    `its ${field} ${field.endsWith('s') ? 'differ' : 'differs'}. Nothing was done for this request`,
  signalConflict: (name: string): string => `the signal ${name} was sent before with`,
  leaseNotHeld: 'this run does not hold the lease of the workflow',
  noSchedule: (id: string): string => `there is no schedule ${id}`,
  needsVersion: (version: number): string => `this needs cluster version ${version}`,
} as const;
