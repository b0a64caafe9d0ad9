// What the systems of the profile share: the services, the certificates and the network.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { freePort } from '../../test/support/free-ports.ts';
import { startListener, stopProcess } from '../../test/support/processes.ts';
import { spreadOf } from '../lib/comparison.ts';
import type { Options } from './options.ts';
import { PROTOCOLS, type Protocol } from './saga-plan.ts';

/** A running coordinator. */
export interface Deployment {
  readonly urls: readonly string[];
  readonly grpcAddresses: readonly string[];
  readonly token?: string;
  /** Of its nodes, or of its server and its store. */
  readonly pids: readonly number[];
}

type Role = 'first' | 'second' | 'slow';
const ROLES: readonly Role[] = ['first', 'second', 'slow'];
const PINGS = 200;

export class Stage {
  readonly options: Options;
  /** The folder of 127.0.0.1 that `assent init` has written. */
  readonly certificates: string;
  readonly #ports = new Map<`${Protocol}:${Role}`, number>();
  readonly #stops: (() => Promise<unknown>)[] = [];

  constructor(options: Options, certificates: string) {
    this.options = options;
    this.certificates = certificates;
  }

  async startServices(): Promise<void> {
    const services: string[] = [];
    for (const protocol of PROTOCOLS) {
      for (const role of ROLES) {
        const port = await freePort();
        this.#ports.set(`${protocol}:${role}`, port);
        services.push(`${protocol}:${port}`);
      }
    }
    await this.#start('service.ts', [this.certificates, ...services]);
  }

  stepOf(protocol: Protocol, role: Role): { readonly action: string; readonly compensate: string } {
    const address = `127.0.0.1:${String(this.#ports.get(`${protocol}:${role}`))}`;
    const base = protocol === 'grpc' ? `${address}/shop.Orders` : `${protocol}://${address}`;
    return { action: `${base}/Do`, compensate: `${base}/Undo` };
  }

  /** A port that leads to `port` across the network. */
  distantPortOf(port: number): Promise<number> {
    return this.#start('delay.ts', [port, this.options.roundTripMs].map(String));
  }

  /** The median. Timers make it differ from the option. */
  async measureRoundTripMs(): Promise<number> {
    const echo = createServer({ noDelay: true }, (socket) => socket.pipe(socket));
    await once(echo.listen(0, '127.0.0.1'), 'listening');
    const port = await this.distantPortOf((echo.address() as AddressInfo).port);
    const socket = connect({ host: '127.0.0.1', port, noDelay: true });
    const times: number[] = [];
    while (times.length < PINGS) {
      const startedMs = performance.now();
      socket.write('.');
      await once(socket, 'data');
      times.push(performance.now() - startedMs);
    }
    socket.end();
    await once(echo.close(), 'close');
    return spreadOf(times).median;
  }

  atEnd(stop: () => Promise<unknown>): void {
    this.#stops.push(stop);
  }

  async end(): Promise<void> {
    for (const stop of this.#stops.splice(0).reverse()) await stop();
  }

  async #start(program: string, args: readonly string[]): Promise<number> {
    const { child, port } = await startListener(join(import.meta.dirname, program), args);
    this.atEnd(() => stopProcess(child));
    return port;
  }
}
