// The temporary credentials of an instance or pod role, from AWS's libraries.
//
// Invariants
//   RL1. Nothing is looked up unless `s3.credentials` names a source, and then only that source.
//   RL2. These requests bypass the egress policy, so that metadata addresses stay closed to
//        transactions. Only the node's environment says where they go, and only its own settings
//        say which S3 service sees the credentials.
//   RL3. STS is reached like any remote host, through the proxy. The other sources are local.

import { messageOf } from '../../base/errors.ts';
import type { Config } from '../../server/config/index.ts';
import type { Egress } from '../../server/egress/index.ts';
import { DestinationError } from './destination.ts';
import { stsHandler } from './sts-handler.ts';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string | undefined;
  readonly expiration?: Date | undefined;
}

type Source = Exclude<Config['s3']['credentials'], 'static'>;

const TIMEOUT_MS = 5_000;
/**
 * Renew this long before the expiry. An instance has new credentials by then, and no S3 request
 * takes as long.
 */
const RENEW_BEFORE_MS = 5 * 60_000;
const RENEW_RETRY_MS = 10_000;
const ignore = (): void => undefined;
/** The libraries would write to the console. */
const logger = { debug: ignore, info: ignore, warn: ignore, error: ignore };

type Lookup = (region: string, egress: Egress) => Promise<Credentials>;

const SOURCES: Readonly<Record<Source, Lookup>> = {
  async instance() {
    if (process.env['AWS_EC2_METADATA_DISABLED'] === 'true')
      throw new Error('AWS_EC2_METADATA_DISABLED is true');
    const { fromInstanceMetadata } = await import('@smithy/credential-provider-imds');
    return fromInstanceMetadata({ ec2MetadataV1Disabled: true, timeout: TIMEOUT_MS, logger })();
  },
  async container() {
    const { fromHttp } = await import('@aws-sdk/credential-provider-http');
    return fromHttp({ maxRetries: 0, timeout: TIMEOUT_MS, logger })();
  },
  async webIdentity(region, egress) {
    // The library's notice about future releases would put a line in the log that is not JSON.
    process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
    const { fromTokenFile } = await import('@aws-sdk/credential-provider-web-identity');
    const clientConfig = {
      region,
      // In the mode `auto`, the library would ask the instance where it runs (RL1).
      defaultsMode: 'standard',
      maxAttempts: 1,
      requestHandler: stsHandler(egress, TIMEOUT_MS),
    };
    return fromTokenFile({ clientConfig, logger })();
  },
};

export class RoleCredentials {
  readonly #source: Source;
  readonly #region: string;
  readonly #egress: Egress;
  readonly #wallMs: () => number;
  #cached: Credentials | undefined;
  #triedMs = Number.NEGATIVE_INFINITY;

  constructor(source: Source, region: string, egress: Egress, wallMs: () => number) {
    this.#egress = egress;
    this.#source = source;
    this.#region = region;
    this.#wallMs = wallMs;
  }

  /**
   * If a renewal fails, the old credentials are used until they expire. @throws DestinationError
   */
  async get(): Promise<Credentials> {
    const nowMs = this.#wallMs();
    const remainingMs = (this.#cached?.expiration?.getTime() ?? nowMs) - nowMs;
    const valid = remainingMs > 0 ? this.#cached : undefined;
    if (valid && (remainingMs > RENEW_BEFORE_MS || nowMs - this.#triedMs < RENEW_RETRY_MS))
      return valid;
    this.#triedMs = nowMs;
    try {
      this.#cached = await SOURCES[this.#source](this.#region, this.#egress);
      return this.#cached;
    } catch (error) {
      if (valid) return valid;
      // A JSON syntax error quotes the response, which contains the secret.
      const why = error instanceof SyntaxError ? 'its answer is malformed' : messageOf(error);
      throw new DestinationError(
        'UNAVAILABLE',
        `s3.credentials is ${this.#source}, which gave no credentials: ${why}`,
      );
    }
  }

  /** Call this when S3 has rejected the credentials, perhaps because the role was replaced. */
  invalidate(): void {
    this.#cached = undefined;
  }
}
