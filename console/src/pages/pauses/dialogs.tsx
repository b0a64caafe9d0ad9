// The dialogs that begin and end a pause rule.

import { useState } from 'react';
import type { ResponseOf } from '../../data/index.ts';
import {
  ActionDialog,
  commandLine,
  GidLink,
  NumberField,
  Segments,
  ServerText,
  TextField,
  UntrustedText,
  Warnings,
} from '../../ui/index.ts';
import { useWords } from './words.ts';

export type Rule = ResponseOf<'GET /v1/pauses'>['pauses'][number];
export type Selection = Pick<Rule, 'kind' | 'value'>;

const KINDS = ['gid', 'name', 'label'] as const;
const RATE_DEFAULT = 500;
const RATE_MAX = 10_000;

function commandOf(
  verb: 'pause' | 'resume',
  { kind, value }: Selection,
  options: { readonly reason: string; readonly rate?: number | null },
): string {
  return kind === 'gid'
    ? commandLine(`txn ${verb}`, [value], options)
    : commandLine(`txn ${verb}`, [], { [kind]: value, ...options });
}

/** A pasted value often has spaces around it, and a typed label around its equals sign. */
function typedSelection(kind: Selection['kind'], text: string): Selection {
  return { kind, value: kind === 'label' ? text.trim().replace(/\s*=\s*/, '=') : text.trim() };
}

function Selected({ kind, value }: Selection) {
  return (
    <p>
      <span className="muted">{useWords().kinds[kind]}</span> <UntrustedText mono text={value} />
    </p>
  );
}

function PauseReport({ summary, warnings, sampleGids }: ResponseOf<'POST /v1/pauses'>) {
  const words = useWords();
  return (
    <>
      <p>
        <ServerText text={summary} />
      </p>
      <Warnings warnings={warnings} />
      {sampleGids.length > 0 && (
        <div className="row small">
          <span className="muted">{words.samples}</span>
          {sampleGids.map((gid) => (
            <GidLink key={gid} gid={gid} />
          ))}
        </div>
      )}
    </>
  );
}

/** Without a selection, the dialog asks for one. */
export function PauseRuleDialog({
  selection: given,
  onClose,
}: {
  readonly selection?: Selection | undefined;
  readonly onClose: () => void;
}) {
  const words = useWords();
  const [kind, setKind] = useState<Selection['kind']>('label');
  const [text, setText] = useState('');
  const selection = given ?? typedSelection(kind, text);
  return (
    <ActionDialog
      title={words.pauseTitle}
      endpoint="POST /v1/pauses"
      input={selection.value === '' ? undefined : { [selection.kind]: selection.value }}
      confirmLabel={words.pause}
      reason="required"
      onClose={onClose}
      command={(reason) => commandOf('pause', selection, { reason })}
      preview={(response) => <PauseReport {...response} />}
      // Only the response knows how many steps were granted when the rule took effect.
      result={(response) => <PauseReport {...response} />}
    >
      {given ? (
        <Selected {...given} />
      ) : (
        <>
          <Segments
            label={words.selectBy}
            value={kind}
            onChange={setKind}
            options={KINDS.map((value) => ({ value, label: words.kinds[value] }))}
          />
          <TextField
            label={words.kinds[kind]}
            description={words.hints[kind]}
            value={text}
            onChange={setText}
            mono
            autoFocus
          />
        </>
      )}
    </ActionDialog>
  );
}

/** For a rule that is draining already, it changes the rate. */
export function ResumeRuleDialog({
  selection,
  onClose,
}: {
  readonly selection: Selection & Partial<Pick<Rule, 'ratePerSecond'>>;
  readonly onClose: () => void;
}) {
  const words = useWords();
  const [rate, setRate] = useState<number | null>(selection.ratePerSecond ?? RATE_DEFAULT);
  return (
    <ActionDialog
      title={words.resumeTitle}
      endpoint="POST /v1/pauses/resume"
      input={rate === null ? undefined : { [selection.kind]: selection.value, ratePerSecond: rate }}
      confirmLabel={words.resume}
      onClose={onClose}
      command={(reason) => commandOf('resume', selection, { rate, reason })}
      preview={({ summary }) => <ServerText text={summary} />}
      summary={({ summary }) => <ServerText text={summary} />}
    >
      <Selected {...selection} />
      <NumberField label={words.rate} min={1} max={RATE_MAX} value={rate} onChange={setRate} />
    </ActionDialog>
  );
}
