import { getHeapStatistics } from 'node:v8';
import { describe, expect, it } from 'vitest';
import { heapLimitBytes } from '../../../src/server/metrics/heap-limit.ts';
import { Metrics } from '../../../src/server/metrics/index.ts';
import { metricsObserver } from '../../../src/server/metrics/observer.ts';
import { StaleWhileRevalidate } from '../../../src/server/metrics/stale-while-revalidate.ts';
import { raftStatus, statusSource, testApi } from './fakes.ts';

async function own(metrics: Metrics) {
  const all = await metrics.registry.getMetricsAsJSON();
  return all.filter(({ name }) => /^(dtm|assent)_/.test(name));
}

describe('metrics', () => {
  it("exports dtm's six names with dtm's labels", async () => {
    const { metrics, post, get } = testApi();
    metrics.transactionProcessed('saga', true, 20);
    metrics.branchCalled({
      type: 'saga',
      branchId: '01',
      op: 'action',
      protocol: 'grpc',
      outcome: 'success',
      durationMs: 5,
    });
    await post('submit', '{');
    await get('/api/dtmsvr/query?gid=x');
    const text = await metrics.text();
    for (const line of [
      'dtm_server_info{gin_version="",grpc_version=""} 1',
      'dtm_server_process_total{type="http",api="submit",status="fail"} 1',
      'dtm_server_process_total{type="http",api="query",status="ok"} 1',
      'dtm_server_response_duration_count{type="http",api="query"} 1',
      'dtm_transaction_process_total{model="saga",status="ok"} 1',
      'dtm_transaction_handled_duration_count{model="saga"} 1',
      'dtm_branch_process_total{model="saga",branchid="01",branchtype="action",status="ok"} 1',
      'assent_scheduler_branch_calls_total{model="saga",protocol="grpc",outcome="success"} 1',
      'assent_alerts_total{result="sent"} 2',
      'assent_alerts_total{result="failed"} 1',
      'assent_alerts_open 3',
      'assent_targets_held_back_transactions 7',
      'assent_api_requests_total{api="submit",status="500"} 1',
      'assent_api_rejected_total{code="INVALID_REQUEST"} 1',
    ]) {
      expect(text).toContain(`${line}\n`);
    }
  });

  it('12.27: branch ids are bounded', async () => {
    const metrics = new Metrics('v0');
    for (let i = 0; i < 5_000; i += 1) {
      const branchId = String(i);
      metrics.branchCalled({
        type: 'saga',
        branchId,
        op: 'action',
        protocol: 'http',
        outcome: 'unknown',
        durationMs: 1,
      });
    }
    const { values } = (await own(metrics)).find(
      ({ name }) => name === 'dtm_branch_process_total',
    ) as { values: { value: number }[] };
    expect(values.length).toBe(101);
    expect(values.reduce((sum, { value }) => sum + value, 0)).toBe(5_000);
  });

  it('12.27: every pattern and protocol has its series, and the names of workflows have none', async () => {
    const metrics = new Metrics('v0');
    const observer = metricsObserver(metrics, () => true);
    const call = { gid: 'g', branchId: '01', payload: new Uint8Array(), headers: {}, timeoutMs: 1 };
    const calls = [
      { type: 'saga', op: 'action', protocol: 'http', url: 'http://a/x' },
      { type: 'tcc', op: 'confirm', protocol: 'grpc', url: 'a:1/b.C/D' },
      { type: 'xa', op: 'commit', protocol: 'grpc', url: 'http://a/x' },
      { type: 'msg', op: 'msg', protocol: 'json-rpc', url: 'http://a/x?method=M' },
      { type: 'workflow', op: 'a name of a client', protocol: 'http', url: 'http://a/x' },
      { type: 'workflow', op: 'another', protocol: 'grpc', url: 'a:1/b.C/D' },
    ] as const;
    for (const one of calls)
      observer.callEnded?.({
        call: { ...call, ...one },
        end: { kind: 'success', detail: '', durationMs: 1 },
        attempt: 1,
        retryInMs: undefined,
      });
    const text = await metrics.text();
    for (const line of [
      'model="saga",protocol="http"',
      'model="tcc",protocol="grpc"',
      'model="xa",protocol="http"',
      'model="msg",protocol="json-rpc"',
      'model="workflow",protocol="http"',
      'model="workflow",protocol="grpc"',
    ]) {
      expect(text).toContain(`assent_scheduler_branch_calls_total{${line},outcome="success"} 1\n`);
    }
    expect(text).toContain('model="workflow",branchid="01",branchtype="callback",status="ok"} 2\n');
    expect(text).not.toContain('a name of a client');
  });

  it('shows the node as it is at the scrape', async () => {
    let role: 'leader' | 'follower' = 'leader';
    const metrics = new Metrics('v0');
    metrics.observeNode(statusSource({ raft: () => raftStatus({ role }) }));
    expect(await metrics.text()).toContain('assent_raft_role{role="leader"} 1\n');
    expect(await metrics.text()).toContain('assent_raft_peer_lag_entries{peer="2"} 3\n');
    role = 'follower';
    const text = await metrics.text();
    expect(text).toContain('assent_raft_role{role="follower"} 1\n');
    expect(text).not.toContain('role="leader"');
    expect(text).not.toContain('assent_raft_peer_lag_entries{');
    expect(text).toContain('assent_raft_is_leader 0\n');
  });

  it('shows how far the other clocks are off, where that is known', async () => {
    const peers = [-1_500, undefined].map((clockOffsetMs, at) => ({
      ...raftStatus({}).peers[0]!,
      nodeId: at + 2,
      clockOffsetMs,
    }));
    const metrics = new Metrics('v0');
    metrics.observeNode(statusSource({ raft: () => raftStatus({ peers }) }));
    expect((await metrics.text()).match(/(?<=^assent_raft_peer_clock_offset_seconds).*/gm)).toEqual(
      ['{peer="2"} -1.5'],
    );
  });

  it('takes the limit of the heap from the last option that sets it', () => {
    const env = { NODE_OPTIONS: '--max-old-space-size=32 --max_old_space_size=64' };
    expect(heapLimitBytes({ env, execArgv: [] })).toBe(64 * 2 ** 20);
    expect(heapLimitBytes({ env, execArgv: ['--max-old-space-size=96'] })).toBe(96 * 2 ** 20);
    expect(heapLimitBytes({ env: {}, execArgv: [] })).toBe(getHeapStatistics().heap_size_limit);
  });

  it('a part that is not open exports nothing', async () => {
    const metrics = new Metrics('v0');
    metrics.observeNode(statusSource({ raft: () => undefined, log: () => undefined }));
    expect(await metrics.text()).not.toMatch(/^assent_raft_term /m);
  });

  it('is served on /api/metrics', async () => {
    const { get } = testApi();
    const reply = await get('/api/metrics');
    expect(reply.status).toBe(200);
    expect(reply.headers['content-type']).toMatch(/^text\/plain; version=0\.0\.4/);
    expect(reply.text).toContain('assent_build_info{version="v0"');
  });
});

describe('the metrics of targets', () => {
  const outcome = { kind: 'unknown', detail: 'POST /do answered 503; no', durationMs: 1 } as const;

  it('have a bounded number of series, and give the places of idle targets to others', async () => {
    const { targets, registry } = new Metrics('v0');
    const series = async () => (await registry.metrics()).match(/^assent_target_.*/gm);
    for (let at = 0; at < 2_000; at += 1)
      targets.called(`http://u:secret@h${at}/secret?secret`, outcome);
    const all = await series();
    expect(all).toHaveLength(51 * 20);
    expect(all).toContain('assent_target_calls_total{target="other",result="http_5xx"} 1950');
    expect(all).toContain('assent_target_calls_total{target="http://h0:80",result="timeout"} 0');
    expect(String(all)).not.toContain('secret');
    targets.evictIdle(0);
    targets.called('http://h0/', outcome);
    targets.evictIdle(3_600_000);
    targets.called('http://h1/', outcome);
    const later = await series();
    expect(later).toHaveLength(3 * 20);
    expect(later).toContain('assent_target_calls_total{target="http://h0:80",result="http_5xx"} 2');
    expect(later).toContain('assent_target_calls_total{target="http://h1:80",result="http_5xx"} 1');
  });
});

describe('the figures of transactions', () => {
  it('are left out while they are not known', async () => {
    expect(await new Metrics('v0').text()).not.toMatch(
      /^assent_transactions_(?!not_undone_total)/m,
    );
  });

  it('come from one scan at a time, for which nobody waits, and which rests afterwards', async () => {
    let nowMs = 0;
    const scans: ((value: number) => void)[] = [];
    const last = new StaleWhileRevalidate(
      { monotonicMs: () => nowMs },
      () => new Promise<number>((end) => scans.push(end)),
    );
    const readAt = (ms: number) => {
      nowMs = ms;
      return [last.read()?.value, scans.length];
    };
    expect([readAt(0), readAt(2_000)]).toEqual([
      [undefined, 1],
      [undefined, 1],
    ]);
    scans[0]?.(7);
    await Promise.resolve();
    expect([readAt(19_999), readAt(20_000), readAt(700_000)]).toEqual([
      [7, 1],
      [7, 2],
      [undefined, 2],
    ]);
  });
});
