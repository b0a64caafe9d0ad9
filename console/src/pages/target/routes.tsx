// A target's routes, and the path prefixes that an operator has paused or limited.

import { Play } from 'lucide-react';
import { useState } from 'react';
import type { ResponseOf } from '../../data/index.ts';
import { Button, Card, Table, UntrustedText } from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { LIMITS, ResumeDialog, useLimitText } from '../targets/actions.tsx';
import { LongestWait } from '../targets/longest-wait.tsx';
import { useWords as useTargetWords } from '../targets/words.ts';
import { useWords } from './words.ts';

type Target = ResponseOf<'GET /v1/targets/{target}'>;

export function Routes({ live }: Target) {
  const words = useWords();
  const shared = useTargetWords();
  const format = useFormat();
  const routes = live?.routes ?? [];
  if (routes.length === 0) return null;
  return (
    <Card title={words.routes} flush>
      <Table
        label={words.routes}
        rows={routes}
        rowKey={({ route, isOfRetries }) => `${String(isOfRetries)} ${route}`}
        columns={[
          {
            header: words.route,
            cell: ({ route, isOfRetries }) => (
              <>
                <UntrustedText mono text={route} />{' '}
                {isOfRetries && <span className="muted small">{words.retries}</span>}
              </>
            ),
          },
          {
            header: shared.inflight,
            align: 'end',
            cell: ({ inflight }) => format.number(inflight),
          },
          {
            header: words.adaptiveLimit,
            align: 'end',
            cell: ({ adaptiveLimit }) =>
              adaptiveLimit === null ? '–' : format.number(adaptiveLimit),
          },
          {
            header: shared.waiting,
            align: 'end',
            cell: ({ waits }) => format.number(waits.reduce((sum, { count }) => sum + count, 0)),
          },
          {
            header: shared.longestWait,
            align: 'end',
            cell: ({ waits }) => <LongestWait waits={waits} />,
          },
        ]}
      />
    </Card>
  );
}

export function Paths({ target, paths = [] }: Target) {
  const words = useWords();
  const shared = useTargetWords();
  const textOf = useLimitText();
  const [resumed, setResumed] = useState<string>();
  return (
    <>
      {paths.length > 0 && (
        <Card title={words.paths} flush>
          <Table
            label={words.paths}
            rows={paths}
            rowKey={({ path }) => path}
            columns={[
              { header: shared.path, cell: ({ path }) => <UntrustedText mono text={path} /> },
              ...LIMITS.map((name) => ({
                header: shared[name],
                cell: ({ limits }: (typeof paths)[number]) => textOf(limits, name),
              })),
              {
                header: words.pausedBy,
                cell: ({ pause }) => <UntrustedText text={pause?.by ?? '–'} />,
              },
              {
                header: shared.actions,
                align: 'end',
                cell: ({ path, pause }) =>
                  pause && (
                    <Button
                      small
                      icon={Play}
                      permission="txn:operate"
                      onPress={() => setResumed(path)}
                    >
                      {shared.resume}
                    </Button>
                  ),
              },
            ]}
          />
        </Card>
      )}
      {resumed !== undefined && (
        <ResumeDialog target={target} path={resumed} onClose={() => setResumed(undefined)} />
      )}
    </>
  );
}
