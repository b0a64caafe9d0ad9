// The buttons and dialogs that pause, resume and trigger schedules.

import { useState } from 'react';
import { call } from '../../data/index.ts';
import { quote } from '../../ui/escaping.ts';
import {
  ActionDialog,
  Button,
  ChangeDialog,
  commandLine,
  Table,
  UntrustedText,
} from '../../ui/index.ts';
import { type Schedule, State } from './summary.tsx';
import { useWords } from './words.ts';

export interface Choice {
  readonly schedule: Schedule;
  readonly action: 'pause' | 'resume' | 'trigger';
}

export interface BulkChoice {
  readonly schedules: readonly Schedule[];
  readonly action: 'pause' | 'resume';
}

export function ScheduleButtons({
  schedule,
  small,
  onChoose,
}: {
  schedule: Schedule;
  small?: boolean;
  onChoose: (choice: Choice) => void;
}) {
  const words = useWords();
  return (
    <div className="row">
      {([schedule.paused ? 'resume' : 'pause', 'trigger'] as const).map((action) => (
        <Button
          key={action}
          small={small}
          permission="schedule:operate"
          onPress={() => onChoose({ schedule, action })}
        >
          {words[action]}
        </Button>
      ))}
    </div>
  );
}

export function ScheduleDialog({ choice, onClose }: { choice: Choice; onClose: () => void }) {
  const words = useWords();
  // It makes resending a trigger idempotent.
  const [requestId] = useState(
    () => `assent-random:${crypto.getRandomValues(new Uint32Array(3)).join('-')}`,
  );
  const { schedule, action } = choice;
  const { id } = schedule;
  const props = {
    title: words[action],
    confirmLabel: words[action],
    onClose,
    command: (reason: string) => commandLine(`schedule ${action}`, [id], { reason }),
    children: (
      <>
        <UntrustedText mono text={id} />
        <State {...schedule} />
        <p>{words.effects[action]}</p>
      </>
    ),
  };
  return action === 'trigger' ? (
    <ActionDialog {...props} endpoint="POST /v1/schedules/{id}/trigger" input={{ id, requestId }} />
  ) : (
    <ActionDialog {...props} endpoint={`POST /v1/schedules/{id}/${action}`} input={{ id }} />
  );
}

/** Changes those that were shown when it opened, and stops at the first error. A repeat is harmless. */
export function BulkDialog({
  choice: { schedules, action },
  onClose,
}: {
  choice: BulkChoice;
  onClose: () => void;
}) {
  const words = useWords();
  const title = words.bulk[action](schedules.length);
  const send = async ({ reason }: { reason?: string }): Promise<null> => {
    for (const { id } of schedules) await call(`POST /v1/schedules/{id}/${action}`, { id, reason });
    return null;
  };
  return (
    <ChangeDialog
      title={title}
      confirmLabel={title}
      send={send}
      input={{}}
      onClose={onClose}
      command={(reason) =>
        `for id in ${schedules.map(({ id }) => quote(id)).join(' ')}; do ${commandLine(`schedule ${action}`, [], { reason })} -- "$id"; done`
      }
    >
      <p>{words.effects[action]}</p>
      <Table
        label={title}
        rows={groupsOf(schedules)}
        rowKey={([{ id }]) => id}
        columns={[
          {
            header: words.title,
            cell: (group) => <UntrustedText mono text={group.map(({ id }) => id).join(', ')} />,
          },
          {
            header: words.state,
            cell: ([first]) => <State {...first} problem={null} failedInARow={0} />,
          },
        ]}
      />
    </ChangeDialog>
  );
}

type Group = readonly [Schedule, ...Schedule[]];

/** By state and pause, so that a person's pause stands out among those of a restore. */
function groupsOf(schedules: readonly Schedule[]): readonly Group[] {
  const groups = new Map<string, Group>();
  for (const schedule of schedules) {
    const key = JSON.stringify([schedule.state, schedule.paused?.by, schedule.paused?.reason]);
    const known = groups.get(key);
    groups.set(key, known === undefined ? [schedule] : [...known, schedule]);
  }
  return [...groups.values()];
}
