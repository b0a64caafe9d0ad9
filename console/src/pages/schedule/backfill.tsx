// The button and the dialog that start the past occurrences of a period that have not run.

import { useState } from 'react';
import type { ResponseOf } from '../../data/index.ts';
import {
  ActionDialog,
  Button,
  Checkbox,
  commandLine,
  Notice,
  TimeField,
  UntrustedText,
  ZonedTime,
} from '../../ui/index.ts';
import { useWords } from '../schedules/words.ts';

type Details = ResponseOf<'GET /v1/schedules/{id}'>;
type Occurrences = ResponseOf<'POST /v1/schedules/{id}/backfill'>['occurrences'];

const STATES = ['queued', 'in_doubt', 'ran', 'forgotten', 'pending'] as const;

export function Backfill(schedule: Details) {
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button permission="schedule:operate" onPress={() => setOpen(true)}>
        {useWords().backfill.title}
      </Button>
      {isOpen && <BackfillDialog schedule={schedule} onClose={() => setOpen(false)} />}
    </>
  );
}

function BackfillDialog({
  schedule: { id, gaps, timeZone },
  onClose,
}: {
  schedule: Details;
  onClose: () => void;
}) {
  const words = useWords().backfill;
  const gap = gaps.findLast(({ inDoubt }) => !inDoubt);
  const [fromMs, setFromMs] = useState(gap?.fromMs);
  const [toMs, setToMs] = useState(gap && gap.untilMs - 1);
  const [includeInDoubt, setIncludeInDoubt] = useState(false);
  const [includeRolledBack, setIncludeRolledBack] = useState(false);
  const isComplete = fromMs !== undefined && toMs !== undefined;
  const report = ({ occurrences }: { occurrences: Occurrences }) => (
    <Report occurrences={occurrences} timeZone={timeZone} />
  );
  return (
    <ActionDialog
      title={words.title}
      confirmLabel={words.title}
      endpoint="POST /v1/schedules/{id}/backfill"
      input={isComplete ? { id, fromMs, toMs, includeInDoubt, includeRolledBack } : undefined}
      preview={report}
      result={report}
      blocked={({ occurrences }) =>
        occurrences.some(({ state }) => state === 'queued') ? undefined : words.nothing
      }
      command={(reason) =>
        commandLine('schedule backfill', [id], {
          from: new Date(fromMs ?? 0).toISOString(),
          to: new Date(toMs ?? 0).toISOString(),
          'include-in-doubt': includeInDoubt,
          'include-rolled-back': includeRolledBack,
          reason,
        })
      }
      destructive={includeInDoubt}
      reason={includeInDoubt ? 'required' : 'optional'}
      onClose={onClose}
    >
      <UntrustedText mono text={id} />
      <TimeField label={words.from} value={fromMs} onChange={setFromMs} />
      <TimeField label={words.to} value={toMs} onChange={setToMs} />
      <Checkbox isSelected={includeRolledBack} onChange={setIncludeRolledBack}>
        {words.includeRolledBack}
      </Checkbox>
      <Checkbox isSelected={includeInDoubt} onChange={setIncludeInDoubt}>
        {words.includeInDoubt}
      </Checkbox>
      {includeInDoubt && <Notice tone="warn">{words.mayRunTwice}</Notice>}
    </ActionDialog>
  );
}

/** For each state, the number of occurrences, and the first and the last of them. */
function Report({ occurrences, timeZone }: { occurrences: Occurrences; timeZone: string | null }) {
  const words = useWords().backfill;
  if (occurrences.length === 0) return words.nothing;
  return STATES.map((state) => {
    const [first, ...others] = occurrences.filter((one) => one.state === state);
    const last = others.at(-1);
    return (
      first && (
        <div key={state}>
          <strong>
            {words.states[state]} {others.length + 1}
          </strong>
          <div className="small">
            <ZonedTime ms={first.scheduledMs} timeZone={timeZone} />
            {last && (
              <>
                {' – '}
                <ZonedTime ms={last.scheduledMs} timeZone={timeZone} />
              </>
            )}
          </div>
        </div>
      )
    );
  });
}
