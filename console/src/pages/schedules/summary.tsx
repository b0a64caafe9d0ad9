// What the list, the page and the dialogs show of a schedule.

import type { ResponseOf } from '../../data/index.ts';
import { Badge, ServerText, Time, UntrustedText, visible } from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { useWords } from './words.ts';

export type Schedule = ResponseOf<'GET /v1/schedules'>['schedules'][number];

const TONES = {
  active: 'good',
  waiting: 'info',
  paused: 'warn',
  stalled: 'bad',
  blocked: 'bad',
  revoked: 'bad',
} as const;

export const STATES = Object.keys(TONES) as readonly Schedule['state'][];

export function startsRuns({ state }: Schedule): boolean {
  return state !== 'paused' && state !== 'revoked';
}

export function Times({ cron, timeZone, everyMs }: Schedule) {
  const [words, format] = [useWords(), useFormat()];
  return (
    <UntrustedText
      text={
        cron === null ? words.every(format.duration(everyMs ?? 0)) : `${cron} · ${timeZone ?? ''}`
      }
    />
  );
}

export function Starts({ type, name }: Schedule) {
  return <UntrustedText text={name === null ? type : `${type} ${name}`} />;
}

export function State({ state, problem, paused, failedInARow }: Schedule) {
  const words = useWords();
  const isFailing = state === 'active' && failedInARow > 0;
  return (
    <div>
      <Badge tone={isFailing ? 'warn' : TONES[state]}>{words.states[state]}</Badge>
      {paused !== null && (
        <div className="small">
          {words.pausedBy(visible(paused.by))} · <Time ms={paused.sinceMs} />
          <div>
            <UntrustedText text={paused.reason} />
          </div>
        </div>
      )}
      {problem !== null && (
        <div className="small">
          <ServerText text={problem} />
        </div>
      )}
      {failedInARow > 0 && <div className="small">{words.failedInARow(failedInARow)}</div>}
    </div>
  );
}
