// A request handler for the AWS SDK, which sends its STS requests through the node's outbound
// proxy, and trusts the node's CAs. The SDK's default handler knows neither.

import { type Egress, guardedRequest, withoutPolicy } from '../../server/egress/index.ts';

/** The subset of the SDK's request type that STS uses. */
interface StsRequest {
  readonly method: string;
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number | undefined;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | undefined;
}

interface StsHandler {
  handle(request: StsRequest): Promise<{ readonly response: object }>;
}

export function stsHandler(egress: Egress, timeoutMs: number): StsHandler {
  return {
    async handle({ method, protocol, hostname, port, path, headers, body }) {
      const url = new URL(`${protocol}//${hostname}${port === undefined ? '' : `:${port}`}${path}`);
      const request = { method, headers, body, timeoutMs };
      const { status: statusCode, ...rest } = await guardedRequest(
        withoutPolicy(egress),
        url,
        request,
      );
      return { response: { statusCode, ...rest } };
    },
  };
}
