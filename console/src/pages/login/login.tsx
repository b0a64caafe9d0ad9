// The login. A token is exchanged for a cookie that scripts cannot read, and is never stored.

import { useMutation } from '@tanstack/react-query';
import { Building2, Laptop } from 'lucide-react';
import { useEffect, useState } from 'react';
import { heldToken, identity } from '../../data/call.ts';
import type { Identity } from '../../data/identity.ts';
import { ApiError, call, href, navigate, useRead } from '../../data/index.ts';
import logo from '../../logo.svg';
import { DisplayMenu } from '../../shell/menus.tsx';
import { useStore } from '../../store.ts';
import {
  Button,
  Card,
  ErrorNotice,
  Notice,
  Page,
  QueryState,
  ServerText,
  TextField,
} from '../../ui/index.ts';
import { hasLoginEnded } from './ended.ts';
import { isProviderReturn, ownPage } from './return.ts';
import { useWords } from './words.ts';

const NEXT_KEY = 'assent.next';

function nextPage(): string {
  return ownPage(new URLSearchParams(location.search).get('next'));
}

function enter(who: Identity, token?: string): void {
  heldToken.set(token);
  identity.set(who);
  navigate(nextPage(), { replace: true });
}

async function enterByToken(token: string): Promise<void> {
  try {
    enter(await call('POST /v1/login', {}, undefined, token));
  } catch (error) {
    if (!(error instanceof ApiError) || [0, 401, 403, 429].includes(error.status)) throw error;
    // A cookie needs a quorum and a finalized upgrade, but the console is needed most without them.
    enter(await call('GET /v1/whoami', {}, undefined, token), token);
  }
}

async function goToProvider(): Promise<void> {
  const { url } = await call('POST /v1/login/oidc', {});
  sessionStorage.setItem(NEXT_KEY, nextPage());
  location.assign(url);
}

function TokenForm({
  busy,
  isMain,
  onToken,
}: {
  busy: string | undefined;
  isMain: boolean;
  onToken: (token: string) => void;
}) {
  const words = useWords();
  const [text, setText] = useState('');
  const token = text.trim();
  const error = /^[ -~]*$/.test(token) ? undefined : words.notToken;
  const disabledReason = token === '' ? words.needsToken : (error ?? busy);
  return (
    <form
      className="stack"
      onSubmit={(event) => {
        event.preventDefault();
        if (disabledReason === undefined) onToken(token);
      }}
    >
      <TextField
        label={words.token}
        type="password"
        mono
        description={words.tokenHint}
        error={error}
        value={text}
        onChange={setText}
        autoFocus={isMain}
      />
      <Button
        type="submit"
        variant={isMain ? 'primary' : undefined}
        disabledReason={disabledReason}
      >
        {words.title}
      </Button>
    </form>
  );
}

function Failure({ error }: { error: Error }) {
  const words = useWords();
  if (!(error instanceof ApiError)) return <ErrorNotice error={error} />;
  // Unlike a change, a login can simply be tried again if its outcome is unknown.
  if (error.status !== 401)
    return <ErrorNotice error={new ApiError(error.code, error.status, error.message)} />;
  return (
    <div role="alert">
      <Notice tone="bad" title={words.refused}>
        <ServerText text={error.message} />
      </Notice>
    </div>
  );
}

function EndedNotice() {
  const words = useWords();
  if (!useStore(hasLoginEnded)) return null;
  return (
    <div role="alert">
      <Notice tone="warn" title={words.ended}>
        {words.endedHint}
      </Notice>
    </div>
  );
}

export function Login() {
  const words = useWords();
  const offer = useRead('GET /v1/login', {});
  const [arrival] = useState(() => new URLSearchParams(location.search));
  const login = useMutation({ mutationFn: (way: () => Promise<void>) => way() });
  const { mutate: attempt, error, isPending, isIdle } = login;
  useEffect(() => {
    if (!isProviderReturn(arrival)) return;
    // The code must not stay in the history of the browser.
    navigate(href('/login', { next: sessionStorage.getItem(NEXT_KEY) }), { replace: true });
    const [code, state] = [arrival.get('code'), arrival.get('state')];
    if (code && state)
      attempt(() => call('POST /v1/login/oidc/finish', { code, state }).then(enter));
  }, [arrival, attempt]);
  const busy = isPending ? words.busy : undefined;
  return (
    <main className="door">
      <div className="door-head">
        <span className="brand">
          <img src={logo} alt="" />
          Assent
        </span>
        <DisplayMenu />
      </div>
      <Card>
        <Page title={words.title} description={words.description}>
          {isIdle && <EndedNotice />}
          {error && <Failure error={error} />}
          {isIdle && arrival.has('error') && (
            <div role="alert">
              <Notice tone="bad" title={words.providerRefused} />
            </div>
          )}
          <QueryState query={offer}>
            {({ ways }) => (
              <>
                {ways.includes('oidc') && (
                  <Button
                    variant="primary"
                    icon={Building2}
                    disabledReason={busy}
                    onPress={() => attempt(goToProvider)}
                  >
                    {words.oidc}
                  </Button>
                )}
                {ways.includes('local') && !identity.get()?.csrf && !heldToken.get() && (
                  <Button
                    icon={Laptop}
                    disabledReason={busy}
                    onPress={() => attempt(() => call('GET /v1/whoami', {}).then(enter))}
                  >
                    {words.local}
                  </Button>
                )}
                {ways.length > 1 && <div className="door-or muted small">{words.or}</div>}
                <TokenForm
                  busy={busy}
                  isMain={!ways.includes('oidc')}
                  onToken={(token) => attempt(() => enterByToken(token))}
                />
              </>
            )}
          </QueryState>
        </Page>
      </Card>
    </main>
  );
}
