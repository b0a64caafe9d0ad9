// The repairs of one transaction: their buttons, and their dialogs.

import { ArrowLeftRight, CheckCheck, Pencil, Play, Plus } from 'lucide-react';
import { useState } from 'react';
import type { ResponseOf } from '../../data/index.ts';
import {
  ActionDialog,
  Button,
  Checkbox,
  commandLine,
  Notice,
  Select,
  ServerText,
  Status,
  TextField,
  UntrustedText,
  visible,
} from '../../ui/index.ts';
import { useLanguage } from '../../words/index.ts';
import { useConsents } from '../jobs/consents.tsx';
import { ICONS, type JobRequest, VARIANTS } from '../jobs/start-job.tsx';
import { AcknowledgeDialog } from './acknowledge.tsx';
import { base64Of } from './curl.ts';
import { DiscardDialog } from './discard.tsx';
import { useJsonField } from './json-field.ts';
import type { Detail, Repairs, Row } from './model.ts';
import { useRestoreWords } from './restore-words.ts';
import { useWords } from './words.ts';

type Repaired = ResponseOf<'POST /v1/transactions/{gid}/retry'>;
export type Intent =
  | RepairIntent
  | { readonly action: 'acknowledge' }
  | { readonly action: 'discard' };
type RepairIntent =
  | { readonly action: JobRequest['action'] | 'release' | 'reverse'; readonly isCancel?: boolean }
  | { readonly action: 'edit-headers' }
  | { readonly action: 'add-branch' }
  | {
      readonly action: 'edit-branch' | 'resolve-branch';
      readonly row: Row;
      /** True for a step that the worker of a typed workflow runs, and whose result it gets. */
      readonly isStep?: boolean;
    };

export interface RepairProps {
  readonly repairs: Repairs | undefined;
  readonly onIntent: (intent: Intent) => void;
}

const ALL_ICONS = {
  ...ICONS,
  'edit-branch': Pencil,
  'edit-headers': Pencil,
  'resolve-branch': CheckCheck,
  'add-branch': Plus,
  release: Play,
  reverse: ArrowLeftRight,
};
const ALL_VARIANTS: Partial<Record<RepairIntent['action'], 'risky'>> = {
  ...VARIANTS,
  reverse: 'risky',
};
const PERMISSIONS = {
  retry: 'txn:operate',
  abort: 'txn:operate',
  'force-stop': 'txn:operate',
  restart: 'txn:operate',
  'resolve-branch': 'txn:operate',
  'edit-branch': 'payload:read',
  'edit-headers': 'payload:read',
  'add-branch': 'cluster:admin',
  release: 'cluster:admin',
  reverse: 'cluster:admin',
} as const;
/** A node lists at most this many branches that allow an action. For the others, the preview decides. */
const NAMED_MAX = 100;

/** For a typed workflow, an abort is called a cancellation. */
function useLabel(intent: RepairIntent): string {
  const words = useWords();
  if (intent.action === 'resolve-branch' && intent.row.op === 'signal') return words.rejectSignal;
  if (intent.action === 'resolve-branch' && intent.isStep && intent.row.status === 'succeed')
    return words.replaceResult;
  if (
    intent.action === 'resolve-branch' &&
    (intent.row.idempotencyKey !== undefined || intent.row.pivot === true)
  )
    return words.recordOutcome;
  if (intent.action === 'resolve-branch' && intent.isStep) return words.recordResult;
  return 'isCancel' in intent && intent.isCancel ? words.cancel : words.actions[intent.action];
}

export function RepairButton({
  intent,
  repairs,
  onIntent,
}: RepairProps & { intent: RepairIntent }) {
  const [words, label] = [useWords(), useLabel(intent)];
  const { whyNot, branches } =
    repairs?.actions.find(({ action }) => action === intent.action) ?? {};
  const isLeftOut =
    'row' in intent &&
    branches !== undefined &&
    branches.length < NAMED_MAX &&
    !branches.some(({ branchId, op }) => branchId === intent.row.branchId && op === intent.row.op);
  const reason = whyNot ?? (isLeftOut ? words.notThisCall : undefined);
  return (
    <Button
      small={'row' in intent}
      variant={ALL_VARIANTS[intent.action]}
      icon={ALL_ICONS[intent.action]}
      permission={PERMISSIONS[intent.action]}
      disabledReason={reason && visible(reason)}
      onPress={() => onIntent(intent)}
    >
      {label}
    </Button>
  );
}

function Effect({ response }: { response: Repaired }) {
  const { statusBefore, statusAfter, summary, warnings, notUndone } = response;
  const words = useWords();
  const isEnglish = useLanguage() === 'en';
  return (
    <div className="stack">
      {statusBefore !== statusAfter && (
        <div className="row">
          <Status value={statusBefore} /> → <Status value={statusAfter} />
        </div>
      )}
      <ServerText text={summary} />
      {!isEnglish && notUndone.count > 0 && (
        <Notice tone="bad">{words.notUndoneCount(notUndone.count)}</Notice>
      )}
      {warnings.map((warning) => (
        <Notice key={warning} tone="warn">
          <ServerText text={warning} />
        </Notice>
      ))}
    </div>
  );
}

/** A retry is not bound to its preview, so the toast has the actual effect, with its warnings. */
function useCommon(intent: RepairIntent, onClose: () => void) {
  const { action } = intent;
  const title = useLabel(intent);
  const destructive = action !== 'retry';
  const reason = destructive ? 'required' : 'optional';
  return {
    title,
    confirmLabel: title,
    preview: (response: Repaired) => <Effect response={response} />,
    summary: ({ summary, warnings }: Repaired) => (
      <ServerText text={[summary, ...warnings].join(' ')} />
    ),
    pin: ({ planHash }: Repaired) => (destructive ? { planHash } : {}),
    destructive,
    reason,
    onClose,
  } as const;
}

interface Props {
  readonly gid: string;
  readonly onClose: () => void;
}

export function RepairDialog({
  intent,
  ...props
}: Props & { intent: Intent; detail?: Detail | undefined }) {
  if (intent.action === 'discard') return <DiscardDialog {...props} />;
  return intent.action === 'acknowledge' ? (
    <AcknowledgeDialog {...props} />
  ) : (
    <Repair intent={intent} {...props} />
  );
}

function Repair({
  gid,
  intent,
  detail,
  onClose,
}: Props & { intent: RepairIntent; detail?: Detail | undefined }) {
  const isChild = detail?.parentGid !== undefined;
  const consents = useConsents({
    now: 'isCancel' in intent && intent.isCancel,
    despiteCleanup: intent.action === 'restart',
    rollBackParent: isChild && (intent.action === 'abort' || intent.action === 'force-stop'),
  });
  const common = useCommon(intent, onClose);
  if (intent.action === 'edit-headers') return <EditHeaders gid={gid} onClose={onClose} />;
  if (intent.action === 'add-branch')
    return <AddBranch gid={gid} isXa={detail?.type === 'xa'} onClose={onClose} />;
  if (!('row' in intent)) {
    const { action } = intent;
    return (
      <ActionDialog
        {...common}
        endpoint={`POST /v1/transactions/{gid}/${action}`}
        input={{ gid, ...consents.input }}
        confirmText={action === 'force-stop' ? gid : undefined}
        command={(reason) => commandLine(`txn ${action}`, [gid], { ...consents.flags, reason })}
      >
        <UntrustedText mono text={gid} />
        {consents.fields}
      </ActionDialog>
    );
  }
  if (intent.action === 'edit-branch') return <Edit gid={gid} row={intent.row} onClose={onClose} />;
  if (intent.row.op === 'signal')
    return <RejectSignal gid={gid} row={intent.row} onClose={onClose} />;
  return (
    <Resolve
      problem={
        intent.row.status === 'succeed' ? detail?.rows[0]?.attempts.at(-1)?.answer : undefined
      }
      gid={gid}
      row={intent.row}
      isStep={intent.isStep === true || intent.row.pivot === true}
      isChild={isChild}
      onClose={onClose}
    />
  );
}

function RejectSignal({ gid, row, onClose }: Props & { row: Row }) {
  const common = useCommon({ action: 'resolve-branch', row }, onClose);
  const { branchId, op } = row;
  return (
    <ActionDialog
      {...common}
      endpoint="POST /v1/transactions/{gid}/resolve-branch"
      input={{ gid, branchId, op, outcome: 'refused' }}
      command={(reason) =>
        commandLine('txn resolve', [gid, branchId, op], { outcome: 'refused', reason })
      }
    >
      <UntrustedText mono text={`${gid} ${branchId}`} />
    </ActionDialog>
  );
}

interface ResolveProps extends Props {
  readonly row: Row;
  readonly isStep: boolean;
  readonly isChild: boolean;
  /** What the worker has found wrong with the response that was recorded before. */
  readonly problem: string | null | undefined;
}

const OUTCOMES = ['succeeded', 'refused', 'not-done'] as const;
const UNCHOSEN = 'unchosen';

function Resolve({ gid, row, isStep, isChild, problem, onClose }: ResolveProps) {
  const words = useWords();
  const common = useCommon({ action: 'resolve-branch', row, isStep }, onClose);
  const { json, field } = useJsonField();
  // No outcome is a safe default.
  const [chosen, setChosen] = useState<(typeof OUTCOMES)[number] | typeof UNCHOSEN>(UNCHOSEN);
  const { branchId, op, idempotencyKey } = row;
  const isKeyed = idempotencyKey !== undefined;
  const isReplacement = row.status === 'succeed';
  const hasOutcomes = (isKeyed || isStep) && !isReplacement;
  const outcome = chosen === UNCHOSEN ? undefined : chosen;
  const consents = useConsents({ rollBackParent: isChild && outcome === 'refused' });
  const needsResponse = row.needsResponse === true && (!hasOutcomes || outcome === 'succeeded');
  const response = needsResponse ? json : undefined;
  const isComplete = needsResponse ? response !== undefined : !hasOutcomes || outcome !== undefined;
  const effect = isStep ? words.resultEffect : words.effects['resolve-branch'];
  return (
    <ActionDialog
      {...common}
      endpoint="POST /v1/transactions/{gid}/resolve-branch"
      input={isComplete ? { gid, branchId, op, outcome, response, ...consents.input } : undefined}
      command={(reason) =>
        commandLine('txn resolve', [gid, branchId, op], {
          outcome,
          response,
          ...consents.flags,
          reason,
        })
      }
    >
      <UntrustedText mono text={`${gid} ${branchId} ${op}`} />
      {!isReplacement && <p>{isKeyed ? words.askProvider : effect}</p>}
      {isKeyed && <UntrustedText mono text={idempotencyKey} />}
      {problem && (
        <Notice tone="warn" title={words.programError}>
          <UntrustedText mono text={problem} />
        </Notice>
      )}
      {hasOutcomes && (
        <Select
          label={words.keyedOutcome}
          value={chosen}
          options={([UNCHOSEN, ...OUTCOMES] as const)
            .filter((value) => value !== 'refused' || op === 'action')
            .filter((value) => value !== 'not-done' || isKeyed || row.pivot)
            .map((value) => ({ value, label: words.keyedOutcomes[value] }))}
          onChange={setChosen}
        />
      )}
      {consents.fields}
      {needsResponse && (
        <TextField
          mono
          multiline
          autoFocus
          label={words.response}
          description={isStep ? words.resultHint : words.responseHint}
          {...field}
        />
      )}
    </ActionDialog>
  );
}

/** A branch of a TCC or an XA transaction whose registration a restore has lost. */
function AddBranch({ gid, isXa, onClose }: Props & { isXa: boolean }) {
  const words = useRestoreWords().lostBranch;
  const common = useCommon({ action: 'add-branch' }, onClose);
  const [typed, setTyped] = useState({ branchId: '', confirm: '', cancel: '', url: '' });
  const [payload, setPayload] = useState('');
  const names = isXa ? (['url'] as const) : (['confirm', 'cancel'] as const);
  const branchId = typed.branchId.trim();
  const urls = Object.fromEntries(names.map((name) => [name, typed[name].trim()]));
  const isComplete = ![branchId, ...Object.values(urls)].includes('');
  return (
    <ActionDialog
      {...common}
      endpoint="POST /v1/transactions/{gid}/add-branch"
      input={isComplete ? { gid, branchId, ...urls, payloadBase64: base64Of(payload) } : undefined}
      command={(reason) =>
        commandLine('txn add-branch', [gid, branchId], { ...urls, payload, reason })
      }
    >
      <UntrustedText mono text={gid} />
      <p>{words.hint}</p>
      {(['branchId', ...names] as const).map((name) => (
        <TextField
          key={name}
          mono
          autoFocus={name === 'branchId'}
          label={words[name]}
          value={typed[name]}
          onChange={(text) => setTyped({ ...typed, [name]: text })}
        />
      ))}
      {!isXa && (
        <TextField mono multiline label={words.payload} value={payload} onChange={setPayload} />
      )}
    </ActionDialog>
  );
}

/** One header, of the transaction or of a step. */
function EditHeaders({ gid, onClose }: Props) {
  const words = useWords();
  const common = useCommon({ action: 'edit-headers' }, onClose);
  const [typedBranch, setBranch] = useState('');
  const [typedName, setName] = useState('');
  const [value, setValue] = useState('');
  const [removes, setRemoves] = useState(false);
  const [force, setForce] = useState(false);
  const [branchId, name] = [typedBranch.trim() || undefined, typedName.trim()];
  const headers = { [name]: removes ? null : value.trim() };
  // The command is copied and shared, so it has no value.
  const change = removes ? { remove: name } : { 'headers-file': 'FILE' };
  return (
    <ActionDialog
      {...common}
      endpoint="POST /v1/transactions/{gid}/edit-headers"
      input={name === '' || headers[name] === '' ? undefined : { gid, branchId, headers, force }}
      command={(reason) =>
        commandLine('txn edit-headers', [gid], { branch: branchId, ...change, force, reason })
      }
    >
      <UntrustedText mono text={gid} />
      <TextField mono autoFocus label={words.headerName} value={typedName} onChange={setName} />
      <Checkbox isSelected={removes} onChange={setRemoves}>
        {words.removeHeader}
      </Checkbox>
      {!removes && <TextField mono label={words.headerValue} value={value} onChange={setValue} />}
      <TextField
        mono
        label={words.headerBranch}
        description={words.headerBranchHint}
        value={typedBranch}
        onChange={setBranch}
      />
      <Checkbox isSelected={force} onChange={setForce}>
        {words.forceHeaders}
      </Checkbox>
    </ActionDialog>
  );
}

function Edit({ gid, row, onClose }: Props & { row: Row }) {
  const words = useWords();
  const common = useCommon({ action: 'edit-branch', row }, onClose);
  const [address, setAddress] = useState(row.url);
  const [payload, setPayload] = useState<string>();
  const [isForced, setIsForced] = useState(false);
  const force = (payload !== undefined && isForced) || undefined;
  const { branchId, op } = row;
  const url = [address, address.trim()].includes(row.url) ? undefined : address.trim();
  const input = { gid, branchId, op, url, payloadBase64: payload && base64Of(payload), force };
  return (
    <ActionDialog
      {...common}
      endpoint="POST /v1/transactions/{gid}/edit-branch"
      input={url === '' || payload === '' || (url ?? payload) === undefined ? undefined : input}
      command={(reason) =>
        commandLine('txn edit', [gid, branchId, op], { url, payload, force, reason })
      }
    >
      <UntrustedText mono text={`${gid} ${branchId} ${op}`} />
      <TextField
        mono
        autoFocus
        label="URL"
        description={words.effects['edit-branch']}
        value={address}
        onChange={setAddress}
      />
      <Checkbox
        isSelected={payload !== undefined}
        onChange={(replaces) => setPayload(replaces ? '' : undefined)}
      >
        {words.replacePayload}
      </Checkbox>
      {payload !== undefined && (
        <>
          <TextField
            mono
            multiline
            label={words.newPayload}
            value={payload}
            onChange={setPayload}
          />
          <Checkbox isSelected={isForced} onChange={setIsForced}>
            {words.force}
          </Checkbox>
        </>
      )}
    </ActionDialog>
  );
}
