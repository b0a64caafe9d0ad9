// Runs the programs of the system without holding up the clients, which live in the same process.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';

export async function run(...[program, ...args]: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program!, args)).stdout;
}

/** Undefined if it works. Otherwise the reason, in one line. */
export async function whyNot(attempt: () => Promise<unknown>): Promise<string | undefined> {
  try {
    await attempt();
    return undefined;
  } catch (error) {
    return (error as Error).message.trim().replaceAll('\n', ': ');
  }
}
