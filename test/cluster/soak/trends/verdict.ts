// Which series of a run are judged, and how much each may grow. Pure.
//
// A restart would hide a leak, so memory and descriptors are those of the survivor, as leader and as follower apart.
// Files outlast restarts, and are judged on every node.

import type { NodeSample, Recording, Sample } from './samples.ts';
import { QUARTER_SAMPLES_MIN, type Tolerance, type Trend, trendOf } from './trend.ts';

const TOLERANCES = {
  heapMiB: { absolute: 4, share: 0 },
  // The allocator keeps what a backlog or a snapshot once needed.
  residentMiB: { absolute: 0, share: 0.2 },
  descriptors: { absolute: 15, share: 0 },
  files: { absolute: 10, share: 0 },
  filesMiB: { absolute: 4, share: 0 },
} as const satisfies Partial<Record<keyof NodeSample, Tolerance>>;
const LATENCY: Tolerance = { absolute: 2, share: 0.5 };
const REFERENCE: Tolerance = { absolute: 0, share: 0.25 };
/** A saga passes through more processes than the request without a node, so a busy host slows it more. */
const RELATIVE_LATENCY: Tolerance = { absolute: 0, share: 1 };

export interface Verdict {
  /** A line for each series. */
  readonly table: string;
  readonly problems: readonly string[];
}

interface Row {
  readonly name: string;
  readonly trend: Trend;
  /** Why a rise is no problem. */
  readonly excuse?: string;
}

export function judgeTrends({ samples, period, survivorId }: Recording): Verdict {
  const row = (
    name: string,
    tolerance: Tolerance,
    read: (sample: Sample) => number | null | undefined,
  ): Row => {
    const points = samples.map((one) => ({ atMs: one.atMs, value: read(one) ?? Number.NaN }));
    return { name, trend: trendOf(points, period, tolerance) };
  };
  const ofSurvivor = (['heapMiB', 'residentMiB', 'descriptors'] as const).flatMap((field) =>
    [true, false].map((leads) =>
      row(
        `${field} of node ${survivorId} as ${leads ? 'leader' : 'follower'}`,
        TOLERANCES[field],
        ({ nodes }) =>
          nodes.find((one) => one.id === survivorId && one.isLeader === leads)?.[field],
      ),
    ),
  );
  const ofEveryNode = (['files', 'filesMiB'] as const).flatMap((field) =>
    (samples[0]?.nodes ?? []).map(({ id }) =>
      row(
        `${field} of node ${id}`,
        TOLERANCES[field],
        ({ nodes }) => nodes.find((one) => one.id === id)?.[field],
      ),
    ),
  );
  const ofLatency = [true, false].flatMap((leads) => {
    const name = `while node ${survivorId} ${leads ? 'leads' : 'follows'}`;
    const inRole = (read: (sample: Sample) => number | null) => (sample: Sample) =>
      sample.nodes.some((one) => one.id === survivorId && one.isLeader === leads)
        ? read(sample)
        : null;
    const ratioOf = (one: Sample) =>
      (one.latencyMs ?? Number.NaN) / (one.referenceMs ?? Number.NaN);
    const latency = row(
      `latencyMs ${name}`,
      LATENCY,
      inRole((one) => one.latencyMs),
    );
    const reference = row(
      `referenceMs ${name}`,
      REFERENCE,
      inRole((one) => one.referenceMs),
    );
    const relative = row(`latency / reference ${name}`, RELATIVE_LATENCY, inRole(ratioOf));
    const isHostToBlame = hasGrown(reference.trend) && relative.trend.kind === 'steady';
    return [
      isHostToBlame ? { ...latency, excuse: 'the host has got slower too' } : latency,
      ...[reference, relative].map((one) => ({ ...one, excuse: 'that alone is no problem' })),
    ];
  });
  const rows = [...ofSurvivor, ...ofEveryNode, ...ofLatency];
  return { table: rows.map(lineOf).join('\n'), problems: rows.flatMap(problemsOf) };
}

/** Also if it has stopped growing early. */
function hasGrown(trend: Trend): boolean {
  return (
    trend.kind !== 'tooFewSamples' && trend.floors.at(-1)! - trend.floors[0]! > trend.growthMax
  );
}

function lineOf({ name, trend, excuse }: Row): string {
  if (trend.kind === 'tooFewSamples') return `${name.padEnd(42)} too few samples`;
  const floors = trend.floors.map((floor) => floor.toFixed(1).padStart(7)).join('');
  const outcome =
    excuse === undefined || trend.kind === 'steady' ? trend.kind : `rising, but ${excuse}`;
  return `${name.padEnd(42)}${floors}   may grow by ${trend.growthMax.toFixed(1)}: ${outcome}`;
}

function problemsOf({ name, trend, excuse }: Row): readonly string[] {
  if (trend.kind === 'tooFewSamples') {
    const counts = trend.counts.join(', ');
    return [
      `${name} has ${counts} samples in its quarters, and needs ${QUARTER_SAMPLES_MIN} in each`,
    ];
  }
  if (trend.kind === 'steady' || excuse !== undefined) return [];
  return [`${name} rises: ${trend.floors.map((floor) => floor.toFixed(1)).join(', ')}`];
}
