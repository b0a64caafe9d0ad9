// Repairs the selected transactions, one after the other. Each is bound to its own preview.

import { ApiError, call, type ResponseOf } from '../../data/index.ts';
import { isTransient } from '../../data/reads.ts';
import { quote } from '../../ui/escaping.ts';
import { ChangeDialog, commandLine, Notice, ServerText, UntrustedText } from '../../ui/index.ts';
import type { ACTIONS } from '../jobs/start-job.tsx';
import { useWords as useJobWords } from '../jobs/words.ts';
import { useWords as useRepairWords } from '../transaction/words.ts';
import { useWords } from './words.ts';

/** Each selected transaction takes one request. A job has no such limit. */
export const SELECTED_MAX = 100;

const WARNINGS_SHOWN_MAX = 3;

export interface Selection {
  readonly gids: ReadonlySet<string>;
  readonly set: (gids: readonly string[], isSelected: boolean) => void;
}

type Action = (typeof ACTIONS)[number];

/** If there is neither a response nor an error, the request was not sent. */
interface Outcome {
  readonly gid: string;
  readonly response?: ResponseOf<'POST /v1/transactions/{gid}/retry'>;
  readonly error?: ApiError;
}

interface Order {
  readonly gids: readonly string[];
  readonly dryRun?: boolean;
  readonly reason?: string;
  /** Only the repairs whose preview shows a change are sent. */
  readonly previewed?: readonly Outcome[];
}

const isChanged = ({ response }: Outcome): boolean => response?.changed === true;

async function repairAll(action: Action, order: Order, signal?: AbortSignal): Promise<Outcome[]> {
  const { gids, dryRun, reason, previewed } = order;
  const outcomes: Outcome[] = [];
  for (const gid of gids) {
    const preview = previewed?.find((one) => one.gid === gid);
    if (preview !== undefined && !isChanged(preview)) outcomes.push(preview);
    else if (outcomes.some(({ error }) => isTransient(error))) outcomes.push({ gid });
    else {
      const planHash = action === 'retry' ? undefined : preview?.response?.planHash;
      try {
        const input = { gid, dryRun, reason, planHash };
        const response = await call(`POST /v1/transactions/{gid}/${action}`, input, signal);
        outcomes.push({ gid, response });
      } catch (error) {
        if (!(error instanceof ApiError) || (dryRun === true && isTransient(error))) throw error;
        outcomes.push({ gid, error });
      }
    }
  }
  return outcomes;
}

/** Transactions with the same outcome are listed together. */
function Outcomes({ outcomes, title }: { outcomes: readonly Outcome[]; title: string }) {
  const [words, jobWords] = [useWords(), useJobWords()];
  const textOf = ({ response, error }: Outcome): string => {
    if (response !== undefined) return [response.summary, ...response.warnings].join(' ');
    if (error === undefined) return words.notSent;
    return error.isOutcomeUnknown || error.message === '' ? words.unknown : error.message;
  };
  const notUndoneCount = outcomes.filter(
    (one) => isChanged(one) && one.response?.notUndone.count !== 0,
  ).length;
  return (
    <div className="stack">
      <strong>{title}</strong>
      {notUndoneCount > 0 && <Notice tone="bad">{jobWords.notUndone(notUndoneCount)}</Notice>}
      {[...new Set(outcomes.map(textOf))].map((text) => (
        <div key={text} className="small">
          <ul className="job-samples">
            {outcomes
              .filter((one) => textOf(one) === text)
              .map(({ gid }) => (
                <li key={gid}>
                  <UntrustedText mono text={gid} />
                </li>
              ))}
          </ul>
          <span className="muted">
            <ServerText text={text} />
          </span>
        </div>
      ))}
    </div>
  );
}

export function RepairSelection(props: {
  action: Action;
  gids: readonly string[];
  onRepaired: (gids: readonly string[]) => void;
  onClose: () => void;
}) {
  const { action, gids, onRepaired, onClose } = props;
  const [words, jobWords, repairWords] = [useWords(), useJobWords(), useRepairWords()];
  const isFinal = action !== 'retry';
  const changed = (outcomes: readonly Outcome[]): number => outcomes.filter(isChanged).length;
  return (
    <ChangeDialog<Order, readonly Outcome[]>
      title={words.onSelected[action]}
      send={(order, signal) => repairAll(action, order, signal)}
      input={{ gids }}
      pin={(previewed) => ({ previewed })}
      blocked={(outcomes) => (changed(outcomes) === 0 ? jobWords.nothingToDo : undefined)}
      preview={(outcomes) => (
        <Outcomes outcomes={outcomes} title={words.willChange(changed(outcomes), gids.length)} />
      )}
      command={(reason) =>
        `for gid in ${gids.map(quote).join(' ')}; do ${commandLine(`txn ${action}`, [], { reason })} -- "$gid"; done`
      }
      reason={isFinal ? 'required' : 'optional'}
      destructive={isFinal}
      confirmText={isFinal ? action : undefined}
      confirmLabel={repairWords.actions[action]}
      summary={(outcomes) =>
        [
          words.changed(changed(outcomes), gids.length),
          ...new Set(outcomes.flatMap(({ response }) => response?.warnings ?? [])),
        ]
          .slice(0, 1 + WARNINGS_SHOWN_MAX)
          .join(' ')
      }
      isPartial={(outcomes) => outcomes.some(({ response }) => response === undefined)}
      result={(outcomes) =>
        outcomes.every(isChanged) ? undefined : (
          <Outcomes outcomes={outcomes} title={words.changed(changed(outcomes), gids.length)} />
        )
      }
      onDone={(outcomes) => onRepaired(outcomes.filter(isChanged).map(({ gid }) => gid))}
      onClose={onClose}
    >
      <p>{words.selectionEffects[action]}</p>
    </ChangeDialog>
  );
}
