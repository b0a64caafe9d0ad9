// The runs that a schedule has missed, dropped or failed, until an operator acknowledges them.

import { useState } from 'react';
import type { ResponseOf } from '../../data/index.ts';
import {
  ActionDialog,
  Button,
  Card,
  commandLine,
  Notice,
  ServerText,
  Table,
  Time,
  UntrustedText,
  ZonedTime,
} from '../../ui/index.ts';
import { useWords } from '../schedules/words.ts';

type Details = ResponseOf<'GET /v1/schedules/{id}'>;

function LossNotices({ losses, failedInARow }: Details) {
  const words = useWords();
  return (
    <>
      {losses.map(({ kind, count = 0, reason, atMs }) => (
        <Notice key={kind} tone="warn" title={words.losses[kind](count)}>
          {words.lastLoss} <ServerText text={reason} /> · <Time ms={atMs} />
        </Notice>
      ))}
      {failedInARow > 0 && <Notice tone="warn" title={words.failedInARow(failedInARow)} />}
    </>
  );
}

export function Losses(schedule: Details) {
  const words = useWords();
  const [isOpen, setOpen] = useState(false);
  const { id, timeZone, losses, dropped, failedInARow } = schedule;
  const acknowledge = (
    <Button small permission="schedule:operate" onPress={() => setOpen(true)}>
      {words.acknowledge}
    </Button>
  );
  return (
    <>
      {losses.length + failedInARow > 0 && (
        <Card title={words.unacknowledged} actions={acknowledge}>
          <div className="stack">
            <LossNotices {...schedule} />
            {dropped.length > 0 && (
              <Table
                label={words.droppedRun}
                rows={dropped}
                rowKey={({ gid }) => gid}
                columns={[
                  {
                    header: words.droppedRun,
                    cell: ({ gid }) => <UntrustedText mono text={gid} />,
                  },
                  {
                    header: words.scheduled,
                    cell: ({ scheduledMs }) => <ZonedTime ms={scheduledMs} timeZone={timeZone} />,
                  },
                ]}
              />
            )}
          </div>
        </Card>
      )}
      {isOpen && (
        <ActionDialog
          title={words.acknowledge}
          endpoint="POST /v1/schedules/{id}/acknowledge"
          input={{ id }}
          confirmLabel={words.acknowledge}
          onClose={() => setOpen(false)}
          command={(reason) => commandLine('schedule acknowledge', [id], { reason })}
        >
          <UntrustedText mono text={id} />
          <LossNotices {...schedule} />
          <p>{words.acknowledgeEffect}</p>
        </ActionDialog>
      )}
    </>
  );
}
