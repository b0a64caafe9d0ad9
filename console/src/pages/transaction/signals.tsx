// The signals of a typed workflow: those that have arrived, and the dialog that sends one.

import { Send } from 'lucide-react';
import { useState } from 'react';
import {
  ActionDialog,
  Badge,
  Button,
  Card,
  commandLine,
  Notice,
  TextField,
  Time,
  UntrustedText,
  visible,
} from '../../ui/index.ts';
import { RepairButton, type RepairProps } from './actions.tsx';
import { BADGES } from './badges.ts';
import { Payload } from './call.tsx';
import { useJsonField } from './json-field.ts';
import { awaitedSignals, type Detail, isResolvable, nameOfStep } from './model.ts';
import { useStepWords } from './step-words.ts';
import { useWords } from './words.ts';

const LATEST_COUNT = 5;

export function Signals({ detail, repairProps }: { detail: Detail; repairProps: RepairProps }) {
  const words = useWords();
  const signals = detail.rows.filter(({ op }) => op === 'signal');
  const { allSignals } = useStepWords();
  const [showsAll, setShowsAll] = useState(false);
  if (signals.length === 0) return null;
  const shown = showsAll ? signals : signals.slice(-LATEST_COUNT);
  return (
    <Card
      title={words.signals}
      actions={
        shown.length < signals.length && (
          <Button small onPress={() => setShowsAll(true)}>
            {allSignals(signals.length)}
          </Button>
        )
      }
    >
      <ol className="one-records" aria-label={words.signals}>
        {shown.map((row) => (
          <li key={`${detail.run} ${row.row}`} className="stack">
            <div className="row">
              <strong>
                <UntrustedText mono text={nameOfStep(row)} />
              </strong>
              <Badge {...BADGES[row.status === 'failed' ? 'failed' : 'succeed']}>
                {row.status === 'failed' ? words.rejected : words.received}
              </Badge>
              <Time ms={row.createdMs} absolute />
              {row.status === 'succeed' && isResolvable(row, repairProps.repairs) && (
                <RepairButton intent={{ action: 'resolve-branch', row }} {...repairProps} />
              )}
            </div>
            {row.status === 'failed' && (
              <UntrustedText mono text={row.attempts.at(-1)?.answer ?? words.redacted} />
            )}
            <Payload gid={detail.gid} row={row} />
          </li>
        ))}
      </ol>
    </Card>
  );
}

export function SignalButton({ detail }: { detail: Detail }) {
  const words = useWords();
  const [isOpen, setOpen] = useState(false);
  return (
    <>
      <Button
        icon={Send}
        permission="txn:operate"
        disabledReason={detail.status === 'prepared' ? undefined : words.takesNoSignal}
        onPress={() => setOpen(true)}
      >
        {words.sendSignal}
      </Button>
      {isOpen && <SignalDialog detail={detail} onClose={() => setOpen(false)} />}
    </>
  );
}

function SignalDialog({ detail, onClose }: { detail: Detail; onClose: () => void }) {
  const { gid } = detail;
  const words = useWords();
  const awaited = awaitedSignals(detail);
  const [typed, setTyped] = useState(awaited[0] ?? '');
  const { json: data, field } = useJsonField();
  const name = typed.trim();
  return (
    <ActionDialog
      title={words.sendSignal}
      endpoint="POST /v1/transactions/{gid}/signal"
      input={name === '' || data === undefined ? undefined : { gid, name, data }}
      confirmLabel={words.sendSignal}
      command={(reason) => commandLine('txn signal', [gid, name], { data, reason })}
      summary={(response) =>
        response.changed
          ? words.signalSent[response.awaited ? 'awaited' : 'early']
          : words.signalRepeat
      }
      onClose={onClose}
    >
      <UntrustedText mono text={gid} />
      <p>{words.signalEffect}</p>
      <TextField
        mono
        label={words.signalName}
        description={awaited.length > 0 && words.waitsFor(visible(awaited.join(', ')))}
        maxLength={100}
        value={typed}
        onChange={setTyped}
      />
      {name !== '' && !awaited.includes(name) && <Notice tone="warn">{words.notAwaited}</Notice>}
      <TextField
        mono
        multiline
        autoFocus
        label={words.signalData}
        description={words.signalDataHint}
        {...field}
      />
    </ActionDialog>
  );
}
