// Reads the data directories of Assent 0.1 and 0.2. Only `assent-node data migrate` loads this
// folder.

export { type LegacyCluster, openLegacyCluster } from './cluster.ts';
