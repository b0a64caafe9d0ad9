// The dialog that starts a job, and then follows it.
//
// As in the CLI (src/cli/commands/repairs.ts), a job is bound to its preview, and its id makes
// resending idempotent. An irreversible job changes only the transactions that the preview counted.

import { useQuery } from '@tanstack/react-query';
import { OctagonX, Repeat, RotateCw, Undo2 } from 'lucide-react';
import { useEffect, useState } from 'react';
import { call, href, type ResponseOf, useRead } from '../../data/index.ts';
import {
  ActionDialog,
  Button,
  commandLine,
  ErrorNotice,
  Link,
  Modal,
  Notice,
  NumberField,
  QueryState,
  ServerText,
  toast,
  UntrustedText,
} from '../../ui/index.ts';
import { useLanguage } from '../../words/index.ts';
import { Chips } from '../transactions/chips.tsx';
import { createdUntil, type Filter, fieldsOf, inputOf, optionsOf } from '../transactions/filter.ts';
import { ONCE } from '../transactions/reading.ts';
import { useConsents } from './consents.tsx';
import { Failures, JobProgress, JobSummary } from './progress.tsx';
import { useWords } from './words.ts';

export const ACTIONS = ['retry', 'abort', 'force-stop'] as const;
export const ICONS = { retry: RotateCw, abort: Undo2, 'force-stop': OctagonX, restart: Repeat };
export const VARIANTS = {
  retry: undefined,
  abort: 'risky',
  'force-stop': 'risky',
  restart: 'risky',
} as const;
const DEFAULT_RATE = 500;

export interface JobRequest {
  readonly action: (typeof ACTIONS)[number] | 'restart';
  readonly filter: Filter;
}

/** `randomUUID` is missing where the console is served without TLS. */
function newId(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(6)), (byte) =>
    byte.toString(16).padStart(2, '0'),
  ).join('');
}

export function StartJob({ action, filter, onClose }: JobRequest & { onClose: () => void }) {
  const words = useWords();
  const [id] = useState(newId);
  const [rate, setRate] = useState<number | null>(DEFAULT_RATE);
  const [started, setStarted] = useState<{ previewCount: number | undefined }>();
  const isFinal = action !== 'retry';
  const consents = useConsents({ now: action === 'abort', despiteCleanup: action === 'restart' });
  const clock = useQuery({
    ...ONCE,
    queryKey: ['time of a preview', id],
    queryFn: ({ signal }) => call('GET /v1/transactions', { limit: 1 }, signal),
    enabled: isFinal,
  });
  const bound = isFinal ? clock.data && createdUntil(filter, clock.data.nowMs) : filter;
  const ratePerSecond = rate ?? undefined;
  // A job that has started is not done, so it gets a dialog of its own.
  if (started) return <Started id={id} action={action} {...started} onClose={onClose} />;
  return (
    <ActionDialog
      title={words.titles[action]}
      endpoint="POST /v1/jobs"
      input={
        bound === undefined || rate === null
          ? undefined
          : {
              action,
              ...consents.input,
              ...inputOf(bound),
              all: fieldsOf(filter).length === 0,
              id,
              ratePerSecond,
            }
      }
      pin={({ count, notUndoneCount, planHash }) => ({
        planHash,
        countMax: isFinal ? count : undefined,
        notUndoneMax: notUndoneCount,
      })}
      blocked={({ count }) => (count === 0 ? words.nothingToDo : undefined)}
      preview={(response) => <Preview response={response} />}
      command={(reason) =>
        commandLine(`txn ${action}`, [], {
          ...optionsOf(bound ?? filter),
          ...consents.flags,
          rate: ratePerSecond === DEFAULT_RATE ? undefined : ratePerSecond,
          'job-id': id,
          reason,
        })
      }
      reason={isFinal ? 'required' : 'optional'}
      destructive={isFinal}
      confirmText={isFinal ? action : undefined}
      confirmLabel={words.start}
      result={(_response, previewed) => {
        // Called as the response arrives. The dialog above then replaces this one.
        setStarted({ previewCount: previewed?.count });
        return null;
      }}
      onClose={onClose}
    >
      <p>{words.effects[action]}</p>
      <Chips filter={filter} />
      {consents.fields}
      {clock.error !== null && <ErrorNotice error={clock.error} />}
      <NumberField label={words.rate} min={1} max={10_000} value={rate} onChange={setRate} />
    </ActionDialog>
  );
}

function Preview({ response }: { response: ResponseOf<'POST /v1/jobs'> }) {
  const { count, notUndoneCount, summary, samples } = response;
  const words = useWords();
  const isEnglish = useLanguage() === 'en';
  return (
    <div className="stack">
      <strong>{isEnglish ? <ServerText text={summary} /> : words.matching(count)}</strong>
      {!isEnglish && <ServerText text={summary} />}
      {notUndoneCount > 0 && <Notice tone="bad">{words.notUndone(notUndoneCount)}</Notice>}
      {[...new Set(samples.map((sample) => sample.summary))].map((outcome) => (
        <div key={outcome} className="small">
          <ul className="job-samples" aria-label={words.samples}>
            {samples
              .filter((sample) => sample.summary === outcome)
              .map(({ gid }) => (
                <li key={gid}>
                  <UntrustedText mono text={gid} />
                </li>
              ))}
          </ul>
          <span className="muted">
            <ServerText text={outcome} />
          </span>
        </div>
      ))}
      {count > samples.length && (
        <span className="small muted">{words.andMore(count - samples.length)}</span>
      )}
    </div>
  );
}

interface StartedProps extends Pick<JobRequest, 'action'> {
  readonly id: string;
  readonly previewCount: number | undefined;
  readonly onClose: () => void;
}

/** Follows a job, and closes the dialog when it has ended without a failure. */
function Started({ id, action, previewCount, onClose }: StartedProps) {
  const words = useWords();
  const query = useRead('GET /v1/jobs/{id}', { id }, { everyMs: 1_000 });
  const { data } = query;
  useEffect(() => {
    if (data?.status !== 'done' || data.failed > 0) return;
    toast.set({ details: <JobSummary job={data} previewCount={previewCount} /> });
    onClose();
  }, [data, previewCount, onClose]);
  return (
    <Modal title={words.titles[action]} onClose={onClose} hasOwnButtons>
      <div className="stack">
        <QueryState query={query}>
          {(job) => (
            <>
              <JobProgress job={job} previewCount={previewCount} />
              {job.failed > 0 && <Failures job={job} limit={5} />}
            </>
          )}
        </QueryState>
        <Link href={href('/job', { id })}>{words.openJob}</Link>
        <div className="modal-buttons">
          <Button variant="primary" autoFocus onPress={onClose}>
            {words.close}
          </Button>
        </div>
      </div>
    </Modal>
  );
}
