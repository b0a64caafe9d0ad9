// Reads a run's scheduled time from its gid, whose form never changes (docs/schedules.md). Pure.

const SCHEDULED_GID = /@(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)(?:-t\d+)?$/;

/** The time in the gid of an occurrence, or of a trigger without an id. Undefined for other gids. */
export function scheduledTimeOf(gid: string): Date | undefined {
  const timeMs = Date.parse(SCHEDULED_GID.exec(gid)?.[1] ?? '');
  return Number.isNaN(timeMs) ? undefined : new Date(timeMs);
}
