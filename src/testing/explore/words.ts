// Describes the calls and injected failures of a test run in plain words, for reports. Pure.

import { jsonOf } from '../../client/coordinator/http-response.ts';
import { durationText } from '../durations.ts';
import type { FailureKind } from '../types.ts';
import { hasEvent, isQueued, type Operation } from './point.ts';

const SHOWN_CHARS_MAX = 160;

const OPS: Readonly<Record<string, string>> = {
  compensate: 'compensation',
  rollback: 'compensation',
  msg: 'check-back',
};

const REQUESTS: Readonly<Record<string, string>> = {
  prepare: 'prepare the transaction',
  prepareStart: 'prepare the start',
  submit: 'submit the transaction',
  abort: 'abort the transaction',
  registerBranch: 'record a branch',
  prepareWorkflow: 'run the workflow',
  startWorkflow: 'start the workflow',
  checkpointWorkflow: 'record the progress',
  signalWorkflow: 'pass on a signal',
  tryCancelWorkflow: 'cancel the workflow',
  signalWithStartWorkflow: 'signal the workflow, or start it with a signal',
};

/** Formats a text on one line. */
export function oneLine(text: string): string {
  const line = text.trim().replaceAll(/[\s\p{Cc}]+/gu, ' ');
  return line.length > SHOWN_CHARS_MAX ? `${line.slice(0, SHOWN_CHARS_MAX)}…` : line;
}

function purposeOf(operation: Operation): string {
  const { op, body } = operation;
  const { events, name } = jsonOf(body) ?? {};
  if (op === 'signalWorkflow') return `pass on the signal ${String(name).replace(/#$/, '')}`;
  const results = (Array.isArray(events) ? (events as Record<string, string>[]) : [])
    .filter(({ type }) => type === 'result' || type === 'timed_result')
    .map((event) => event['name']);
  if (results.length > 0) return `record the result of ${results.join(' and ')}`;
  if (op === 'checkpointWorkflow' && hasEvent(operation, 'complete', 'fail'))
    return 'record the end of the function';
  return REQUESTS[op] ?? op;
}

function workOf({ transactionType, op }: Operation): string {
  return transactionType === 'msg' ? 'the check-back' : `the workflow ${op}`;
}

/** Names an operation, such as "the action http://bank/debit (step 01)". */
export function nameOf(operation: Operation): string {
  const { kind, url, branchId, op } = operation;
  if (kind === 'request') return `the request to ${purposeOf(operation)}`;
  if (isQueued(operation)) return `the poll of ${url} that has ${workOf(operation)}`;
  if (kind === 'callback') return `the callback ${url}`;
  const role = OPS[op] ?? (op === '' ? 'call' : op);
  if (kind === 'step') return `the ${op === 'action' ? 'code' : role} of step ${branchId}`;
  return `the ${role} ${url}${op === 'msg' || branchId === '' ? '' : ` (step ${branchId})`}`;
}

export function operationText(operation: Operation, isRepeat: boolean): string {
  const { kind, from, body } = operation;
  const again = isRepeat ? ' again' : '';
  if (kind === 'request') return `The program asks the cluster to ${purposeOf(operation)}`;
  if (isQueued(operation))
    return `A worker gets ${workOf(operation)} from ${operation.url}${again}`;
  if (kind === 'step') return `The program runs ${nameOf(operation)}${again}`;
  const payload = body === '' || kind === 'callback' ? '' : ` with ${oneLine(body)}`;
  return `The ${from} calls ${nameOf(operation)}${again}${payload}`;
}

/** `late`: the call that an earlier failure has delayed. */
export function failureText(
  kind: FailureKind,
  operation: Operation,
  late: Operation | undefined,
): string {
  const name = nameOf(operation);
  const { provider } = operation;
  const isStep = operation.kind === 'step';
  const texts: Record<FailureKind, string> = {
    'lost-response': isStep
      ? `${name} throws after its work is done`
      : `the response to ${name} is lost`,
    'lost-request': isStep ? `${name} throws before its work` : `${name} does not arrive`,
    'failed-commit': `the barrier in ${name} fails to commit`,
    refusal: `${name} is ${provider ? `declined with ${provider.declineStatus}` : 'refused'}`,
    slow: `${name} is slow, and its caller gives up while the provider works`,
    'server-error': `${name} takes effect, but a gateway responds with 502`,
    'key-expiry': `the response to ${name} is lost, and nothing runs for ${durationText(provider?.keyLifetimeMs ?? 0)}, so that the provider forgets its keys`,
    late: `${name} is delayed in the network, and its caller gives up`,
    concurrent: `${name} is slow to arrive, and its caller gives up`,
    arrival: `${late && nameOf(late)} arrives late, before ${name}`,
    overtaken: `${name} is overtaken`,
    outage: `${name} keeps failing, for up to an hour`,
    'leader-crash':
      operation.kind === 'request'
        ? `the leader crashes before it responds to ${name}`
        : `the leader crashes before it learns the result of ${name}`,
    'program-crash': `the program crashes right after ${name}`,
    'early-program-crash': `the program crashes before it sends ${name}`,
    cancel: `the workflow is cancelled ${operation.kind === 'request' ? 'while it waits' : `during ${name}`}`,
  };
  return sentence(texts[kind]);
}

export function sentence(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}

export function pluralize(count: number, noun: string): string {
  return `${count.toLocaleString('en')} ${noun}${count === 1 ? '' : 's'}`;
}
