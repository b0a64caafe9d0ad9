// Routes each call of a service to its transport: HTTP, gRPC or JSON-RPC (docs/internals/protocol.md §4.1).

import type {
  BranchCall,
  CallOutcome,
  MayWrite,
  ParticipantCaller,
  TargetAddresses,
  TargetStatus,
} from '../../engine/targets/index.ts';
import { type Protocol, transportOf } from '../../engine/transaction/index.ts';

export type Transports = Readonly<Record<Protocol, ParticipantCaller>>;

export class ProtocolCaller implements ParticipantCaller {
  readonly #transports: Transports;

  constructor(transports: Transports) {
    this.#transports = transports;
  }

  call(call: BranchCall, mayWrite: MayWrite, done: (outcome: CallOutcome) => void): void {
    this.#transports[transportOf(call.protocol, call.url)].call(call, mayWrite, done);
  }

  addresses(target: string): TargetAddresses | undefined {
    return this.#transports[transportOf('grpc', target)].addresses?.(target);
  }

  targets(): readonly TargetStatus[] {
    return Object.values(this.#transports).flatMap((transport) => transport.targets());
  }

  async close(): Promise<void> {
    await Promise.all(Object.values(this.#transports).map((transport) => transport.close()));
  }
}
