// Repeats a request until the cluster has taken or refused it.

import { RefusedError, UnavailableError } from '../../../../src/client/index.ts';

/** False: the cluster refused it. */
export async function insist(request: () => Promise<unknown>): Promise<boolean> {
  for (;;) {
    try {
      await request();
      return true;
    } catch (error) {
      if (error instanceof RefusedError) return false;
      if (!(error instanceof UnavailableError) && !/worker is closed/.test(String(error)))
        throw error;
    }
  }
}
