// Reads the CLI's connection settings from a cluster directory: the folder of endpoints,
// certificates and tokens that `assent init` writes (docs/deployment.md).

import { Failure, messageOf, usageFailure } from './failure.ts';
import { readTextFile } from './input-files.ts';
import { GLOBAL_OPTIONS, type Globals } from './parameters.ts';
import type { Terminal } from './terminal.ts';

export const FILES = {
  endpoints: 'endpoints',
  authority: 'authority.pem',
  authorityKey: 'authority-key.pem',
  token: 'admin-token',
  signingKeys: 'signing-keys.json',
} as const;

/** @throws Failure */
export function endpointsIn(folder: string): string[] {
  const file = `${folder}/${FILES.endpoints}`;
  try {
    const lines = readTextFile(file).split('\n');
    return GLOBAL_OPTIONS.endpoints.read([lines.filter((line) => line.trim() !== '').join()]);
  } catch (error) {
    if (!(error instanceof Failure)) throw usageFailure(`each line of ${file} ${messageOf(error)}`);
    const hint = 'Name the folder that "assent init" wrote in --cluster-dir or ASSENT_CLUSTER_DIR.';
    throw new Failure(error.exit, error.code, error.message, hint);
  }
}

/** Fills unset options with the values from the cluster's folder. @throws Failure */
export function withFolder(
  globals: Globals,
  { environment }: Terminal,
  hasExplicitEndpoints: boolean,
): Globals {
  const { clusterDir: folder } = globals;
  if (folder === undefined) return globals;
  const endpoints = hasExplicitEndpoints ? globals.endpoints : endpointsIn(folder);
  // The folder's token goes only to nodes that the folder's CA vouches for.
  const isVerified = globals.ca === undefined && endpoints.every((one) => one.startsWith('https:'));
  const hasIdentity = Boolean(environment['ASSENT_TOKEN']) || globals.cert !== undefined;
  const token = isVerified && !hasIdentity ? `${folder}/${FILES.token}` : undefined;
  const ca = globals.ca ?? `${folder}/${FILES.authority}`;
  return { ...globals, endpoints, ca, tokenFile: globals.tokenFile ?? token };
}
