// The progress of a typed workflow: one value that its function publishes for any client to read
// (docs/reference/workflows.md).
//
// It is part of the definition, like the results of steps. So it costs other transactions nothing,
// outlasts continue-as-new, and a large value is written only when it changes (state/parts-codec.ts).

/** Stored as JSON. */
export interface WorkflowProgress {
  /** JSON text. */
  readonly data: string;
  /** Counts the changes of `data` from 1. */
  readonly version: number;
  readonly atMs: number;
}
