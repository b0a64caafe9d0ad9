// What an answer over HTTP or gRPC, or its absence, tells a client about its request (docs/reference/errors.md).

import { status as Code, type ServiceError } from '@grpc/grpc-js';
import type { Answer } from '../lib/storage-cluster.ts';
import type { Outcome, Request, Status } from './model.ts';

interface QueryAnswer {
  readonly transaction: { readonly status: Status } | null;
  readonly branches: readonly { readonly branch_id: string; readonly op: string }[];
}

export function outcomeOfAnswer(request: Request, { status, text }: Answer): Outcome {
  if (status === 200) return request.kind === 'query' ? seen(text) : { kind: 'ok' };
  if (status === 409) {
    const named = /current status '(\w+)'/.exec(text)?.[1];
    return named === undefined ? { kind: 'conflict' } : { kind: 'conflict', status: named };
  }
  if (status === 425 && request.kind === 'submitAndWait') return { kind: 'conflict' };
  if (status === 500 && text.includes('no TransGlobal with gid')) return { kind: 'noSuchGid' };
  const why = `${status} ${text.slice(0, 200)}`;
  // These words are reserved for transactions (P7).
  if (/FAILURE|ONGOING/.test(text)) return { kind: 'wrong', why };
  // On a very slow machine, a node gives up waiting for a request (408).
  if (status === 503 || status === 408) return { kind: 'nothingDone', why };
  return { kind: status === 504 ? 'unknown' : 'wrong', why };
}

export function outcomeOfStatus(request: Request, error: ServiceError | null): Outcome {
  if (error === null) return { kind: 'ok' };
  const { code, details: text, metadata } = error;
  const as = (status: number): Outcome => outcomeOfAnswer(request, { status, text });
  if (code === Code.ABORTED) return as(409);
  if (code === Code.FAILED_PRECONDITION) return as(425);
  // The client's own statuses, as for a broken connection, have none of the node's metadata.
  if (metadata.get('grpc-accept-encoding').length === 0) return { kind: 'unknown', why: text };
  if (code === Code.UNAVAILABLE) return as(503);
  return as(code === Code.DEADLINE_EXCEEDED ? 504 : 500);
}

/** Only a connection that was refused has certainly carried nothing. */
export function outcomeOfError(error: unknown): Outcome {
  const why = (error as NodeJS.ErrnoException).code ?? String(error);
  return { kind: why === 'ECONNREFUSED' ? 'nothingDone' : 'unknown', why };
}

function seen(text: string): Outcome {
  const { transaction, branches } = JSON.parse(text) as QueryAnswer;
  const registered = branches.filter(({ op }) => op === 'confirm').map((row) => row.branch_id);
  return { kind: 'seen', state: { status: transaction?.status ?? 'absent', branches: registered } };
}
