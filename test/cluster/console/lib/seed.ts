// Begins transactions of all five patterns, as dtm's clients do.

/** `fields` are those of dtm's protocol. A call that fails is repeated only after half an hour, unless they have a `retry_interval`. */
interface Seed {
  readonly payload?: string;
  readonly fields?: object;
  /** `open` leaves it prepared. A saga is always submitted. */
  readonly end?: 'submit' | 'abort' | 'open';
}

/** There is one step for each of `urls`. What undoes a step is at its URL with `-undo` appended. */
type Begin = (gid: string, urls: readonly string[], seed?: Seed) => Promise<void>;

const PAYLOAD = '{"account":"DE02 1203 0000","amount":30,"currency":"EUR"}';
const LONG_TIMEOUTS = { retry_interval: 1_800, request_timeout: 60 };
const OPEN_SECONDS = 3_600;
const TRIES = 300;

export function seedsAt(base: string) {
  async function dtm(route: string, body: object): Promise<void> {
    for (let tries = 1; ; tries += 1) {
      const response = await fetch(`${base}/api/dtmsvr/${route}`, {
        method: 'POST',
        body: JSON.stringify(body),
      });
      const text = await response.text();
      if (response.ok) return;
      if (response.status < 503 || tries === TRIES)
        throw new Error(`${route} answered ${response.status}: ${text}`);
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }

  const saga: Begin = (gid, urls, { payload = PAYLOAD, fields } = {}) =>
    dtm('submit', {
      gid,
      trans_type: 'saga',
      steps: urls.map((url) => ({ action: url, compensate: `${url}-undo` })),
      payloads: urls.map(() => payload),
      ...LONG_TIMEOUTS,
      ...fields,
    });

  const msg: Begin = async (gid, urls, { payload = PAYLOAD, fields, end = 'submit' } = {}) => {
    const body = {
      gid,
      trans_type: 'msg',
      steps: urls.map((action) => ({ action })),
      payloads: urls.map(() => payload),
      ...LONG_TIMEOUTS,
      ...fields,
    };
    if (end !== 'submit')
      await dtm('prepare', {
        query_prepared: `${urls[0]!}-check`,
        timeout_to_fail: OPEN_SECONDS,
        ...body,
      });
    if (end !== 'open') await dtm(end, body);
  };

  async function register(named: object, branches: readonly object[]): Promise<void> {
    for (const [at, branch] of branches.entries()) {
      await dtm('registerBranch', {
        ...named,
        branch_id: String(at + 1).padStart(2, '0'),
        ...branch,
      });
    }
  }

  function twoPhases(type: string, branchOf: (url: string, data: string) => object): Begin {
    return async (gid, urls, { payload = PAYLOAD, fields, end = 'submit' } = {}) => {
      const named = { gid, trans_type: type };
      const body = { ...named, ...LONG_TIMEOUTS, timeout_to_fail: OPEN_SECONDS, ...fields };
      await dtm('prepare', body);
      await register(
        named,
        urls.map((url) => branchOf(url, payload)),
      );
      if (end !== 'open') await dtm(end, body);
    };
  }

  const workflow: Begin = async (gid, urls, { payload = PAYLOAD, fields, end = 'submit' } = {}) => {
    const named = { gid, trans_type: 'workflow' };
    await dtm('prepareWorkflow', {
      ...named,
      query_prepared: `${urls[0]!}-resume`,
      custom_data: JSON.stringify({ name: 'order', data: Buffer.from(payload).toString('base64') }),
      ...LONG_TIMEOUTS,
      ...fields,
    });
    await register(
      named,
      urls.map(() => ({ op: 'action', status: 'succeed', data: payload })),
    );
    if (end !== 'open')
      await dtm('submit', {
        ...named,
        req_extra: { status: end === 'submit' ? 'succeed' : 'failed' },
      });
  };

  return {
    dtm,
    saga,
    msg,
    tcc: twoPhases('tcc', (url, data) => ({ confirm: url, cancel: `${url}-undo`, data })),
    xa: twoPhases('xa', (url) => ({ url })),
    workflow,
    /** Begins the sagas `prefix-1` to `prefix-count`, and returns their gids. */
    /** Force-stops a saga that holds the key. `url` must not succeed. */
    async keptKey(key: string, url: string): Promise<void> {
      const gid = `holder-${key}`;
      await saga(gid, [url], { fields: { concurrency_key: key } });
      await dtm('forceStop', { gid });
    },
    /** A workflow in a queue that no worker polls. */
    async queued(queue: string): Promise<void> {
      await dtm('startWorkflow', {
        gid: `queued-${queue}`,
        trans_type: 'workflow',
        query_prepared: `queue:${queue}`,
        custom_data: '{"name":"order"}',
      });
    },
    async sagas(
      prefix: string,
      count: number,
      urls: readonly string[],
      seed?: Seed,
    ): Promise<string[]> {
      const gids = Array.from({ length: count }, (_, at) => `${prefix}-${at + 1}`);
      const queue = gids.values();
      const work = async (): Promise<void> => {
        for (const gid of queue) await saga(gid, urls, seed);
      };
      await Promise.all(Array.from({ length: 16 }, work));
      return gids;
    },
  };
}
