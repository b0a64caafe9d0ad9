// The routes through which workers poll a queue, and answer its items (docs/workflow-protocol.md).

import { type Actor, isAllowedGid, prefixDenial } from '../../../engine/commands/index.ts';
import {
  ANSWER_OUTCOMES,
  type Answer,
  BARRIERS_PER_WORKER_MAX,
  type Poll,
  type Queues,
  WORK_PER_POLL_MAX,
  WORKFLOWS_PER_WORKER_MAX,
  type WorkItem,
} from '../../../engine/queues/index.ts';
import {
  DETAIL_BYTES_MAX,
  isBarrierName,
  isQueueName,
  QUEUE_NAME_RULE,
  truncateText,
} from '../../../engine/transaction/index.ts';
import { type ApiResponse, errorResponse, valueResponse } from '../../http/response.ts';
import { type ApiRequest, type Route, route } from '../../http/route.ts';
import type { InputLimits } from '../input-limits.ts';
import { parseJson, wrongType } from '../json-body.ts';
import { JsonFields } from '../typed-workflows/input.ts';
import { checkGid, checkRunId } from '../validation.ts';

const LABEL_BYTES_MAX = 100;
const WORKFLOW_NAME_LENGTH_MAX = 128;
const ID_BYTES_MAX = 64;

/** Undefined while the engine is not open, when no route that needs it is served. */
export type QueuesSource = () => Pick<Queues, 'poll' | 'answer'> | undefined;

export function queueRoutes(queuesOf: QueuesSource, limits: InputLimits): readonly Route[] {
  const bodyOf = ({ text }: ApiRequest): JsonFields => new JsonFields(parseJson(text(), limits));

  async function poll(request: ApiRequest): Promise<ApiResponse> {
    const { actor, ticket, isGone } = request;
    const asked = pollOf(bodyOf(request));
    const denial = denialOf(actor, asked.queue, []);
    if (denial !== undefined) return denial;
    ticket.wait();
    const outcome = (await queuesOf()?.poll(asked, actor, isGone)) ?? NOT_OPEN;
    if (outcome.kind === 'refused') return errorResponse(outcome.code, outcome.message);
    return valueResponse({ work: outcome.work.map(itemView) });
  }

  async function answer(request: ApiRequest): Promise<ApiResponse> {
    const body = bodyOf(request);
    const queue = queueOf(body);
    const answers = body.list('answers', WORK_PER_POLL_MAX).map(answerOf);
    const denial = denialOf(request.actor, queue, answers);
    if (denial !== undefined) return denial;
    const refusal = await queuesOf()?.answer(queue, answers, request.actor);
    return refusal ? errorResponse(refusal.code, refusal.message) : valueResponse({});
  }

  return [
    route('POST', 'pollQueue', 'progress', poll),
    route('POST', 'answerQueue', 'progress', answer),
  ];
}

const NOT_OPEN = { kind: 'refused', code: 'STARTING', message: 'the node is starting' } as const;

function denialOf(
  actor: Actor,
  queue: string,
  answers: readonly Answer[],
): ApiResponse | undefined {
  const forbidden = (what: string): ApiResponse =>
    errorResponse('FORBIDDEN', prefixDenial(actor, what));
  if (!isAllowedGid(actor, queue)) return forbidden('queues');
  return answers.every(({ gid }) => isAllowedGid(actor, gid)) ? undefined : forbidden('gids');
}

function queueOf(body: JsonFields): string {
  const queue = body.text('queue');
  if (isQueueName(queue)) return queue;
  throw wrongType('queue', `${QUEUE_NAME_RULE}, and not digits alone`, queue);
}

function pollOf(body: JsonFields): Poll {
  const isWorkflowName = (name: string): boolean =>
    name !== '' && name.length <= WORKFLOW_NAME_LENGTH_MAX;
  const namesOf = (key: string, countMax: number, isValid: typeof isBarrierName, rule: string) =>
    body.list(key, countMax).map((name, at) => {
      if (typeof name === 'string' && isValid(name)) return name;
      throw wrongType(`${key}[${at}]`, rule, name);
    });
  const workflowRule = `a name of 1 to ${WORKFLOW_NAME_LENGTH_MAX} characters`;
  const workflows = namesOf('workflows', WORKFLOWS_PER_WORKER_MAX, isWorkflowName, workflowRule);
  const barriers = namesOf('barriers', BARRIERS_PER_WORKER_MAX, isBarrierName, QUEUE_NAME_RULE);
  return {
    queue: queueOf(body),
    worker: checkRunId(body.text('worker'), 'worker'),
    // A label reaches operators' terminals.
    label: truncateText(body.text('label').replace(/\p{C}/gu, ''), LABEL_BYTES_MAX),
    seq: body.count('seq', Number.MAX_SAFE_INTEGER),
    // A repeated name would get several turns.
    workflows: [...new Set(workflows)],
    barriers: [...new Set(barriers)],
    room: body.count('room', Number.MAX_SAFE_INTEGER),
    isLeaving: body.isTrue('leaving'),
  };
}

function answerOf(value: unknown, at: number): Answer {
  const fields = new JsonFields(value, `answers[${at}]`);
  return {
    id: fields.text('id', ID_BYTES_MAX),
    gid: checkGid(fields.text('gid')),
    outcome: fields.oneOf('outcome', ...ANSWER_OUTCOMES),
    detail: truncateText(fields.text('detail'), DETAIL_BYTES_MAX),
  };
}

function itemView({ id, gid, kind, name, barrierAgeSeconds }: WorkItem): object {
  return kind === 'workflow'
    ? { id, gid, workflow: name }
    : { id, gid, barrier: name, barrier_age: barrierAgeSeconds };
}
