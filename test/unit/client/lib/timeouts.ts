// Limits of time for clients in tests, with which the speed of the machine decides nothing.

/** No attempt is cut off, and the next round follows at once. */
export const LONG_TIMEOUTS = {
  attemptTimeoutMs: 20_000,
  totalTimeoutMs: 30_000,
  pauseMs: 5,
  pauseMsMax: 10,
};

/** Each endpoint is asked once. Then the client gives up at once, because the pause would be too long. */
export const ONE_ROUND = { ...LONG_TIMEOUTS, pauseMs: 60_000, pauseMsMax: 60_000 };
