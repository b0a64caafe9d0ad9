// Support for workers on serverless hosts, which freeze or end a process once it has responded, and
// limit the time of a request. A run is one execution of a workflow's code, until it suspends.
//
// Invariants
//   SL1. A serverless worker runs a workflow only while a caller awaits that run. So a start or a
//        signal takes no lease (the right to run the workflow), and the cluster's callback gets its
//        response when the run has ended.
//   SL2. A run starts step attempts only within `SLICE_MS` of its first. Then it suspends, and the
//        cluster calls back at once. So each request makes progress, and exceeds `SLICE_MS` by at
//        most one attempt.
//   SL3. The cluster waits for the callback's response, because a host may stop a request whose
//        caller has disconnected.

import { invalidOption } from '../../core/arguments.ts';

/** The time slice of a serverless run: how long it keeps starting step attempts (SL2). */
export const SLICE_MS = 2_000;
/**
 * Covers `SLICE_MS`, and then a step with the default timeout of five minutes. Child workflows
 * inherit it.
 */
export const CALLBACK_TIMEOUT_SECONDS = 330;

/** Set by AWS Lambda, Vercel, Cloud Run and Knative, and Azure Functions. */
const HOST_VARIABLES = [
  'AWS_LAMBDA_FUNCTION_NAME',
  'VERCEL',
  'K_SERVICE',
  'FUNCTIONS_WORKER_RUNTIME',
];

let hasWarned = false;

/**
 * Validates the option `serverless`. The environment variables do not decide it: they are also set
 * on hosts that are always on, in builds and in tests, where an application may rely on running the
 * workflows that it starts.
 */
export function isServerless(value: unknown): boolean {
  if (value === undefined || typeof value === 'boolean') return value === true;
  throw invalidOption('serverless', 'true or false', value);
}

/** Warns once per process, for a worker without the option. */
export function warnOfServerlessHost(): void {
  const variable = HOST_VARIABLES.find((name) => (process.env[name] ?? '') !== '');
  if (variable === undefined || hasWarned) return;
  hasWarned = true;
  process.emitWarning(
    `${variable} is set, so this host may freeze workflows once it has responded. Give the worker \`serverless: true\`, or \`serverless: false\` if the process always runs`,
    'DtmServerlessWarning',
  );
}
