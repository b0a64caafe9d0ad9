// The dialogs that create, rotate and revoke tokens. A secret lives only as long as its dialog.

import { useState } from 'react';
import { type ResponseOf, useIdentity } from '../../data/index.ts';
import {
  ActionDialog,
  CopyButton,
  commandLine,
  Facts,
  Notice,
  type Period,
  PeriodSelect,
  periodMs,
  Segments,
  TextField,
  Time,
  UntrustedText,
  Warnings,
} from '../../ui/index.ts';
import { useWords } from './words.ts';
export type Token = ResponseOf<'GET /v1/tokens'>['tokens'][number];

interface Props {
  readonly name: string;
  readonly onClose: () => void;
}

const ROLES = ['viewer', 'operator', 'admin', 'service'] as const;
const LIFETIMES = ['1d', '7d', '30d', '90d', '365d'] as const;

function TokenFacts({ token }: { readonly token: Token }) {
  const words = useWords();
  return (
    <Facts
      items={[
        [words.name, <UntrustedText key="name" text={token.name} mono />],
        [words.role, token.role],
        [
          words.expires,
          token.expiresAtMs === null ? (
            words.never
          ) : (
            <Time key="end" ms={token.expiresAtMs} absolute />
          ),
        ],
      ]}
    />
  );
}

function Secret({ secret }: { readonly secret: string | null }) {
  const words = useWords();
  if (secret === null) return null;
  return (
    <div className="stack">
      <Notice tone="warn">{words.once}</Notice>
      <div className="token-secret">
        <code className="mono">{secret}</code>
        <CopyButton text={secret} label={words.copy} />
      </div>
    </div>
  );
}

export function CreateDialog({ onClose }: Pick<Props, 'onClose'>) {
  const words = useWords();
  const [name, setName] = useState('');
  const [role, setRole] = useState<Token['role']>('viewer');
  const [prefix, setPrefix] = useState('');
  const [lifetime, setLifetime] = useState<Period | undefined>('90d');
  const gidPrefix = role === 'service' && prefix !== '' ? prefix : undefined;
  return (
    <ActionDialog
      title={words.create}
      endpoint="POST /v1/tokens"
      input={name === '' ? undefined : { name, role, gidPrefix, expiresInMs: periodMs(lifetime) }}
      confirmLabel={words.confirmCreate}
      onClose={onClose}
      command={(reason) =>
        commandLine('token create', [name], {
          role,
          'gid-prefix': gidPrefix,
          'expires-in': lifetime,
          reason,
        })
      }
      preview={({ token }) => <TokenFacts token={token} />}
      result={({ secret }) => <Secret secret={secret} />}
    >
      <TextField
        label={words.name}
        description={words.nameHint}
        value={name}
        onChange={setName}
        mono
        autoFocus
      />
      <Segments
        label={words.role}
        value={role}
        onChange={setRole}
        options={ROLES.map((value) => ({ value, label: value }))}
      />
      <p className="muted small">{words.roles[role]}</p>
      {role === 'service' && (
        <TextField
          label={words.prefix}
          description={words.prefixHint}
          value={prefix}
          onChange={setPrefix}
          mono
        />
      )}
      <PeriodSelect
        label={words.lifetime}
        none={words.never}
        periods={LIFETIMES}
        value={lifetime}
        onChange={setLifetime}
      />
    </ActionDialog>
  );
}

export function RotateDialog({ name, onClose }: Props) {
  const words = useWords();
  const isOwn = useIdentity().actor.name === name;
  const [grace, setGrace] = useState<Period | undefined>('1h');
  const [lifetime, setLifetime] = useState<Period>();
  return (
    <ActionDialog
      title={words.rotateTitle}
      endpoint="POST /v1/tokens/{name}/rotate"
      input={{ name, graceMs: periodMs(grace) ?? 0, expiresInMs: periodMs(lifetime) }}
      confirmLabel={words.rotate}
      onClose={onClose}
      command={(reason) =>
        commandLine('token rotate', [name], {
          grace: grace ?? '0s',
          'expires-in': lifetime,
          reason,
        })
      }
      blocked={() => (isOwn && grace === undefined ? words.ownNeedsGrace : undefined)}
      preview={({ token }) => <TokenFacts token={token} />}
      result={({ secret }) => <Secret secret={secret} />}
    >
      {isOwn && <Notice tone="warn">{words.own}</Notice>}
      <PeriodSelect
        label={words.grace}
        none={words.noGrace}
        periods={['5m', '1h', '1d', '7d']}
        value={grace}
        onChange={setGrace}
      />
      <PeriodSelect
        label={words.lifetime}
        none={words.sameLifetime}
        periods={LIFETIMES}
        value={lifetime}
        onChange={setLifetime}
      />
    </ActionDialog>
  );
}

export function RevokeDialog({ name, onClose }: Props) {
  const words = useWords();
  const isOwn = useIdentity().actor.name === name;
  return (
    <ActionDialog
      title={words.revokeTitle}
      endpoint="POST /v1/tokens/{name}/revoke"
      input={{ name }}
      confirmLabel={words.revoke}
      destructive
      confirmText={name}
      onClose={onClose}
      command={(reason) => commandLine('token revoke', [name], { reason })}
      preview={({ token, warnings }) => (
        <>
          <TokenFacts token={token} />
          <Warnings warnings={warnings} />
        </>
      )}
    >
      <p>{words.revokeEffect}</p>
      {isOwn && <Notice tone="warn">{words.own}</Notice>}
    </ActionDialog>
  );
}
