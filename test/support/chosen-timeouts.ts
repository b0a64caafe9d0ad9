// The timeouts of real nodes in tests. The suites with `LONG_TIMEOUTS` (.ci/projects.ts) get long ones.
// Chaos tests, drills and benchmarks judge the defaults, and keep them.

/** A busy machine must neither elect another leader nor repeat a call. A test of either sets its own. */
export const CHOSEN_TIMEOUTS: Readonly<Record<string, string>> =
  process.env['ASSENT_TEST_TIMEOUTS'] === 'long'
    ? { 'raft.electionTimeoutMs': '3000', 'transactions.requestTimeoutMs': '15000' }
    : {};
