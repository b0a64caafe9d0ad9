// One call of an endpoint of /v1, as its handler sees it.

import type { AnswerOf, CheckedInputOf, EndpointName } from '../../../contract/index.ts';
import type {
  Actor,
  DirectiveAnswer,
  DirectiveInput,
  DirectiveName,
  LocalReplica,
  ReadableState,
} from '../../../engine/index.ts';
import { type Coordinator, may, type Permission } from '../../../engine/index.ts';
import { actingAs } from '../../access/index.ts';
import type { LiveSettings } from '../../config/index.ts';
import type { ErrorCode } from '../../requests/index.ts';
import type { ApiRequest } from '../route.ts';

/** The parts of the node that handlers use. */
export interface V1Parts {
  /** Undefined until it is open. */
  readonly replica: () => LocalReplica | undefined;
  readonly settings: LiveSettings;
}

export type Handlers = {
  readonly [N in EndpointName]: (
    input: CheckedInputOf<N>,
    call: Call,
  ) => AnswerOf<N> | Promise<AnswerOf<N>>;
};

/** A handler throws this to answer with an error. */
export class ApiError extends Error {
  override readonly name = 'ApiError';
  readonly code: ErrorCode;
  /** Further fields of the answer. */
  readonly details: object;

  constructor(code: ErrorCode, message: string, details: object = {}) {
    super(message);
    this.code = code;
    this.details = details;
  }
}

export class Call {
  readonly parts: V1Parts;
  readonly request: ApiRequest;
  readonly actor: Actor;

  constructor(parts: V1Parts, request: ApiRequest) {
    this.parts = parts;
    this.request = request;
    this.actor = {
      method: 'local',
      name: 'local',
      roles: ['admin'],
      address: request.remoteAddress,
    };
  }

  may(permission: Permission): boolean {
    return may(this.actor, permission);
  }

  /** @throws ApiError */
  get replica(): LocalReplica {
    const replica = this.parts.replica();
    if (replica === undefined) throw new ApiError('STARTING', 'the node is starting');
    return replica;
  }

  /** For dtm's operations. The leader checks them, and audits those of operators. @throws ApiError */
  coordinator(reason = ''): Coordinator {
    const { replica, actor } = this;
    return actingAs(replica.coordinator, replica, { actor, reason });
  }

  /** Runs `load` when this node has applied all that was committed before. @throws ApiError */
  async read<T>(load: (state: ReadableState) => T | Promise<T>): Promise<T> {
    const { coordinator, directives } = this.replica;
    const read = await coordinator.readNewest(async () => load(directives.state));
    if (read.kind === 'refused') throw new ApiError(read.code, read.message);
    return read.value;
  }

  /** Gives a directive in the name of the actor. @throws ApiError */
  async direct<N extends DirectiveName>(
    name: N,
    input: DirectiveInput<N>,
    reason?: string,
  ): Promise<{ readonly index: number; readonly answer: DirectiveAnswer<N> }> {
    const directed = await this.replica.directives.give(name, input, { actor: this.actor, reason });
    if (directed.kind === 'failed') throw new ApiError(directed.code, directed.message);
    return directed;
  }
}
