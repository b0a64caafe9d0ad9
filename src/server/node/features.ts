// Creates a node's optional features, which features/index.ts lists.

import { Gauge } from 'prom-client';
import { FEATURE_PATHS } from '../../contract/index.ts';
import * as FEATURES from '../../features/index.ts';
import type { Feature, FeatureDeps, StateGauge } from '../admin/feature.ts';
import { problemList } from '../admin/problems/index.ts';
import type { RequestWrapper } from '../listener/request-wrapper.ts';

/** The API path prefixes of the features that were removed from that list. */
export const REMOVED_PATHS = Object.entries(FEATURE_PATHS).flatMap(([name, path]) =>
  name in FEATURES ? [] : path,
);

export function createFeatures(deps: FeatureDeps): readonly Feature[] {
  const features = Object.values<(deps: FeatureDeps) => Feature>(FEATURES).map((create) =>
    create(deps),
  );
  for (const gauge of features.flatMap(({ gauges = [] }) => gauges)) register(gauge, deps);
  return [...features, problemList(features, deps)];
}

function register(definition: StateGauge, { registry, replica }: FeatureDeps): void {
  const { name, help, labelName } = definition;
  const values = (): ReturnType<StateGauge['read']> => {
    try {
      const state = replica()?.admin.state;
      return state === undefined ? {} : definition.read(state);
    } catch {
      // The store is closed or damaged, and the other metrics must still be able to say so.
      return {};
    }
  };
  const collect = (): void => {
    gauge.reset();
    const read = values();
    if (typeof read === 'number') gauge.set(read);
    else for (const [label, value] of Object.entries(read)) gauge.labels(label).set(value);
  };
  const labelNames = labelName === undefined ? [] : [labelName];
  const gauge = new Gauge({ name, help, labelNames, registers: [registry], collect });
}

export function requestWrapperOf(features: readonly Feature[]): RequestWrapper | undefined {
  const [wrapper, second] = features.flatMap(({ wrapRequest }) => wrapRequest ?? []);
  if (second !== undefined) throw new Error('only one feature can wrap requests');
  return wrapper;
}
