// The cluster version that each feature needs.
//
// The cluster version is a replicated number that selects which formats may be stored and
// replicated. Finalizing an upgrade raises it. docs/internals/formats.md lists what each version enables.

/** From this cluster version on, the members can change, and nodes report their status. */
export const MEMBERS_VERSION = 2;
/** Nodes that support this cluster version serve RPCs. */
export const RPC_VERSION = 2;
/** Enables admin commands, replicated JSON documents, and an `Actor` in requests. */
export const ADMIN_VERSION = 3;
/** Enables the additions of 0.8, such as tracing, webhooks and archiving expired transactions. */
export const PLATFORM_VERSION = 4;
/** Enables the additions of 0.9, such as mandatory peer authentication and workflow leases. */
export const INTEGRITY_VERSION = 5;
/** Enables the history: immutable files of finished transactions. */
export const HISTORY_VERSION = 6;
/** Enables the additions of 0.12, such as managed membership. */
export const MANAGEMENT_VERSION = 7;
/** Enables the additions of 0.13, such as the import from dtm. */
export const IMPORT_VERSION = 8;
/** Enables the additions of 0.14, such as typed workflows, names and labels. */
export const AUTHORING_VERSION = 9;
/** A started step can record its end beyond the limits (dtm-workflow-requests.ts WR3). */
export const STEP_END_VERSION = 10;
/** From this cluster version on, every node notices a quarantine that begins while it runs. */
export const COPY_QUARANTINE_VERSION = 10;
/**
 * From this cluster version on, a compensation may be recorded after its step, and a rollback waits
 * for that.
 */
export const ADDED_COMPENSATION_VERSION = 10;
/** The first cluster version in which the migration has an id. */
export const MIGRATION_ID_VERSION = 10;
/** Enables the additions of 0.16, such as pauses and limits for single URL paths. */
export const ROUTES_VERSION = 11;
/** Large transactions, which are stored in several chunks, go to history files too. */
export const LARGE_HISTORY_VERSION = 11;
/** Enables the additions of 0.17, such as idempotency keys for payment providers. */
export const PROVIDERS_VERSION = 12;
/** From this cluster version on, a workflow may have commit points (the `commit` event). */
export const COMMIT_POINT_VERSION = 12;
/** From this cluster version on, a workflow may store `StateDetails` and `RowDetails`. */
export const LONG_WORKFLOWS_VERSION = 13;
/** From this cluster version on, steps can be pivots, and more evidence about their effects is stored. */
export const EVIDENCE_VERSION = 14;
export const CONCURRENCY_KEYS_VERSION = 15;
export const ERASURE_VERSION = 16;
/** The cluster version that progress and signal-with-start need. */
export const PROGRESS_VERSION = 16;
export const SCHEDULES_VERSION = 16;
/** Older nodes would derive other index keys from a record with `keepsKey`. */
export const KEPT_HOLDERS_VERSION = 17;
/** The cluster version from which a client can ask for an all-or-nothing cancellation. */
export const ALL_OR_NOTHING_VERSION = 17;
/** The gid of a schedule's triggered run is derived from the trigger's id. */
export const DERIVED_GIDS_VERSION = 17;
/** An older leader would take the alerts about problems for stuck transactions, and resolve them. */
export const PROBLEM_ALERTS_VERSION = 17;
/** Timeouts and aborts can be all or nothing, and those that meet a pivot are listed. */
export const ALL_OR_NOTHING_TIMEOUT_VERSION = 18;
/** An operator can acknowledge the runs that a schedule has lost. */
export const SCHEDULE_LOSSES_VERSION = 18;
/** An older leader would count a response without a receipt. */
export const REQUIRED_RECEIPTS_VERSION = 18;
/** A compensation that has skipped the work of a message does not count as undoing its step. */
export const SKIPPED_WORK_VERSION = 18;
/** An older leader would call the action of a prepared start as a URL. */
export const PREPARED_START_VERSION = 19;
/** No automatic ending follows a pivot, and every workflow that fails after one is listed. */
export const ENDING_RULE_VERSION = 19;
/** Workflows queue for permits by their name. An older node would put them into another queue. */
export const NAMED_PERMIT_QUEUES_VERSION = 19;
/** An older leader would neither park a call without a receipt, nor keep an old worker away. */
export const DEFAULTS_VERSION = 19;
/** An older leader would call a queue's address as a URL. */
export const QUEUES_VERSION = 19;
/** Only a request of the lease holder issues a key, and not if that run only replays. */
export const REPLAY_ONLY_VERSION = 19;
/** An older leader would ignore a positional gid, and would not park every call without a receipt. */
export const ONE_API_VERSION = 20;

/** For operators. The refusals that SDKs read are in frozen-texts.ts. */
export function needsVersionText(subject: string, version: number): string {
  return `${subject} needs cluster version ${version}; upgrade all nodes, and then run "assent upgrade finalize"`;
}
