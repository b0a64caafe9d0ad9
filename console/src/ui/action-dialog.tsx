// The confirmation dialog for every change.
//
// A change can only be sent while the preview of exactly its input is shown. It is sent once for each confirmation.

import { useMutation, useQuery } from '@tanstack/react-query';
import { type ReactNode, useEffect, useId, useRef, useState } from 'react';
import {
  ApiError,
  call,
  type EndpointName,
  type InputOf,
  type ResponseOf,
  refresh,
  useConnection,
} from '../data/index.ts';
import { Button } from './button.tsx';
import { CommandLine } from './copy.tsx';
import { visible } from './escaping.ts';
import { TextField } from './fields.tsx';
import { Notice } from './layout.tsx';
import { Modal } from './modal.tsx';
import { ErrorNotice, QueryState } from './query-state.tsx';
import { toast } from './toast.tsx';
import { useWords } from './words.ts';

const TYPING_PAUSE_MS = 250;
const REASON_LENGTH_MAX = 500;

interface ChangeProps<Input, Result> {
  readonly title: ReactNode;
  /** A change of endpoint needs a new preview. */
  readonly endpoint?: string;
  readonly send: (input: Input, signal?: AbortSignal) => Promise<Result>;
  /** The input is undefined while the fields are incomplete. */
  readonly input: Omit<Input, 'reason' | 'dryRun'> | undefined;
  readonly confirmLabel: string;
  readonly command: (reason: string) => string;
  /** Renders the dry run's response. Without it, no dry run is made. */
  readonly preview?: (response: Result) => ReactNode;
  /** Fields that bind the request to its preview. */
  readonly pin?: (response: Result) => Partial<Input>;
  /** Why this preview rules out the change, if it does. */
  readonly blocked?: (response: Result) => string | undefined;
  readonly reason?: 'optional' | 'required' | 'none';
  readonly destructive?: boolean;
  /** The text that must be typed before the change is sent. */
  readonly confirmText?: string;
  /** What must be read before the dialog closes. Without it, a success closes the dialog. */
  readonly result?: (response: Result, previewed: Result | undefined) => ReactNode;
  /** For the toast, if a success closes the dialog. */
  readonly summary?: (response: Result) => ReactNode;
  readonly isPartial?: (response: Result) => boolean;
  readonly onDone?: (response: Result) => void;
  readonly onClose: () => void;
  readonly children?: ReactNode;
}

function useDryRun<Input, Result>(
  { send, endpoint, input, preview, reason }: ChangeProps<Input, Result>,
  round: number,
) {
  const text = JSON.stringify(input ?? null);
  const [settled, setSettled] = useState(text);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [text]);
  // The reason does not affect the result, and a dry run does not record it.
  const dry = { ...input, dryRun: true, reason: reason === 'required' ? 'preview' : undefined };
  return useQuery({
    queryKey: [useId(), endpoint, text, round],
    queryFn: async ({ signal }) => ({ response: await send(dry as Input, signal) }),
    enabled: preview !== undefined && input !== undefined && settled === text,
  });
}

/** A name that is hard or impossible to type is replaced by a word. */
function typable(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  return visible(text) === text &&
    text.trim().replace(/\s+/g, ' ') === text &&
    text !== '' &&
    text.length <= 128
    ? text
    : 'yes';
}

function useAction<Input, Result>(
  props: ChangeProps<Input, Result>,
  onDone: (response: Result, previewed: Result | undefined) => void,
) {
  const [words, connection] = [useWords(), useConnection()];
  const [reason, setReason] = useState('');
  const [typed, setTyped] = useState('');
  const [round, setRound] = useState(0);
  const dryRun = useDryRun(props, round);
  const expected = typable(props.confirmText);
  const change = useMutation({
    mutationFn: (input: object) => props.send(input as Input),
    onSuccess: (response) => onDone(response, dryRun.data?.response),
    onError: () => {
      // The confirmed preview may be stale.
      setTyped('');
      setRound((before) => before + 1);
    },
    onSettled: refresh,
  });
  const isUnknown = change.error instanceof ApiError && change.error.isOutcomeUnknown;
  const disabledReason = [
    change.isPending && words.sending,
    isUnknown && words.unknown,
    connection.state === 'lost' && words.noAnswer,
    props.input === undefined && words.needsFields,
    props.preview && !dryRun.isSuccess && words.needsPreview,
    dryRun.data && props.blocked?.(dryRun.data.response),
    props.reason === 'required' && reason.trim() === '' && words.needsReason,
    expected !== undefined && typed.trim() !== expected && words.needsConfirmation,
  ].find((one) => typeof one === 'string');
  const request = {
    ...props.input,
    ...(dryRun.data && props.pin?.(dryRun.data.response)),
    reason: reason.trim() || undefined,
  };
  const checkAgain = (): void => {
    change.reset();
    setRound(round + 1);
  };
  return {
    reason,
    setReason,
    typed,
    setTyped,
    expected,
    dryRun,
    change,
    isUnknown,
    disabledReason,
    request,
    checkAgain,
  };
}

function Confirmation<Input, Result>(
  props: ChangeProps<Input, Result> & { action: ReturnType<typeof useAction<Input, Result>> },
) {
  const { input, reason = 'optional', action } = props;
  const { change, disabledReason } = action;
  const words = useWords();
  return (
    <>
      {reason !== 'none' && (
        <TextField
          label={words.reason}
          description={words.reasonHint[reason]}
          value={action.reason}
          onChange={action.setReason}
          maxLength={REASON_LENGTH_MAX}
        />
      )}
      {action.expected !== undefined && (
        <TextField
          label={words.confirm(action.expected)}
          mono
          value={action.typed}
          onChange={action.setTyped}
        />
      )}
      {input !== undefined && (
        <div className="field">
          <span className="field-label">{words.command}</span>
          <CommandLine line={props.command(action.reason.trim())} />
        </div>
      )}
      {change.isError && (
        <ErrorNotice
          error={change.error}
          action={
            action.isUnknown && (
              <Button small onPress={action.checkAgain}>
                {words.previewAgain}
              </Button>
            )
          }
        />
      )}
      <div className="modal-buttons">
        <span className="muted small" aria-live="polite">
          {change.isPending && words.sending}
        </span>
        <Button
          onPress={props.onClose}
          disabledReason={change.isPending ? words.sending : undefined}
        >
          {action.isUnknown ? words.close : words.cancel}
        </Button>
        <Button
          type="submit"
          variant={props.destructive ? 'danger' : 'primary'}
          disabledReason={disabledReason}
        >
          {props.confirmLabel}
        </Button>
      </div>
    </>
  );
}

function ActionForm<Input, Result>(
  props: ChangeProps<Input, Result> & {
    onResponse: (response: Result, previewed: Result | undefined) => void;
    isSending: { current: boolean };
  },
) {
  const { input, preview, children, isSending } = props;
  const words = useWords();
  const action = useAction(props, props.onResponse);
  const { change, disabledReason } = action;
  const submit = (): void => {
    if (disabledReason !== undefined || isSending.current) return;
    isSending.current = true;
    change.mutate(action.request, {
      onError: () => {
        isSending.current = false;
      },
    });
  };
  return (
    <form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        event.stopPropagation();
        submit();
      }}
    >
      {children && (
        <fieldset className="stack" disabled={change.isPending}>
          {children}
        </fieldset>
      )}
      {preview && (
        <section className="preview" aria-label={words.preview} aria-live="polite">
          <h3>{words.preview}</h3>
          {input === undefined ? (
            <p className="muted">{words.needsFields}</p>
          ) : (
            <QueryState query={action.dryRun}>
              {({ response }) => <div className="preview-body">{preview(response)}</div>}
            </QueryState>
          )}
        </section>
      )}
      <Confirmation {...props} action={action} />
    </form>
  );
}

export function ChangeDialog<Input, Result>(props: ChangeProps<Input, Result>) {
  const words = useWords();
  const [done, setDone] = useState<{ response: Result; previewed: Result | undefined }>();
  useEffect(() => toast.set(undefined), []);
  // A state update would be too late to stop a double click.
  const isSending = useRef(false);
  const close = (): void => {
    // The result of the change would be lost.
    if (done !== undefined || !isSending.current) props.onClose();
  };
  const finish = (response: Result, previewed: Result | undefined): void => {
    props.onDone?.(response);
    if (props.result?.(response, previewed) === undefined) {
      toast.set({ details: props.summary?.(response) });
      props.onClose();
    } else setDone({ response, previewed });
  };
  return (
    <Modal title={props.title} onClose={close} hasOwnButtons>
      {done === undefined ? (
        <ActionForm {...props} onResponse={finish} isSending={isSending} />
      ) : (
        <>
          <div role="alert">
            {props.isPartial?.(done.response) ? (
              <Notice tone="warn" title={words.partlyDone} />
            ) : (
              <Notice tone="good" title={words.done} />
            )}
          </div>
          {props.result?.(done.response, done.previewed)}
          <div className="modal-buttons">
            <Button variant="primary" autoFocus onPress={close}>
              {words.close}
            </Button>
          </div>
        </>
      )}
    </Modal>
  );
}

/** A change that is one request. */
export function ActionDialog<N extends EndpointName>(
  props: Omit<ChangeProps<InputOf<N>, ResponseOf<N>>, 'send' | 'endpoint'> & {
    readonly endpoint: N;
  },
) {
  return (
    <ChangeDialog<InputOf<N>, ResponseOf<N>>
      {...props}
      send={(input, signal) => call(props.endpoint, input, signal)}
    />
  );
}
