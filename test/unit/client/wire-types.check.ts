// Compares the client's wire types of workflows and queues with the schemas in src/contract, which
// the client may not import. Nothing here runs: `npm run typecheck` fails, and names each field that differs.
//
// The body that creates a workflow is untyped, because all transactions share it. workflow-protocol.adapter.test.ts
// validates that body in real traffic.

import type { z } from 'zod';
import type { Answer, Poll, WorkItem } from '../../../src/client/queues/wire.ts';
import type { KnownFeatures, WorkflowWire } from '../../../src/client/typed-workflows/wire.ts';
import type {
  WorkflowEvent,
  WorkflowView,
} from '../../../src/client/typed-workflows/wire-types.ts';
import type { QUEUE_ROUTES } from '../../../src/contract/queue-protocol.ts';
import type { WORKFLOW_ROUTES, WORKFLOW_VIEW } from '../../../src/contract/workflows.ts';

type Scalar = string | number | boolean | null;
type List = readonly unknown[];
type Objects<Value> = Exclude<Value, Scalar | List | undefined>;
type Items<Value> = Value extends readonly (infer Item)[] ? Item : never;
type Keys<Union> = Union extends unknown ? keyof Union & string : never;
/** Undefined for the members of the union that lack the field. */
type Field<Union, Key> = Union extends unknown
  ? Key extends keyof Union
    ? Union[Key]
    : undefined
  : never;
/** The schemas type a JSON Pointer as a plain string. */
type Widened<Value> = Value extends string ? (`/${string}` extends Value ? string : Value) : Value;

/** A sentence for each way in which a written value can differ from what its reader expects. */
type Differences<Written, Read, Path extends string> = Written extends undefined
  ? undefined extends Read
    ? never
    : `${Path} is optional, but its reader requires it`
  : Written extends Scalar
    ? Written extends Widened<Read>
      ? never
      : `${Path} has another type`
    : Written extends List
      ? [Items<Read>] extends [never]
        ? `${Path} has another type`
        : Compared<Items<Written>, Items<Read>, `${Path}[]`>
      : [Objects<Read>] extends [never]
        ? `${Path} has another type`
        : never;

type FieldDifferences<Written, Read, Path extends string, Key = Keys<Written | Read>> = [
  Written,
] extends [never]
  ? never
  : Key extends string
    ? Key extends Keys<Written>
      ? Key extends Keys<Read>
        ? Compared<
            Field<Written, Key>,
            Field<Read, Key>,
            `${Path}.${string extends Key ? '*' : Key}`
          >
        : `${Path}.${Key} is unknown to its reader`
      : `${Path}.${Key} is never written`
    : never;

type Compared<Written, Read, Path extends string> =
  | Differences<Written, Read, Path>
  | FieldDifferences<Objects<Written>, Objects<Read>, Path>;

type Request<Route extends string> = z.infer<
  (typeof WORKFLOW_ROUTES & typeof QUEUE_ROUTES)[Extract<
    keyof typeof WORKFLOW_ROUTES | keyof typeof QUEUE_ROUTES,
    `POST /api/dtmsvr/${Route}`
  >]['input']
>;
type Argument<Method extends 'checkpoint' | 'signal' | 'signalWithStart'> = Parameters<
  WorkflowWire[Method]
>;

type Event<Type> = WorkflowEvent extends infer One
  ? One extends { readonly type: infer Types }
    ? Type extends Types
      ? Omit<One, 'type'>
      : never
    : never
  : never;
type Step = Omit<Event<'step'>, 'keyed' | 'pivot'>;
type Keyed = NonNullable<Event<'step'>['keyed']>;
type Timer = Omit<Event<'sleep'>, 'until_ms' | 'isClosing'>;
type DatedTimer = Timer & Required<Pick<Event<'sleep'>, 'until_ms'>>;
type Result = Omit<Event<'result'>, 'now_ms' | 'isUntimed'>;

/** The events that `eventOnWire` reshapes. It sends the others as they are. */
interface Reshaped {
  step: Step;
  keyed_step: Step & Keyed;
  // `effectFields` rejects a pivot that has a compensation, or is read-only.
  pivot_step: Omit<Step, 'compensation' | 'read_only'> &
    NonNullable<Event<'step'>['pivot']> &
    Partial<Keyed>;
  child: Omit<Event<'child'>, 'start'> & { start: Accepted<'child'>['start']; knows_effects: true };
  sleep: Timer;
  wait: Timer;
  sleep_until: DatedTimer;
  wait_until: DatedTimer;
  closing_wait: Pick<Timer, 'name'>;
  result: Result;
  timed_result: Result & Required<Pick<Event<'result'>, 'now_ms'>>;
}

type SentType = keyof Reshaped | WorkflowEvent['type'];
type Sent<Type> = Type extends keyof Reshaped ? Reshaped[Type] : Event<Type>;
type AcceptedEvent = Items<Request<'checkpointWorkflow'>['events']>;
type Accepted<Type> = Omit<Extract<AcceptedEvent, { type: Type }>, 'type'>;
type EventDifferences<Type extends string = SentType | AcceptedEvent['type']> =
  Type extends SentType & AcceptedEvent['type']
    ? Compared<Sent<Type>, Accepted<Type>, Type>
    : `the event ${Type} is on one side only`;

type PollResponse = z.infer<(typeof QUEUE_ROUTES)['POST /api/dtmsvr/pollQueue']['response']>;

type Found = [
  EventDifferences,
  Compared<
    { gid: string } & Omit<Argument<'checkpoint'>[1], 'events'> & Partial<KnownFeatures>,
    Omit<Request<'checkpointWorkflow'>, 'events'>,
    'checkpointWorkflow'
  >,
  Compared<Argument<'signal'>[0] & KnownFeatures, Request<'signalWorkflow'>, 'signalWorkflow'>,
  Compared<
    Argument<'signalWithStart'>[1],
    Request<'signalWithStartWorkflow'>['signal'],
    'signalWithStartWorkflow.signal'
  >,
  Compared<z.infer<typeof WORKFLOW_VIEW>, WorkflowView, 'Workflow'>,
  Compared<{ queue: string } & Poll, Request<'pollQueue'>, 'pollQueue'>,
  Compared<PollResponse['work'], WorkItem[], 'pollQueue.work'>,
  Compared<Answer[], Request<'answerQueue'>['answers'], 'answerQueue.answers'>,
][number];

/** The differences that are no faults. */
type Expected =
  // This client sends `unread` with the checkpoint, which also covers a failure.
  | `${'complete' | 'continue'}.unread is never written`
  // The cluster finds the key's placeholder itself.
  | `${'keyed_step' | 'pivot_step'}.idempotency.in_body is never written`
  | `${'compensation' | 'step' | 'keyed_step'}.compensation.idempotency.in_body is never written`
  // The cluster rejects these two, and has no use for the other two.
  | 'pivot_step.compensation is never written'
  | `${'compensation' | 'step' | 'keyed_step'}.compensation.undone_if.field.failure is never written`
  | `${'pivot_step.read_only' | 'error.delivery'} is never written`
  // The cluster returns the rule that this client has sent, which always has the list.
  | `Workflow.run.${'open[]' | 'compensation'}.idempotency.outcome.field.success is optional, but its reader requires it`
  // This client derives the branch id from the step's name and the generation.
  | `Workflow.run.${'open[]' | 'compensation'}.branch_id is unknown to its reader`;

/** The compiler prints every member of a union that `true` is not assignable to. */
type None<Texts extends string> = [Texts] extends [never] ? true : `${Texts}.`;

true satisfies None<Exclude<Found, Expected>>;
true satisfies None<Exclude<Expected, Found>>;
