// The parts of the page of one target.

import { Check, Gauge, Pause, Play, Plug, RotateCw, TriangleAlert, Unplug } from 'lucide-react';
import { href, type ResponseOf } from '../../data/index.ts';
import {
  Badge,
  Card,
  Duration,
  Empty,
  ErrorKind,
  Facts,
  Link,
  ServerText,
  Stat,
  Status,
  Table,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat, useTerms } from '../../words/index.ts';
import { LIMITS, useLimitText } from '../targets/actions.tsx';
import { useStuckCounts } from '../targets/stuck-counts.ts';
import { useWords as useTargetWords } from '../targets/words.ts';
import { useWords } from './words.ts';

type Target = ResponseOf<'GET /v1/targets/{target}'>;

const CIRCUITS = {
  closed: { tone: 'good', icon: Plug },
  open: { tone: 'bad', icon: Unplug },
  halfOpen: { tone: 'warn', icon: RotateCw },
} as const;

const ADDRESS_HEALTHS = {
  healthy: { tone: 'good', icon: Check },
  failing: { tone: 'bad', icon: TriangleAlert },
  unreachable: { tone: 'bad', icon: Unplug },
} as const;

const EVENTS = {
  paused: { tone: 'neutral', icon: Pause },
  resumed: { tone: 'info', icon: Play },
  limited: { tone: 'neutral', icon: Gauge },
  down: { tone: 'bad', icon: Unplug },
  up: { tone: 'good', icon: Plug },
  failing: { tone: 'bad', icon: TriangleAlert },
  recovered: { tone: 'good', icon: Check },
} as const;

export function Verdict({ health, pause }: Target) {
  const words = useWords();
  const shared = useTargetWords();
  return (
    <Card>
      <div className="stack">
        <div className="row">
          <Status value={health} />
          {words.healthHints[health]}
        </div>
        {pause && (
          <Facts
            items={[
              [words.pausedBy, <UntrustedText key="by" text={pause.by} />],
              [words.reason, <UntrustedText key="reason" text={pause.reason || '–'} />],
              [words.since, <Time key="since" ms={pause.sinceMs} />],
              pause.untilMs === null
                ? [shared.pauseFor, shared.untilResumed]
                : [words.until, <Time key="until" ms={pause.untilMs} />],
            ]}
          />
        )}
      </div>
    </Card>
  );
}

export function Figures({ target, live }: Target) {
  const words = useWords();
  const shared = useTargetWords();
  const format = useFormat();
  const counts = useStuckCounts();
  if (live === null) return null;
  const { calls, errors, waiting, latencyMs } = live;
  const stuck = href('/transactions', { target, stuck: true });
  return (
    <div className="stats">
      <Stat
        label={shared.stuck}
        value={counts ? format.number(counts.get(target) ?? 0) : '–'}
        hint={words.waitForIt}
        tone={counts?.has(target) ? 'warn' : undefined}
        href={stuck}
      />
      <Stat
        label={shared.calls}
        value={format.number(calls)}
        hint={words.lastMinute}
        href={href('/transactions', { target })}
      />
      <Stat
        label={shared.errors}
        value={format.number(errors)}
        hint={calls > 0 && format.percent(errors / calls)}
        tone={errors > 0 ? 'bad' : undefined}
        href={stuck}
      />
      <Stat
        label={shared.waiting}
        value={format.number(waiting)}
        hint={words.due}
        tone={waiting > 0 ? 'warn' : undefined}
        href={stuck}
      />
      <Stat
        label={shared.latency}
        value={<Duration ms={latencyMs?.p99 ?? null} />}
        hint={
          latencyMs && words.spread(format.duration(latencyMs.p50), format.duration(latencyMs.max))
        }
      />
    </div>
  );
}

export function Errors({ target, live }: Target) {
  const words = useWords();
  const terms = useTerms();
  const format = useFormat();
  if (live === null) return null;
  return (
    <Card title={words.byKind}>
      <div className="stack">
        {live.errors === 0 && <p className="muted">{words.noErrors}</p>}
        {Object.entries(live.errorsByKind)
          .sort(([one], [other]) => one.localeCompare(other))
          .map(([errorKind, count]) => (
            <div key={errorKind} className="target-error">
              <div className="row">
                <ErrorKind kind={errorKind} />
                <Link href={href('/transactions', { target, errorKind })}>
                  {format.number(count)} ({format.percent(count / live.calls)})
                </Link>
              </div>
              <div className="target-share" style={{ width: `${(100 * count) / live.calls}%` }} />
              <p className="muted small">{terms.advice(errorKind)}</p>
            </div>
          ))}
      </div>
    </Card>
  );
}

export function Connection({ live, downSinceMs, lookupError }: Target) {
  const words = useWords();
  const shared = useTargetWords();
  if (live === null) return null;
  return (
    <Card title={words.connection}>
      <Facts
        items={[
          [
            words.circuit,
            <Badge key="circuit" {...CIRCUITS[live.circuit]}>
              {words.circuits[live.circuit]}
            </Badge>,
          ],
          [shared.inflight, live.inflight],
          [words.lastAnswer, <Time key="answer" ms={live.lastAnswerMs} />],
          [words.lastError, <Time key="error" ms={live.lastErrorMs} />],
          typeof lookupError === 'string' && [
            words.lookupError,
            <ServerText key="lookup" text={lookupError} />,
          ],
          downSinceMs !== null && [words.downSince, <Time key="down" ms={downSinceMs} />],
        ]}
      />
    </Card>
  );
}

export function Addresses({ addresses }: Target) {
  const words = useWords();
  if (addresses === undefined) return null;
  return (
    <Card title={words.addresses} flush>
      <Table
        label={words.addresses}
        rows={addresses}
        rowKey={({ address }) => address}
        empty={<Empty title={words.noAddresses} />}
        columns={[
          { header: words.address, cell: ({ address }) => <UntrustedText text={address} /> },
          {
            header: words.health,
            cell: ({ health }) => (
              <Badge {...ADDRESS_HEALTHS[health]}>{words.healths[health]}</Badge>
            ),
          },
          { header: words.weight, cell: ({ weight }) => Number(weight.toFixed(2)) },
          { header: words.priority, cell: ({ priority }) => priority },
        ]}
      />
    </Card>
  );
}

export function Limits({ limits }: Target) {
  const shared = useTargetWords();
  const textOf = useLimitText();
  return (
    <Card title={shared.limits}>
      <Facts items={LIMITS.map((name) => [shared[name], textOf(limits, name)])} />
    </Card>
  );
}

export function PastEvents({ target, history }: Target) {
  const words = useWords();
  return (
    <Card
      title={words.history}
      flush
      actions={<Link href={href('/audit', { subject: target })}>{words.audit}</Link>}
    >
      <Table
        label={words.history}
        rows={history}
        rowKey={({ timeMs, event, detail }) => `${timeMs} ${event} ${detail}`}
        empty={<Empty title={words.noHistory} />}
        columns={[
          { header: words.when, cell: ({ timeMs }) => <Time ms={timeMs} /> },
          {
            header: words.event,
            cell: ({ event }) => <Badge {...EVENTS[event]}>{words.events[event]}</Badge>,
          },
          { header: words.by, cell: ({ by }) => <UntrustedText text={by} /> },
          { header: words.detail, cell: ({ detail }) => <ServerText text={detail} /> },
        ]}
      />
    </Card>
  );
}
