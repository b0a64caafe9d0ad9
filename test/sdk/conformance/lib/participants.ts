// The services of one case, and the far end of its code. They record every call.

import { EventEmitter, once } from 'node:events';
import type { CodeReport, Instruction } from '../language.ts';
import { type Listener, listen, RESET, type Reply, type Request } from './http.ts';

export interface Call extends Request {
  /** The path without its slash. */
  readonly name: string;
  readonly query: Readonly<Record<string, string>>;
  readonly atMs: number;
  readonly dropped: Promise<void>;
}

type Response = (Reply & { readonly isBare?: true }) | typeof RESET;
export type Behaviour = Response | ((call: Call) => Response | Promise<Response>);

export const OK: Reply = {};
export const REFUSE: Reply = { status: 409, body: '{"dtm_result":"FAILURE"}' };
export const UNAVAILABLE: Reply = { status: 503 };
export const NEVER = (): Promise<never> => new Promise(() => undefined);

export function json(body: unknown, status = 200): Reply {
  return { status, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) };
}

/** A response that has no receipt, as a gateway or a service without an SDK gives. */
export function bare(response: Response): Response {
  return response === RESET ? response : { ...response, isBare: true };
}

/** Like an SDK's handler, a participant adds a receipt to its response to a branch's call. */
function withReceipt(response: Response, { query }: Call): Response {
  if (response === RESET || response.isBare || query['branch_id'] === undefined) return response;
  return { ...response, headers: { 'assent-barrier': 'none', ...response.headers } };
}

/** For code. */
export function instruct(instruction: Instruction): Reply {
  return json(instruction);
}

export function reportOf({ text }: Call): CodeReport {
  return JSON.parse(text) as CodeReport;
}

/** Holds calls until `open`. */
export function gate(): {
  readonly held: () => Promise<Response>;
  readonly open: (response?: Response) => void;
} {
  let open: (response: Response) => void;
  const opened = new Promise<Response>((resolve) => {
    open = resolve;
  });
  return { held: () => opened, open: (response = OK) => open(response) };
}

export class Participants {
  readonly calls: Call[] = [];
  readonly #behaviours = new Map<string, readonly Behaviour[]>();
  readonly #arrivals = new EventEmitter();
  #listener!: Listener;

  static async start(): Promise<Participants> {
    const participants = new Participants();
    participants.#listener = await listen((request, dropped) =>
      participants.#serve(request, dropped),
    );
    return participants;
  }

  get origin(): string {
    return this.#listener.origin;
  }

  /** The names of all calls, in their order. */
  get trace(): readonly string[] {
    return this.calls.map(({ name }) => name);
  }

  url(name: string): string {
    return `${this.origin}/${name}`;
  }

  /** One for each call in turn, and the last for all further ones. Default: `OK`. */
  on(name: string, ...behaviours: readonly Behaviour[]): void {
    this.#behaviours.set(name, behaviours);
  }

  to(name: string): readonly Call[] {
    return this.calls.filter((call) => call.name === name);
  }

  counts(...names: readonly string[]): readonly number[] {
    return names.map((name) => this.to(name).length);
  }

  payloads(name: string): readonly unknown[] {
    return this.to(name).map(({ text }) => JSON.parse(text) as unknown);
  }

  reports(name: string): readonly CodeReport[] {
    return this.to(name).map(reportOf);
  }

  /** Resolves when the nth call has arrived. */
  async called(name: string, nth = 1): Promise<Call> {
    while (this.to(name).length < nth) await once(this.#arrivals, 'call');
    return this.to(name)[nth - 1]!;
  }

  close(): void {
    this.#listener.close();
  }

  async #serve(request: Request, dropped: Promise<void>): Promise<Response> {
    const { pathname, searchParams } = new URL(request.target, this.origin);
    const name = pathname.slice(1);
    const call = {
      ...request,
      name,
      query: Object.fromEntries(searchParams),
      atMs: performance.now(),
      dropped,
    };
    const behaviours = this.#behaviours.get(name) ?? [];
    const behaviour = behaviours[this.to(name).length] ?? behaviours.at(-1) ?? OK;
    this.calls.push(call);
    this.#arrivals.emit('call');
    return withReceipt(typeof behaviour === 'function' ? await behaviour(call) : behaviour, call);
  }
}
