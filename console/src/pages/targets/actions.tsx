// The dialogs that pause, resume and limit a target.
//
// They send `force` where the name comes from the cluster, because a new leader may not have called the target yet.

import { useState } from 'react';
import type { ResponseOf } from '../../data/index.ts';
import {
  ActionDialog,
  commandLine,
  Difference,
  Facts,
  type Period,
  PeriodSelect,
  periodMs,
  TextField,
  UntrustedText,
  visible,
  Warnings,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { useWords } from './words.ts';
export type Target = ResponseOf<'GET /v1/targets'>['targets'][number];
type Limits = Target['limits'];

interface Props {
  readonly target: string;
  readonly onClose: () => void;
}

export const LIMITS = ['callsPerSecond', 'concurrency', 'releasePerSecond'] as const;
const OPTIONS = {
  callsPerSecond: 'rate',
  concurrency: 'concurrency',
  releasePerSecond: 'release-rate',
};

export function useLimitText() {
  const words = useWords();
  return (limits: Limits, name: keyof Limits) =>
    String(limits[name] ?? (name === 'releasePerSecond' ? words.bySetting : words.noLimit));
}

function Effect({ text, target: { live } }: { readonly text: string; readonly target: Target }) {
  const words = useWords();
  const format = useFormat();
  return (
    <div className="stack">
      <p>{text}</p>
      {live && (
        <Facts
          items={[
            [words.inflight, format.number(live.inflight)],
            [words.waiting, format.number(live.waiting)],
          ]}
        />
      )}
    </div>
  );
}

export function PauseDialog({ target, onClose }: Props) {
  const words = useWords();
  const [period, setPeriod] = useState<Period>();
  const [typed, setTyped] = useState('');
  const path = typed.trim() || undefined;
  return (
    <ActionDialog
      title={words.pauseTitle}
      endpoint="POST /v1/targets/{target}/pause"
      input={{ target, path, forMs: periodMs(period), force: true }}
      confirmLabel={words.pause}
      onClose={onClose}
      command={(reason) =>
        commandLine('target pause', [target], { path, for: period, force: true, reason })
      }
      preview={(response) => (
        <>
          <Warnings warnings={response.warnings} />
          <Effect text={words.pauseEffect(path && visible(path))} target={response.target} />
        </>
      )}
      result={({ warnings }) =>
        warnings.length === 0 ? undefined : <Warnings warnings={warnings} />
      }
    >
      <UntrustedText text={target} mono />
      <PeriodSelect
        label={words.pauseFor}
        none={words.untilResumed}
        periods={['5m', '30m', '2h', '1d']}
        value={period}
        onChange={setPeriod}
      />
      <TextField
        mono
        label={words.path}
        placeholder={words.pathHint}
        value={typed}
        onChange={setTyped}
      />
    </ActionDialog>
  );
}

export function ResumeDialog({
  target,
  path,
  onClose,
}: Props & { readonly path?: string | undefined }) {
  const words = useWords();
  return (
    <ActionDialog
      title={words.resumeTitle}
      endpoint="POST /v1/targets/{target}/resume"
      input={{ target, path }}
      confirmLabel={words.resume}
      onClose={onClose}
      command={(reason) => commandLine('target resume', [target], { path, reason })}
      blocked={({ changed }) => (changed ? undefined : words.notPaused)}
      preview={(response) => <Effect text={words.resumeEffect} target={response.target} />}
    >
      <UntrustedText text={target + (path ?? '')} mono />
    </ActionDialog>
  );
}

/** Only what was edited is sent, so that it does not undo what somebody else has set meanwhile. */
export function LimitsDialog({ target, limits, onClose }: Props & { readonly limits: Limits }) {
  const words = useWords();
  const textOf = useLimitText();
  const [typed, setTyped] = useState<Partial<Record<keyof Limits, string>>>({});
  const edited = LIMITS.filter((name) => name in typed);
  // A typo must not count as an empty field, which removes the limit.
  const wrong = edited.filter((name) => !/^(\d{1,9}(\.\d+)?)?$/.test(typed[name] ?? ''));
  const edits = Object.fromEntries(
    edited.map((name) => [name, typed[name] ? Number(typed[name]) : null]),
  );
  const options = Object.fromEntries(edited.map((name) => [OPTIONS[name], edits[name] ?? 'none']));
  return (
    <ActionDialog
      title={words.limitsTitle}
      endpoint="POST /v1/targets/{target}/limits"
      input={
        edited.length === 0 || wrong.length > 0 ? undefined : { target, ...edits, force: true }
      }
      confirmLabel={words.setLimits}
      onClose={onClose}
      command={(reason) =>
        commandLine('target limit', [target], { ...options, force: true, reason })
      }
      blocked={({ changed }) => (changed ? undefined : words.unchanged)}
      preview={(response) => (
        <Difference
          changes={edited.map((name) => ({
            name: words[name],
            before: textOf(limits, name),
            after: textOf(response.target.limits, name),
          }))}
        />
      )}
    >
      <UntrustedText text={target} mono />
      <p className="muted">{words.emptyLimit}</p>
      {LIMITS.map((name) => (
        <TextField
          key={name}
          label={words[name]}
          inputMode="decimal"
          value={typed[name] ?? String(limits[name] ?? '')}
          error={wrong.includes(name) ? words.notNumber : undefined}
          onChange={(text) => setTyped({ ...typed, [name]: text.trim() })}
        />
      ))}
    </ActionDialog>
  );
}
