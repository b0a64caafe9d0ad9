// Signed requests to an S3-compatible object store.
//
// A library signs them. They are sent by our own HTTP client, so that they obey the egress policy
// and can be aborted on shutdown.

import { createHash } from 'node:crypto';
import { setTimeout as delay, setImmediate as yieldToEventLoop } from 'node:timers/promises';
import { AwsV4Signer } from 'aws4fetch';
import { s3Problems } from '../../server/config/archive.ts';
import type { Config } from '../../server/config/index.ts';
import { type Egress, guardedRequest } from '../../server/egress/index.ts';
import { DestinationError } from './destination.ts';
import { RoleCredentials } from './role-credentials.ts';

export const NOT_IMPLEMENTED = 501;
const REQUEST_TIMEOUT_MS = 120_000;
const RETRY_DELAYS_MS = [200, 1_000];
const RESPONSE_BYTES_MAX = 4 * 1_024 * 1_024;
/** A page of a listing has 1,000 files, and a store may send each in its own chunk. */
const CHUNKS_MAX = 16_384;
const HASHED_BYTES_MAX = 512 * 1_024;
/** The domains of China and the European Sovereign Cloud, by the first word of a region. */
const DOMAINS: Readonly<Record<string, string>> = { cn: 'amazonaws.com.cn', eusc: 'amazonaws.eu' };

export interface S3Request {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  readonly key: string;
  readonly query?: Record<string, string>;
  readonly headers?: Record<string, string>;
  readonly body?: Uint8Array;
  /** The element that the response must have. S3 can report a failure with the status 200. */
  readonly result?: string;
}

interface S3Response {
  readonly xml: string;
  readonly bytes: Uint8Array;
  readonly etag: string;
}

export type SendS3 = (request: S3Request, signal: AbortSignal) => Promise<S3Response>;

export function bucketUrl(config: Config['s3'], bucket: string): string {
  const { endpoint, region, addressingStyle } = config;
  const domain = DOMAINS[region.split('-', 1).join('')] ?? 'amazonaws.com';
  const base = `${endpoint.replace(/\/$/, '') || `https://s3.${region}.${domain}`}/`;
  // The certificate of Amazon does not cover a name with further dots.
  const isVirtual =
    addressingStyle === 'auto'
      ? endpoint === '' && !bucket.includes('.')
      : addressingStyle === 'virtual';
  return isVirtual ? base.replace('://', `://${bucket}.`) : `${base}${bucket}/`;
}

/** @throws DestinationError, and so does the returned function. */
export function s3Requests(config: Config['s3'], bucket: string, egress: Egress): SendS3 {
  const [problem] = s3Problems(config);
  if (problem !== undefined) throw new DestinationError('REFUSED', problem);
  const { region, credentials: source } = config;
  const role =
    source === 'static' ? undefined : new RoleCredentials(source, region, egress, Date.now);
  return async (request, signal) => {
    const { method, key, query, body = new Uint8Array() } = request;
    const url = new URL(bucketUrl(config, bucket) + key);
    // Not every store reads a plus as a space.
    url.search = new URLSearchParams(query).toString().replaceAll('+', '%20');
    const unsigned = { ...request.headers, ...(await checksumsOf(body)) };
    const signing = { region, service: 's3', method, url: url.href, headers: unsigned };
    for (let attempt = 0; ; attempt += 1) {
      const { accessKeyId, secretAccessKey, sessionToken = '' } = (await role?.get()) ?? config;
      const signer = new AwsV4Signer({ ...signing, accessKeyId, secretAccessKey, sessionToken });
      const headers = Object.fromEntries((await signer.sign()).headers);
      const response = await send(url, { ...request, headers }, egress, signal);
      if (!(response instanceof DestinationError)) return response;
      if (response.status === 400 || response.status === 403) role?.invalidate();
      const delayMs = RETRY_DELAYS_MS[attempt];
      if (response.code === 'REFUSED' || delayMs === undefined) throw response;
      await delay(delayMs, undefined, { signal });
    }
  };
}

/**
 * The store refuses a body that does not match the checksums. A bucket with Object Lock requires
 * `content-md5`.
 */
async function checksumsOf(body: Uint8Array): Promise<Record<string, string>> {
  const sha256 = createHash('sha256');
  const md5 = createHash('md5');
  for (let at = 0; at < body.length; at += HASHED_BYTES_MAX) {
    for (const hash of [sha256, md5]) hash.update(body.subarray(at, at + HASHED_BYTES_MAX));
    await yieldToEventLoop();
  }
  const signed = { 'x-amz-content-sha256': sha256.digest('hex') };
  return body.length === 0 ? signed : { ...signed, 'content-md5': md5.digest('base64') };
}

async function send(
  url: URL,
  request: S3Request,
  egress: Egress,
  signal: AbortSignal,
): Promise<S3Response | DestinationError> {
  signal.throwIfAborted();
  try {
    const {
      status,
      headers,
      body: bytes,
    } = await guardedRequest(egress, url, {
      ...request,
      timeoutMs: REQUEST_TIMEOUT_MS,
      bytesMax: RESPONSE_BYTES_MAX,
      chunksMax: CHUNKS_MAX,
      signal,
    });
    const xml = status === 206 ? '' : bytes.toString();
    const response = { xml, bytes, etag: String(headers['etag'] ?? '') };
    return failureOf(request, status, response) ?? response;
  } catch (error) {
    const { message, code = '' } = error as NodeJS.ErrnoException;
    return new DestinationError('UNAVAILABLE', `the store cannot be reached: ${message || code}`);
  }
}

function failureOf(
  { method, result }: S3Request,
  status: number,
  { xml, etag }: S3Response,
): DestinationError | undefined {
  // Requires a response that looks like S3's: transactions are deleted once they are archived, so a
  // 200 from some other server is not enough.
  const isConfirmed =
    method === 'PUT'
      ? etag !== '' && xml.trim() === ''
      : result === undefined || xml.includes(`<${result}`);
  if (status < 300 && isConfirmed) return undefined;
  // Reports only the error code, because the rest of the response can quote the credentials.
  const code = /<Code>(\w{1,64})</.exec(xml)?.[1] ?? 'not as S3 does';
  const isTransient = [408, 429, 500, 502, 503, 504].includes(status) || code === 'InternalError';
  return new DestinationError(
    isTransient ? 'UNAVAILABLE' : 'REFUSED',
    `the store has answered a ${method} with status ${status} (${code})`,
    // Alibaba OSS reports NotImplemented with the status 400.
    code === 'NotImplemented' ? NOT_IMPLEMENTED : status,
  );
}
