// Classifies a branch's response. Pure.
//
// Source: docs/internals/protocol.md §4.4, and §10.5 for workflow steps.

import { dtmResultInError } from '../../shared/responses/gateway-pages.ts';
import { readStepResponse } from '../../shared/responses/step-response.ts';
import type { GrpcResponse } from '../coordinator/grpc-channels.ts';
import { GrpcStatus } from '../coordinator/grpc-status.ts';
import type { HttpResponse } from '../coordinator/http-response.ts';
import {
  BranchError,
  type DtmError,
  FailureError,
  OngoingError,
  ServiceFailure,
} from '../core/errors.ts';
import { recordedGrpcFailure } from '../dtm-workflows/progress.ts';

/** Codes that PHP's services send in place of ABORTED and FAILED_PRECONDITION. */
const PHP_FAILURE = 409;
const PHP_ONGOING = 425;

/**
 * Returns undefined on success. A result keyword in the body counts even with status 200, because
 * older services report their result only there.
 */
export function httpBranchError(response: HttpResponse, url: string): DtmError | undefined {
  const { status, text } = response;
  const body = text.trim();
  const keywordText =
    status < 300 || status === 409 || status === 425
      ? body
      : (dtmResultInError(status, body) ?? '');
  if (status === 425 || keywordText.includes('ONGOING')) return new OngoingError(body);
  if (status === 409 || keywordText.includes('FAILURE')) return new FailureError(body);
  return unexpectedStatusError(response, url);
}

/** A try is read like a typed workflow's call. */
export function httpTryError({ status, text }: HttpResponse, url: string): DtmError | undefined {
  const body = text.trim();
  const isOk = status >= 200 && status < 300;
  switch (readStepResponse(isOk ? 200 : status, body, false)) {
    case 'success':
      return undefined;
    case 'ongoing':
      return new OngoingError(body);
    case 'failure':
      return new FailureError(body);
    case 'unknown': {
      const why = isOk ? ' with an HTML page, like a login page' : '';
      return new BranchError(`${url} answered ${status}${why}${body === '' ? '' : `: ${body}`}`);
    }
  }
}

export function httpStepError(response: HttpResponse, url: string): DtmError | undefined {
  const { status, text, bytes } = response;
  if (status === 425) return new OngoingError(text);
  if (status === 409) return new ServiceFailure(text, bytes);
  return unexpectedStatusError(response, url);
}

function unexpectedStatusError(
  { status, text }: HttpResponse,
  url: string,
): BranchError | undefined {
  if (status === 200) return undefined;
  const body = text.trim() === '' ? '' : `: ${text.trim()}`;
  return new BranchError(`${url} answered ${status}; only 200 means done${body}`);
}

export function grpcBranchError(response: GrpcResponse): DtmError | undefined {
  if (response.kind === 'ok') return undefined;
  const { code, details } = response;
  switch (code) {
    case GrpcStatus.aborted:
    case PHP_FAILURE:
      // How services built on dtm before 1.10 report ongoing.
      return details === 'ONGOING'
        ? new OngoingError()
        : new ServiceFailure(details, recordedGrpcFailure(details));
    case GrpcStatus.failedPrecondition:
    case PHP_ONGOING:
      return new OngoingError(details);
    default:
      return new BranchError(`status ${code}: ${details}`);
  }
}
