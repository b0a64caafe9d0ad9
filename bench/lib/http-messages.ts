// Finds the ends of HTTP/1.1 requests or responses on a connection, and skips their bodies.

const CONTENT_LENGTH = /\r\ncontent-length: *(\d+)/i;
const CHUNKED = /\r\ntransfer-encoding: *chunked/i;

export class HttpMessages {
  readonly #ended: (head: string) => void;
  /** What has been received and not read, in Latin-1. */
  #text = '';
  /** Of the message whose body is read. */
  #head: string | undefined;
  #skippedBytes = 0;
  #hasMoreChunks = false;

  /** `ended`: a message has arrived whole. */
  constructor(ended: (head: string) => void) {
    this.#ended = ended;
  }

  read(text: string): void {
    this.#text += text;
    while (this.#step());
  }

  /** False: more must arrive. */
  #step(): boolean {
    const head = this.#head;
    if (head === undefined) return this.#readHead();
    const count = Math.min(this.#skippedBytes, this.#text.length);
    this.#text = this.#text.slice(count);
    this.#skippedBytes -= count;
    if (this.#skippedBytes > 0) return false;
    if (this.#hasMoreChunks) return this.#readChunkSize();
    this.#head = undefined;
    this.#ended(head);
    return true;
  }

  #readHead(): boolean {
    const head = this.#until('\r\n\r\n');
    if (head === undefined) return false;
    const length = CONTENT_LENGTH.exec(head)?.[1];
    this.#head = head;
    this.#skippedBytes = Number(length ?? 0);
    this.#hasMoreChunks = length === undefined && CHUNKED.test(head);
    return true;
  }

  #readChunkSize(): boolean {
    const line = this.#until('\r\n');
    if (line === undefined) return false;
    const size = Number.parseInt(line, 16);
    this.#hasMoreChunks = size > 0;
    this.#skippedBytes = size + '\r\n'.length;
    return true;
  }

  #until(mark: string): string | undefined {
    const text = this.#text;
    const at = text.indexOf(mark);
    if (at < 0) return undefined;
    this.#text = text.slice(at + mark.length);
    return text.slice(0, at);
  }
}
