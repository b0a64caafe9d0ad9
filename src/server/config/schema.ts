// Every setting of a node: name, default, bounds, meaning. Parsing, types, `--print-config` and
// docs/configuration.md derive from it. Rules between keys are in checks.ts.
// Invariant: a setting's name ends in its unit (…Ms, …Bytes) wherever it has one.

import { ARCHIVE_SECTIONS } from './sections/archive.ts';
import { CLUSTER_SECTIONS } from './sections/cluster.ts';
import { DISCOVERY_SECTIONS } from './sections/discovery.ts';
import { EGRESS_SECTIONS } from './sections/egress.ts';
import { SECURITY_SECTIONS } from './sections/security.ts';
import { SERVING_SECTIONS } from './sections/serving.ts';
import { TLS_SECTIONS } from './sections/tls.ts';
import { TRACING_SECTIONS } from './sections/tracing.ts';
import { TRANSACTION_SECTIONS } from './sections/transactions.ts';
import type { Setting, ValueOf } from './values.ts';

export const SCHEMA = {
  ...CLUSTER_SECTIONS,
  ...TRANSACTION_SECTIONS,
  ...EGRESS_SECTIONS,
  ...DISCOVERY_SECTIONS,
  ...SERVING_SECTIONS,
  ...TLS_SECTIONS,
  ...SECURITY_SECTIONS,
  ...ARCHIVE_SECTIONS,
  ...TRACING_SECTIONS,
} as const satisfies Readonly<Record<string, Readonly<Record<string, Setting>>>>;

/** The validated settings: deeply readonly, nothing optional. */
export type Config = {
  readonly [S in keyof typeof SCHEMA]: {
    readonly [K in keyof (typeof SCHEMA)[S]]: ValueOf<(typeof SCHEMA)[S][K]>;
  };
};

/** All settings by their path, in the order of `SCHEMA`. */
export const SETTINGS: ReadonlyMap<string, Setting> = new Map(
  Object.entries(SCHEMA).flatMap(([section, settings]) =>
    (Object.entries(settings) as [string, Setting][]).map(([key, setting]): [string, Setting] => [
      `${section}.${key}`,
      setting,
    ]),
  ),
);
