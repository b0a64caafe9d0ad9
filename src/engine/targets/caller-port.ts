// How the scheduler reaches participants. The real callers speak HTTP, gRPC and JSON-RPC; the
// simulator has its own.

import type { Protocol, TransactionType } from '../transaction/index.ts';

export interface BranchCall {
  readonly gid: string;
  readonly type: TransactionType;
  readonly branchId: string;
  /**
   * The op of the row. For a check-back it is `msg`, and for a callback the name of the workflow
   * (docs/protocol.md §4.6).
   */
  readonly op: string;
  /** Never empty: empty URLs succeed without a call. */
  readonly url: string;
  readonly protocol: Protocol;
  readonly payload: Uint8Array;
  readonly headers: Readonly<Record<string, string>>;
  /** From the moment the request is written to the last byte of the answer. */
  readonly timeoutMs: number;
}

export type CallOutcome =
  /**
   * `detail`: the text of the answer without the space around it. For an unknown outcome, it is a
   * sentence that says what went wrong, followed by this text. The text has at most 64 KiB.
   */
  | {
      readonly kind: 'success' | 'failure' | 'ongoing' | 'unknown';
      readonly detail: string;
      readonly durationMs: number;
      /** For an unknown outcome: `detail` without the words of the participant, for the log. */
      readonly reason?: string;
    }
  /** Nothing was sent: the lease had ended when the request's turn came, or the queue was full. */
  | {
      readonly kind: 'notSent';
      readonly reason: 'lease' | 'queueFull' | 'circuitOpen' | 'stopped';
      /**
       * A call that comes before this time has passed would be refused again. Absent: not known.
       */
      readonly retryAfterMs?: number;
    };

export interface ParticipantCaller {
  /**
   * Queues a call for its target. `mayWrite` is called just before the request is written. It says
   * whether this node may still call services (docs/architecture.md §Consensus, "Who may call
   * services"). `done` runs once, and never inside this call.
   */
  call(call: BranchCall, mayWrite: () => boolean, done: (outcome: CallOutcome) => void): void;
  /** What each busy or broken target is doing, for metrics and operators. */
  targets(): readonly TargetStatus[];
  /**
   * `target`: as `targetNameOf` spells it. Undefined: it was not called lately. Absent where calls
   * need no addresses.
   */
  addresses?(target: string): TargetAddresses | undefined;
  close(): Promise<void>;
}

export interface AddressStatus {
  /** With its port. */
  readonly address: string;
  readonly health: 'healthy' | 'failing' | 'unreachable';
  readonly weight: number;
  readonly priority: number;
}

export interface TargetAddresses {
  readonly addresses: readonly AddressStatus[];
  /** Why the last lookup gave nothing, or nothing new. */
  readonly lookupError: string | null;
}

/**
 * One of several addresses is left out for this reason, or a lookup has failed and old addresses
 * stay in use.
 */
export type DiscoveryEvent = 'unreachable' | 'failing' | 'stale';

export interface TargetStatus {
  readonly target: string;
  readonly inflight: number;
  readonly queued: number;
  readonly circuit: 'closed' | 'open' | 'halfOpen';
  /** When an open circuit lets a probe through, in the local clock's monotonic time. */
  readonly retryAtMs: number | undefined;
}

// ------------------------------------------------------------------------------------------------
// Where calls may go. Callers ask when a call or a redirect begins, before they dial, and right before they write a
// request. So a connection that is older than a change of the policy does not escape it.

/** Every refusal begins with these words. */
export const EGRESS_REFUSAL = 'refused by the egress policy';

export interface EgressPolicy {
  /** Undefined: it is allowed. `address`: that of the connection, once there is one. */
  refusal(url: URL, address?: string): string | undefined;
  /** For a connection, whatever will be asked on it. `origin`: its scheme, name and port. */
  refusalToDial(origin: URL, address: string): string | undefined;
}

/**
 * An error begins with these words if no byte of the request has left this node, and the service is
 * not to blame.
 */
export const NOT_SENT = 'the request was not sent';
