// The services, and the gateways in front of them. A service writes every effect to the ledger.

import { httpAnswerOf, serveBranch } from '../../../src/client/branches/branch-response.ts';
import { type Branch, FailureError } from '../../../src/client/index.ts';
import {
  connectionReset,
  jsonResponse,
  type ReceivedResponse,
} from '../../../src/testing/messages.ts';
import type { Prng } from '../prng.ts';
import { BarrierTable } from './barrier-table.ts';
import type { Ledger } from './ledger.ts';
import type { Request } from './node.ts';
import type { Plans, Step } from './plans.ts';
import type { World } from './world.ts';

export const KEY_LIFETIME_MS = 30_000;
/** The longest way to a service. It is within the margin of a key's lifetime. */
export const DELIVERY_MS_MAX = 2_000;

type Fault = 'lostRequest' | 'lostResponse' | 'reset' | 'slow' | 'page';

const SUCCESS = jsonResponse(200, { id: 1 });
const FAILURE = jsonResponse(409, { dtm_result: 'FAILURE' });

function page(status: number): ReceivedResponse {
  const body = Buffer.from(`<html><body><h1>${status}</h1></body></html>`);
  return { status, headers: { 'content-type': 'text/html' }, body };
}

export function urlOf({ service, id }: Step, path: string): string {
  return `http://${service}/${path}?step=${encodeURIComponent(id)}`;
}

export class Services {
  onFirstCall: (step: Step) => void = () => undefined;
  readonly #world: World;
  readonly #plans: Plans;
  readonly #ledger: Ledger;
  readonly #random: Prng;
  readonly #keys = new Map<
    string,
    { readonly atMs: number; readonly response: ReceivedResponse }
  >();
  readonly #tables = new Map<Step, BarrierTable>();
  readonly #outages = new Map<string, { readonly untilMs: number; readonly fault: Fault }>();

  constructor(world: World, plans: Plans, ledger: Ledger) {
    this.#world = world;
    this.#plans = plans;
    this.#ledger = ledger;
    this.#random = world.random.split('services');
  }

  async send(request: Request): Promise<ReceivedResponse> {
    const [world, random] = [this.#world, this.#random];
    const { pathname: path, searchParams } = request.url;
    const step = this.#plans.steps.get(searchParams.get('step') ?? '')!;
    const entry = this.#ledger.of(step);
    const [isUndo, isLookup] = [path.endsWith('/undo'), path === '/lookup'];
    const fault = this.#faultOf(step.id + path, isLookup);
    if (!isLookup) entry.calls.push({ atMs: world.nowMs, isUndo, path });
    if (!isLookup && entry.calls.length === 1) this.onFirstCall(step);
    entry.inflightCount += 1;
    await world.sleep(random.between(1, random.pick([50, 500, DELIVERY_MS_MAX])));
    entry.inflightCount -= 1;
    world.note(`call.${fault ?? 'answered'}`, `${step.id} ${path} from the ${request.from}`);
    if (fault === 'lostRequest') return page(502);
    if (fault === 'page')
      return random.pick([page(404), jsonResponse(404, { message: 'no Route matched' })]);
    const response = isLookup
      ? this.#lookUp(step, searchParams.get('key'))
      : await this.#serve(step, isUndo, request);
    await world.sleep(fault === 'slow' ? 6_000 : random.between(1, 500));
    if (fault === 'reset') throw connectionReset();
    return fault === 'lostResponse' ? page(504) : response;
  }

  /** An outage begins with the first call, and may outlast a key. */
  #faultOf(call: string, isLookup: boolean): Fault | undefined {
    const [world, random] = [this.#world, this.#random];
    if (!world.isFaulty || !world.has('gateways')) return undefined;
    if (world.has('gatewayPages') && random.chance(isLookup ? 0.7 : 0.03)) return 'page';
    const outage = this.#outages.get(call) ?? {
      untilMs: random.chance(0.3) ? world.nowMs + random.pick([1, 8_000, 40_000]) : 0,
      fault: random.pick<Fault>(['lostRequest', 'lostResponse', 'lostResponse', 'reset', 'slow']),
    };
    this.#outages.set(call, outage);
    return world.nowMs < outage.untilMs ? outage.fault : undefined;
  }

  async #serve(step: Step, isUndo: boolean, request: Request): Promise<ReceivedResponse> {
    if (step.service === 'mail') return step.isDeclined ? FAILURE : this.#book(step, isUndo);
    if (step.service === 'wallet') return this.#behindBarrier(step, isUndo, request);
    const [, key] = request.headers.find(([name]) => name.toLowerCase() === 'idempotency-key')!;
    const known = this.#remembered(key);
    if (known !== undefined) return known;
    const response = step.isDeclined && !isUndo ? jsonResponse(402, {}) : this.#book(step, isUndo);
    this.#keys.set(key, { atMs: this.#world.nowMs, response });
    return response;
  }

  async #behindBarrier(
    step: Step,
    isUndo: boolean,
    { url, ofCode }: Request,
  ): Promise<ReceivedResponse> {
    const table = this.#tables.get(step) ?? new BarrierTable();
    this.#tables.set(step, table);
    if (!this.#world.isFaulty) table.restoreRows();
    else if (isUndo && this.#mayExpire(step)) {
      this.#world.note('barrier.expired', step.id);
      table.loseRows();
    }
    const handle = async (branch: Branch): Promise<void> => {
      await table.barrier.call(branch, () => {
        if (step.isDeclined && !isUndo) throw new FailureError('declined');
        return Promise.resolve(this.#book(step, isUndo));
      });
    };
    const { status, body, headers } = await (ofCode === undefined
      ? serveBranch(url, handle)
      : handle(ofCode).then(() => httpAnswerOf(undefined), httpAnswerOf));
    return { status, headers, body: Buffer.from(body) };
  }

  /** Only a loss after the cluster has recorded the action's response can be noticed. */
  #mayExpire(step: Step): boolean {
    const world = this.#world;
    const { calls, undone, isResolved } = this.#ledger.of(step);
    const mayLoseResults =
      world.has('restores') || (step.plan.isSaga && world.has('leaderChanges'));
    if (!world.has('expiringBarriers') || mayLoseResults || isResolved === true) return false;
    const hasGoneOn = this.#plans
      .stepsOf(step.plan.gid)
      .some(
        (next) => next.follows.includes(step) && this.#ledger.of(next).calls[0]?.isUndo === false,
      );
    return hasGoneOn && calls.length === 2 && undone.length === 0;
  }

  #lookUp(step: Step, key: string | null): ReceivedResponse {
    const isFound =
      key === null ? this.#ledger.of(step).done.length > 0 : this.#remembered(key) === SUCCESS;
    this.#world.note(isFound ? 'lookup.found' : 'lookup.absent', step.id);
    return isFound ? SUCCESS : jsonResponse(404, { error: { code: 'no_such_payment' } });
  }

  #remembered(key: string): ReceivedResponse | undefined {
    const known = this.#keys.get(key);
    return known && this.#world.nowMs < known.atMs + KEY_LIFETIME_MS ? known.response : undefined;
  }

  #book(step: Step, isUndo: boolean): ReceivedResponse {
    const kind = isUndo ? 'undone' : 'done';
    this.#ledger.of(step)[kind].push(this.#world.nowMs);
    this.#world.note(`ledger.${kind}`, step.id);
    return SUCCESS;
  }
}
