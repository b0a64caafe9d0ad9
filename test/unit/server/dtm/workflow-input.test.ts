import { expect, it } from 'vitest';
import { testApi } from '../fakes.ts';

const START = { gid: 'g', trans_type: 'workflow', query_prepared: 'http://app/', run: 'r' };
const STEP = { type: 'step', name: 'a' };
const withEvents = (...events: unknown[]) => ({ gid: 'g', run: 'r', seq: 1, events });

it.each<[string, unknown, string]>([
  ['startWorkflow', { ...START, query_prepared: '' }, 'its callback URL as query_prepared'],
  ['startWorkflow', { ...START, trans_type: 'saga' }, 'needs the trans_type workflow'],
  ['startWorkflow', { ...START, run: '' }, 'run must be'],
  ['checkpointWorkflow', [], 'the body must be a JSON object'],
  ['checkpointWorkflow', { ...withEvents(), seq: -1 }, 'seq must be an integer'],
  [
    'checkpointWorkflow',
    withEvents(...Array<unknown>(1_001).fill(STEP)),
    'events must be an array of at most 1000',
  ],
  ['checkpointWorkflow', withEvents({ type: 'jump' }), 'events[0].type must be one of'],
  ['checkpointWorkflow', withEvents({ ...STEP, name: '00' }), 'events[0].name must be a letter'],
  ['checkpointWorkflow', withEvents({ ...STEP, url: 'host:1/a.B/C' }), 'events[0].url'],
  [
    'checkpointWorkflow',
    withEvents({ ...STEP, fingerprint: 'x'.repeat(129) }),
    'at most 128 bytes',
  ],
  [
    'checkpointWorkflow',
    withEvents({ type: 'sleep', name: 'a' }),
    'duration_ms must be an integer from 1',
  ],
  [
    'checkpointWorkflow',
    withEvents({ type: 'sleep', name: 'a', duration_ms: 1e15 }),
    'duration_ms must be',
  ],
  [
    'checkpointWorkflow',
    withEvents({ type: 'complete' }, STEP),
    'events[0] must be the last event',
  ],
  [
    'checkpointWorkflow',
    withEvents({ ...STEP, compensation: { url: 'http://10.9.9.9/undo' } }),
    'the compensation of step a',
  ],
  [
    'checkpointWorkflow',
    withEvents({ type: 'compensation', name: 'a', compensation: { url: 'http://10.9.9.9/undo' } }),
    'the compensation of step a',
  ],
  ['checkpointWorkflow', withEvents({ ...STEP, fingerprint: '€'.repeat(43) }), 'at most 128 bytes'],
  ['checkpointWorkflow', withEvents({ ...STEP, pivot: true }), 'events[0].pivot is no field'],
  [
    'checkpointWorkflow',
    withEvents({ type: 'commit', steps: Array<unknown>(10_001).fill(1) }),
    'events[0].steps must be an array of at most 10000',
  ],
  [
    'checkpointWorkflow',
    withEvents({ ...STEP, type: 'pivot_step', refused_by: Array<unknown>(201).fill({}) }),
    'events[0].refused_by must be an array of at most 200',
  ],
  ['pollQueue', { queue: '8080', worker: 'w' }, 'queue must not be digits alone'],
  ['signalWorkflow', { gid: 'g', name: 'a', data: '{' }, 'data is not valid JSON'],
  ['signalWorkflow', { gid: 'g', name: 'a', data: {} }, 'data must be a string'],
  [
    'signalWorkflow',
    { gid: 'g', name: 'a', data: `"${'x'.repeat(65_536)}"` },
    'at most 65536 bytes',
  ],
])('%s refuses bad input before it reaches the engine (%#)', async (route, body, message) => {
  const { coordinator, post } = testApi({ flags: { 'egress.deny': '10.9.9.9' } });
  const { status, text } = await post(route, body);
  expect([status, text]).toEqual([500, expect.stringContaining(message)]);
  expect(coordinator.requests).toEqual([]);
});

it('reads a null in an event as an absent field', async () => {
  const { coordinator, post } = testApi();
  await post('checkpointWorkflow', withEvents({ ...STEP, url: null, compensation: null }));
  expect(coordinator.requests).toMatchObject([
    { change: { checkpoint: { events: [{ ...STEP, url: '', compensation: undefined }] } } },
  ]);
});
