// A destination for backups or the archive in an S3 bucket. Large files use multipart upload, one
// part at a time.

import type { Config } from '../../server/config/index.ts';
import type { Egress } from '../../server/egress/index.ts';
import { type Destination, DestinationError, PROBE_NAME, type StoredFile } from './destination.ts';
import { NOT_IMPLEMENTED, type S3Request, type SendS3, s3Requests } from './s3-requests.ts';
import { elementsOf, textsOf } from './s3-xml.ts';

/** S3 takes 10,000 parts, so a file can have 156 GiB. */
const PART_BYTES = 16 * 1_024 * 1_024;
const LIST_PAGES_MAX = 100;
/**
 * Bounds the total text of a listing, because each name is a substring that keeps its whole page in
 * memory.
 */
const LIST_LENGTH_MAX = 64 * 1_024 * 1_024;
const ABORT_TIMEOUT_MS = 2_000;
/** The statuses which mean that the key exists, or is being written. */
const CONFLICT_STATUSES: readonly unknown[] = [409, 412];

interface Part {
  readonly body: Uint8Array;
  readonly isLast: boolean;
}

export class Bucket implements Destination {
  readonly location: string;
  readonly #prefix: string;
  readonly #send: SendS3;
  readonly #signal: AbortSignal;
  #hasConditionalWrites = true;

  /** @throws DestinationError */
  constructor(location: string, config: Config['s3'], egress: Egress, signal: AbortSignal) {
    const { hostname, pathname } = new URL(location);
    this.location = location;
    this.#prefix = pathname.slice(1);
    this.#send = s3Requests(config, hostname, egress);
    this.#signal = signal;
  }

  async put(name: string, content: AsyncIterable<Uint8Array>): Promise<number> {
    const key = this.#prefix + name;
    await this.#refuseToReplace(key);
    const etags: string[] = [];
    let uploadId: string | undefined;
    let bytes = 0;
    try {
      for await (const { body, isLast } of partsOf(content)) {
        bytes += body.length;
        if (isLast && uploadId === undefined) {
          await this.#create({ method: 'PUT', key, body });
          break;
        }
        uploadId ??= await this.#begin(key);
        const query = { partNumber: String(etags.length + 1), uploadId };
        etags.push((await this.#send({ method: 'PUT', key, query, body }, this.#signal)).etag);
        if (isLast) await this.#complete(key, uploadId, etags);
      }
      return bytes;
    } catch (error) {
      // If this fails too, `cleanUp` aborts the upload before the next file.
      if (uploadId !== undefined)
        await this.#abort(key, uploadId, AbortSignal.timeout(ABORT_TIMEOUT_MS)).catch(
          () => undefined,
        );
      throw error;
    }
  }

  async list(): Promise<readonly StoredFile[]> {
    const found: StoredFile[] = [];
    const query: Record<string, string> = {
      'list-type': '2',
      prefix: this.#prefix,
      delimiter: '/',
    };
    const result = 'ListBucketResult';
    let length = 0;
    for (let page = 0; page < LIST_PAGES_MAX && length < LIST_LENGTH_MAX; page += 1) {
      const { xml } = await this.#send({ method: 'GET', key: '', query, result }, this.#signal);
      length += xml.length;
      const [listing = xml] = elementsOf(xml, result);
      for (const item of elementsOf(listing, 'Contents')) {
        const name = textsOf(item, 'Key').join('').slice(this.#prefix.length);
        const [size = ''] = textsOf(item, 'Size');
        found.push({ name, bytes: /^\d{1,15}$/.test(size) ? Number(size) : 0 });
      }
      const [token = ''] = textsOf(listing, 'NextContinuationToken');
      if (token === '') return found;
      query['continuation-token'] = token;
    }
    throw new DestinationError('REFUSED', `${this.location} has too many files to list them`);
  }

  async probe(): Promise<void> {
    await this.list();
    const request = { method: 'PUT', key: this.#prefix + PROBE_NAME } as const;
    await this.#create({ ...request, body: Buffer.from('Assent can write here.\n') }).catch(
      (error: unknown) => {
        // A conflict proves write access too, because S3 checks permissions before `If-None-Match`.
        if (!(error instanceof DestinationError && CONFLICT_STATUSES.includes(error.status)))
          throw error;
      },
    );
    // The archive's credentials need not have the permission to delete.
    await this.remove(PROBE_NAME).catch(() => undefined);
  }

  async read(name: string, offset: number, length: number): Promise<Uint8Array> {
    const headers = { range: `bytes=${offset}-${offset + length - 1}` };
    const key = this.#prefix + name;
    const { bytes } = await this.#send({ method: 'GET', key, headers }, this.#signal);
    // A store that ignores the range has sent the whole file.
    return bytes.length > length ? bytes.subarray(offset, offset + length) : bytes;
  }

  async remove(name: string): Promise<void> {
    await this.#send({ method: 'DELETE', key: this.#prefix + name }, this.#signal);
  }

  /**
   * Aborts a file's unfinished multipart uploads. It queries the exact key, because MinIO does not
   * list the uploads below a prefix.
   */
  async cleanUp(name: string): Promise<void> {
    const key = this.#prefix + name;
    const query = { uploads: '', prefix: key };
    try {
      const { xml } = await this.#send({ method: 'GET', key: '', query }, this.#signal);
      for (const id of textsOf(xml, 'UploadId')) await this.#abort(key, id, this.#signal);
    } catch (error) {
      // Credentials that lack this permission must still be able to write files.
      if (!(error instanceof DestinationError && error.code === 'REFUSED')) throw error;
    }
  }

  /**
   * Throws if the key exists. `#create` is not enough, because some S3-compatible stores ignore
   * `If-None-Match`, and others reject it.
   */
  async #refuseToReplace(key: string): Promise<void> {
    const query = { 'list-type': '2', prefix: key, 'max-keys': '1' };
    const request = { method: 'GET', key: '', query, result: 'ListBucketResult' } as const;
    if (textsOf((await this.#send(request, this.#signal)).xml, 'Key').includes(key)) {
      const path = this.location + key.slice(this.#prefix.length);
      throw new DestinationError('REFUSED', `${path} exists already, and is not replaced`);
    }
  }

  /** Sends the request that makes a file visible, on the condition that there is none yet. */
  async #create(request: S3Request): Promise<void> {
    if (this.#hasConditionalWrites) {
      try {
        const headers = { ...request.headers, 'if-none-match': '*' };
        await this.#send({ ...request, headers }, this.#signal);
        return;
      } catch (error) {
        if (!(error instanceof DestinationError && error.status === NOT_IMPLEMENTED)) throw error;
      }
    }
    await this.#send(request, this.#signal);
    this.#hasConditionalWrites = false;
  }

  async #begin(key: string): Promise<string> {
    const request = { method: 'POST', key, query: { uploads: '' }, result: 'UploadId' } as const;
    return textsOf((await this.#send(request, this.#signal)).xml, 'UploadId').join('');
  }

  async #complete(key: string, uploadId: string, etags: readonly string[]): Promise<void> {
    const parts = etags.map(
      (etag, at) => `<Part><PartNumber>${at + 1}</PartNumber><ETag>${etag}</ETag></Part>`,
    );
    await this.#create({
      method: 'POST',
      key,
      query: { uploadId },
      headers: { 'content-type': 'application/xml' },
      body: Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`),
      result: 'CompleteMultipartUploadResult',
    });
  }

  async #abort(key: string, uploadId: string, signal: AbortSignal): Promise<void> {
    await this.#send({ method: 'DELETE', key, query: { uploadId } }, signal);
  }
}

/**
 * All parts but the last have the same size, as some stores demand. They share one buffer, so each
 * is overwritten by the next.
 */
async function* partsOf(content: AsyncIterable<Uint8Array>): AsyncGenerator<Part, void> {
  const body = Buffer.allocUnsafe(PART_BYTES);
  let length = 0;
  for await (const piece of content) {
    for (let at = 0; at < piece.length; ) {
      if (length === PART_BYTES) {
        yield { body, isLast: false };
        length = 0;
      }
      const chunk = piece.subarray(at, at + PART_BYTES - length);
      body.set(chunk, length);
      length += chunk.length;
      at += chunk.length;
    }
  }
  yield { body: body.subarray(0, length), isLast: true };
}
