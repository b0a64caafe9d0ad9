// A step that is a child workflow: the link to it, and what it is doing.

import { ApiError, useRead } from '../../data/index.ts';
import {
  Card,
  GidLink,
  NameLink,
  QueryState,
  ServerText,
  Status,
  visible,
} from '../../ui/index.ts';
import { StatusBadge } from '../transactions/status-badge.tsx';
import { Payload, Timing } from './call.tsx';
import { type Detail, nameOfStep, type Row, resultOf } from './model.ts';
import { useStepWords } from './step-words.ts';
import { useWords } from './words.ts';

const FAN_OUT = 'assent.fanOut';

export function Child({ detail, row, gid }: { detail: Detail; row: Row; gid: string }) {
  const words = useStepWords();
  const { waitingOn } = useWords();
  const query = useRead('GET /v1/transactions/{gid}/explanation', { gid });
  const isDeleted = query.error instanceof ApiError && query.error.code === 'NO_SUCH_THING';
  const result = resultOf(row, detail);
  return (
    <Card title={words.child(visible(nameOfStep(row)))}>
      <div className="stack">
        <GidLink gid={gid} />
        {isDeleted ? (
          <p className="muted">{words.childDeleted}</p>
        ) : (
          <QueryState query={query}>
            {(child) => (
              <>
                <div className="row">
                  <StatusBadge of={child} />
                  {child.waitingOn && <span className="muted">{waitingOn[child.waitingOn]}</span>}
                  {child.obstacle !== null && <Status value="stuck" />}
                  {child.name !== null && <NameLink name={child.name} />}
                </div>
                <p>
                  <ServerText text={child.sentence} />
                </p>
                {child.name === FAN_OUT && <p className="muted">{words.slice}</p>}
              </>
            )}
          </QueryState>
        )}
        {row.op === 'child' && <Timing row={row} />}
        {result && <Payload gid={detail.gid} row={result} />}
      </div>
    </Card>
  );
}
