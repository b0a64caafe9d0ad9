// Creates a node's optional features, which features/index.ts lists.

import { FEATURE_PATHS } from '../../contract/index.ts';
import * as FEATURES from '../../features/index.ts';
import type { Feature, FeatureDeps } from '../admin/feature.ts';
import type { RequestWrapper } from '../listener/request-wrapper.ts';

/** The API path prefixes of the features that were removed from that list. */
export const REMOVED_PATHS = Object.entries(FEATURE_PATHS).flatMap(([name, path]) =>
  name in FEATURES ? [] : path,
);

export function createFeatures(deps: FeatureDeps): readonly Feature[] {
  return Object.values<(deps: FeatureDeps) => Feature>(FEATURES).map((create) => create(deps));
}

export function requestWrapperOf(features: readonly Feature[]): RequestWrapper | undefined {
  const [wrapper, second] = features.flatMap(({ wrapRequest }) => wrapRequest ?? []);
  if (second !== undefined) throw new Error('only one feature can wrap requests');
  return wrapper;
}
