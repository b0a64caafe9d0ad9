// The user's identity and permissions, and the tokens.

import { Check, KeyRound, Lock, Plus, X } from 'lucide-react';
import { type ReactNode, useState } from 'react';
import { href, useDenial, useIdentity, useNow, useRead } from '../../data/index.ts';
import {
  Badge,
  Button,
  Card,
  Empty,
  Facts,
  Link,
  Notice,
  Page,
  QueryState,
  Table,
  Time,
  UntrustedText,
} from '../../ui/index.ts';
import { CreateDialog, RevokeDialog, RotateDialog, type Token } from './dialogs.tsx';
import { useWords } from './words.ts';
import './access.css';

type Change =
  | { readonly kind: 'create' }
  | { readonly kind: 'rotate' | 'revoke'; readonly name: string };

export default function AccessPage() {
  const words = useWords();
  const denial = useDenial('security:admin');
  const login = useRead('GET /v1/login', {}, { live: false });
  const [change, setChange] = useState<Change>();
  const close = () => setChange(undefined);
  return (
    <Page
      title={words.title}
      description={words.description}
      actions={
        <Button
          variant="primary"
          icon={Plus}
          permission="security:admin"
          onPress={() => setChange({ kind: 'create' })}
        >
          {words.create}
        </Button>
      }
    >
      {login.data?.profile === 'open' && (
        <Notice tone="warn" title={words.open}>
          {words.openHint}
        </Notice>
      )}
      <Identity />
      {denial === undefined ? (
        <Tokens onChange={setChange} />
      ) : (
        <Card title={words.tokens}>
          <Empty title={denial} icon={Lock} />
        </Card>
      )}
      {change?.kind === 'create' && <CreateDialog onClose={close} />}
      {change?.kind === 'rotate' && <RotateDialog name={change.name} onClose={close} />}
      {change?.kind === 'revoke' && <RevokeDialog name={change.name} onClose={close} />}
    </Page>
  );
}

function Identity() {
  const words = useWords();
  const { actor, permissions, expiresAtMs } = useIdentity();
  return (
    <Card title={words.you}>
      <Facts
        items={[
          [words.name, <UntrustedText key="name" text={actor.name} />],
          [words.role, actor.roles.join(', ')],
          [words.method, actor.method],
          [words.address, <UntrustedText key="address" text={actor.address} mono />],
          [words.expires, expiresAtMs === null ? words.never : <Time key="end" ms={expiresAtMs} />],
        ]}
      />
      <ul aria-label={words.may} className="permissions">
        {Object.entries(words.permissions).map(([permission, text]) => {
          const has = permissions.includes(permission);
          const Icon = has ? Check : Lock;
          return (
            <li
              key={permission}
              data-tone={has ? 'good' : 'neutral'}
              className={has ? undefined : 'muted'}
            >
              <Icon size={14} aria-hidden />
              <span className="sr-only">{has ? words.yes : words.no}</span>
              {text}
            </li>
          );
        })}
      </ul>
    </Card>
  );
}

function Tokens({ onChange }: { readonly onChange: (change: Change) => void }) {
  const words = useWords();
  const query = useRead('GET /v1/tokens', {});
  const actions = ({ name }: Token) => (
    <div className="row token-actions">
      {(['rotate', 'revoke'] as const).map((kind) => (
        <Button
          key={kind}
          small
          label={`${words[kind]} ${name}`}
          permission="security:admin"
          onPress={() => onChange({ kind, name })}
        >
          {words[kind]}
        </Button>
      ))}
    </div>
  );
  return (
    <QueryState query={query}>
      {({ tokens }) => (
        <Card title={words.tokens} flush>
          <TokenTable tokens={tokens} actions={actions} />
        </Card>
      )}
    </QueryState>
  );
}

function TokenTable({
  tokens,
  actions,
}: {
  readonly tokens: readonly Token[];
  readonly actions: (token: Token) => ReactNode;
}) {
  const words = useWords();
  return (
    <Table
      label={words.tokens}
      rows={tokens}
      rowKey={({ name }) => name}
      empty={
        <Empty title={words.none} icon={KeyRound}>
          {words.noneHint}
        </Empty>
      }
      columns={[
        {
          header: words.name,
          cell: ({ name }) => (
            <Link href={href('/audit', { actor: name })}>
              <UntrustedText text={name} mono />
            </Link>
          ),
        },
        {
          header: words.role,
          cell: ({ role, gidPrefix }) => (
            <>
              {role}
              {gidPrefix !== null && (
                <div className="muted small">
                  {words.prefix} <UntrustedText text={gidPrefix} mono />
                </div>
              )}
            </>
          ),
        },
        {
          header: words.created,
          cell: ({ createdAtMs, createdBy }) => (
            <>
              <Time ms={createdAtMs} /> · <UntrustedText text={createdBy} />
            </>
          ),
        },
        {
          header: words.rotated,
          cell: ({ rotatedAtMs }) => <Time ms={rotatedAtMs} />,
        },
        { header: words.expires, cell: (token) => <Expiry token={token} /> },
        { header: words.actions, align: 'end', cell: actions },
      ]}
    />
  );
}

function Expiry({ token: { expiresAtMs, previousExpiresAtMs } }: { readonly token: Token }) {
  const words = useWords();
  const nowMs = useNow();
  if (expiresAtMs !== null && expiresAtMs <= nowMs)
    return (
      <Badge tone="bad" icon={X}>
        {words.expired}
      </Badge>
    );
  return (
    <>
      {expiresAtMs === null ? words.never : <Time ms={expiresAtMs} />}
      {(previousExpiresAtMs ?? 0) > nowMs && (
        <div className="muted small">
          {words.oldSecret} <Time ms={previousExpiresAtMs} />
        </div>
      )}
    </>
  );
}
