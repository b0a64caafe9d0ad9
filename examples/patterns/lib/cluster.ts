// The cluster that an example uses: the nodes in --url, or else those of cluster/up.sh. Fails fast
// if none responds, because the client would retry for 30 s.

import { type AssentClient, CancelledError } from 'assent/client';

const ANSWER_MS_MAX = 1_500;

/** Node n serves HTTP on the base port + 10·(n−1), and gRPC on the port above. */
function ports(): readonly number[] {
  const text = process.env['ASSENT_BASE_PORT'] ?? '36789';
  const base = Number(text);
  if (!Number.isInteger(base) || base < 1_024 || base > 65_399) {
    throw new Error(`ASSENT_BASE_PORT must be a port from 1024 to 65399, got '${text}'`);
  }
  return [base, base + 10, base + 20];
}

export function httpUrls(): string[] {
  return ports().map((port) => `http://127.0.0.1:${port}`);
}

export function grpcAddresses(): string[] {
  return ports().map((port) => `127.0.0.1:${port + 1}`);
}

/** Exits with a one-line error if no node responds. */
export async function expectCluster(client: AssentClient, urls: readonly string[]): Promise<void> {
  try {
    await client.newGid({ signal: AbortSignal.timeout(ANSWER_MS_MAX) });
  } catch (error) {
    const nobody = `no cluster answers at ${urls.join(', ')}: start one with cluster/up.sh, or name its nodes with --url`;
    console.error(
      error instanceof CancelledError || !(error instanceof Error) ? nobody : error.message,
    );
    process.exit(2);
  }
}
