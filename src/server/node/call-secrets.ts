// Opens the files with the secrets for a node's calls to services: each service's credentials, and
// the keys that sign calls.

import type { Logger } from '../../base/ports.ts';
import { systemClock } from '../../base/system.ts';
import type { Config } from '../config/index.ts';
import { type Egress, guardedRequest } from '../egress/index.ts';
import { CredentialStore, SigningKeys } from '../participants/index.ts';
import type { Certificates } from '../tls/index.ts';

export interface CallSecrets {
  readonly credentials?: CredentialStore | undefined;
  readonly signingKeys?: SigningKeys | undefined;
}

/** The files are reloaded together with `certificates`. @throws ConfigError */
export function openCallSecrets(
  { participants, security }: Config,
  {
    egress,
    certificates,
    logger,
  }: { readonly egress: Egress; readonly certificates: Certificates; readonly logger: Logger },
): CallSecrets {
  const { credentialsFile, signingKeysFile } = participants;
  const shared = { isStrict: security.profile === 'strict', clock: systemClock, logger };
  const credentials =
    credentialsFile === ''
      ? undefined
      : new CredentialStore({
          ...shared,
          path: credentialsFile,
          environment: process.env,
          request: (url, request) => guardedRequest(egress, url, request),
        });
  const signingKeys =
    signingKeysFile === '' ? undefined : new SigningKeys({ ...shared, path: signingKeysFile });
  for (const files of [credentials, signingKeys])
    if (files !== undefined) certificates.follow(files);
  return { credentials, signingKeys };
}
