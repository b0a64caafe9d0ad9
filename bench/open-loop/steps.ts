// The saga of the open loop.

import type { Body, Protocol } from '../lib/wire.ts';

export const STEP_MS = 50;
const STEPS = ['Debit', 'Credit'];
export const SERVICES_MS = STEPS.length * STEP_MS;
const PAYLOAD = JSON.stringify({ amount: 30, memo: 'x'.repeat(200) });

export interface Load {
  readonly protocol: Protocol;
  readonly servicePort: number;
  /** HTTP clients close the connection at their timeout, and so open ever more in an overload. */
  readonly disconnects?: boolean;
}

export function sagaOf({ protocol, servicePort }: Load): Body {
  const address = `127.0.0.1:${servicePort}`;
  const base = protocol === 'grpc' ? `${address}/bank.Accounts` : `http://${address}`;
  const steps = STEPS.map((step) => ({
    action: `${base}/${step}`,
    compensate: `${base}/Undo${step}`,
  }));
  return { trans_type: 'saga', wait_result: true, steps, payloads: steps.map(() => PAYLOAD) };
}
