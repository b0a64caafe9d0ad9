// Expected failures of a Raft node, each with a code.

export type RaftNodeErrorCode =
  /** The node is stopping; nothing was done on behalf of the caller. */
  | 'stopped'
  /** A read was not confirmed or an index not applied in time, or a snapshot stream has stalled. */
  | 'timeout'
  /** Too many reads or waits for an index are pending, or no usable snapshot exists yet. */
  | 'overloaded'
  /** Another snapshot is being received or installed. */
  | 'snapshotBusy'
  /** The receiver of a snapshot has restarted. */
  | 'receiverRestarted';

/** An expected failure. `outcome` is always `none`: the request had no effect. */
export class RaftNodeError extends Error {
  readonly code: RaftNodeErrorCode;
  readonly outcome = 'none';

  constructor(code: RaftNodeErrorCode, message: string) {
    super(message);
    this.name = 'RaftNodeError';
    this.code = code;
  }
}
