// The routes by which an operator looks at a quarantine, and ends it (docs/operations/restore.md).
//
// Owns: their parameters and answers. Does not own: what they do (engine/backup/rescue.ts).

import type { OperationOutcome, Rescue } from '../../engine/index.ts';
import type { RequestsOptions } from '../requests/index.ts';
import { type Answer, errorAnswer, valueAnswer } from './answer.ts';
import { Pacing } from './pacing.ts';
import type { ApiRequest, Method, Route } from './route.ts';

type Handle = (rescue: Rescue, request: ApiRequest, options: RequestsOptions) => Promise<Answer>;

const LIMIT_MAX = 1_000;

/** `opened` gives nothing until the engine is open. */
export function quarantineRoutes(
  opened: () => Rescue | undefined,
  options: RequestsOptions,
): readonly Route[] {
  const route = (method: Method, path: string, handle: Handle): Route => ({
    method,
    path,
    api: 'quarantine',
    lane: 'progress',
    standalone: false,
    isLocalOnly: true,
    handle: (request) => {
      const rescue = opened();
      return rescue === undefined
        ? errorAnswer('STARTING', 'the node is starting')
        : handle(rescue, request, options);
    },
  });
  return [
    route('GET', '/v1/quarantine', report),
    route('POST', '/v1/quarantine/submit', submit),
    route('POST', '/v1/quarantine/abort', abort),
    route('POST', '/v1/quarantine/release', release),
  ];
}

async function report(rescue: Rescue, { parameters }: ApiRequest): Promise<Answer> {
  const position = parameters.text('position');
  if (!/^([0-9a-f]{2})*$/.test(position))
    return wrong('position', position, 'the nextPosition of an earlier answer');
  const asked = parameters.text('limit');
  const limit = asked === '' ? LIMIT_MAX : Number(asked);
  if (!Number.isInteger(limit) || limit < 1 || limit > LIMIT_MAX)
    return wrong('limit', asked, `a number from 1 to ${LIMIT_MAX}`);
  const pacing = new Pacing();
  const read = await rescue.report(position, limit, () => pacing.breathe());
  if (read.kind === 'refused') return errorAnswer(read.code, read.message, read);
  const { origin, nowMs, unfinished, nextPosition } = read.value;
  return valueAnswer({
    quarantined: origin?.isQuarantined === true,
    origin: origin && {
      clusterId: origin.clusterId,
      index: origin.index,
      time: new Date(origin.timeMs),
    },
    clusterTime: new Date(nowMs),
    unfinished,
    nextPosition,
  });
}

async function submit(
  rescue: Rescue,
  { parameters }: ApiRequest,
  options: RequestsOptions,
): Promise<Answer> {
  const gid = parameters.text('gid');
  if (gid === '') return wrong('gid', gid, 'the gid of a prepared transaction');
  const outcome = await rescue.submit(gid, options.defaults, options.operationTimeoutMs);
  return problemOf(outcome) ?? valueAnswer({ gid, status: 'submitted' });
}

async function abort(
  rescue: Rescue,
  { parameters }: ApiRequest,
  options: RequestsOptions,
): Promise<Answer> {
  const gid = parameters.text('gid');
  if (gid === '') return wrong('gid', gid, 'the gid of a prepared tcc or xa');
  const outcome = await rescue.abort(gid, options.operationTimeoutMs);
  return problemOf(outcome) ?? valueAnswer({ gid, status: 'aborting' });
}

async function release(
  rescue: Rescue,
  _request: ApiRequest,
  options: RequestsOptions,
): Promise<Answer> {
  const outcome = await rescue.release(options.operationTimeoutMs);
  return (outcome && problemOf(outcome)) ?? valueAnswer({ quarantined: false });
}

function wrong(name: string, value: string, allowed: string): Answer {
  return errorAnswer(
    'BAD_REQUEST',
    `the parameter ${name} must be ${allowed}, got "${value.slice(0, 60)}"`,
  );
}

function problemOf(outcome: OperationOutcome): Answer | undefined {
  if (outcome.kind === 'refused') return errorAnswer(outcome.code, outcome.message, outcome);
  if (outcome.kind === 'unknown') return errorAnswer('OUTCOME_UNKNOWN', outcome.message);
  const { result } = outcome;
  return result.kind === 'success' ? undefined : errorAnswer('BAD_REQUEST', result.message);
}
