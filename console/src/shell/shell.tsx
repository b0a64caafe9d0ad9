// The layout around every page.

import { Activity, Menu, RefreshCw, TriangleAlert, Unplug } from 'lucide-react';
import { useEffect, useState } from 'react';
import { followEvents } from '../data/events.ts';
import { type ResponseOf, useConnection, useDenial, useRead } from '../data/index.ts';
import logo from '../logo.svg';
import { Badge, Button, ButtonLink, Link, Modal, Notice, Toast } from '../ui/index.ts';
import { useFormat } from '../words/index.ts';
import { AccountMenu, DisplayMenu } from './menus.tsx';
import { Navigation } from './navigation.tsx';
import { Routes } from './routes.tsx';
import { Search } from './search.tsx';
import { useWords } from './words.ts';

const BADGES = {
  live: { tone: 'good', icon: Activity },
  connecting: { tone: 'neutral', icon: RefreshCw },
  polling: { tone: 'info', icon: RefreshCw },
  stale: { tone: 'warn', icon: TriangleAlert },
  lost: { tone: 'bad', icon: Unplug },
} as const;

function Banners({
  node,
  isStale,
}: {
  node: ResponseOf<'GET /v1/node'> | undefined;
  isStale: boolean;
}) {
  const [words, format] = [useWords(), useFormat()];
  const { lostSinceMs } = useConnection();
  if (lostSinceMs !== null)
    return (
      <Notice tone="bad" title={words.lost}>
        {words.lostHint(format.clock(lostSinceMs))}
      </Notice>
    );
  const action = (
    <ButtonLink small href="/cluster">
      {words.goTo(words.pages.cluster)}
    </ButtonLink>
  );
  const isUpgrading =
    node?.phase === 'running' &&
    node.clusterVersion !== undefined &&
    node.clusterVersion < node.clusterVersionMax;
  return (
    <>
      {isStale && (
        <Notice tone="bad" title={words.noMajority} action={action}>
          {words.noMajorityHint}
        </Notice>
      )}
      {node?.quarantined && (
        <Notice tone="forced" title={words.quarantine} action={action}>
          {words.quarantineHint}
        </Notice>
      )}
      {isUpgrading && !isStale && (
        <Notice tone="info" title={words.upgrade} action={action}>
          {words.upgradeHint}
        </Notice>
      )}
    </>
  );
}

export function Shell() {
  const words = useWords();
  const mayRead = useDenial('txn:read') === undefined;
  const node = useRead('GET /v1/node', {}, { enabled: mayRead, everyMs: 3_000 }).data;
  const overview = useRead('GET /v1/overview', {}, { enabled: mayRead }).data;
  const connection = useConnection().state;
  const [isMenuOpen, setMenuOpen] = useState(false);
  useEffect(() => (mayRead ? followEvents() : undefined), [mayRead]);
  const state = connection !== 'lost' && overview?.stale ? 'stale' : connection;
  const stuckCount = overview?.stuck.count ?? 0;
  const closeMenu = (): void => setMenuOpen(false);
  return (
    <div className="shell">
      <header className="shell-head">
        <a className="skip button" href="#content">
          {words.skip}
        </a>
        <div className="sidebar">
          <Link href="/" className="brand">
            <img src={logo} alt="" />
            Assent
          </Link>
          <Navigation stuckCount={stuckCount} />
          <span className="sidebar-version muted small">{node?.version}</span>
        </div>
        <div className="topbar">
          <span className="menu-button">
            <Button
              variant="quiet"
              icon={Menu}
              label={words.menu}
              onPress={() => setMenuOpen(true)}
            />
          </span>
          <Search />
          <span className="connection" data-state={state}>
            {node && <span className="muted small hide-sm">{words.node(node.nodeId)}</span>}
            {mayRead && <Badge {...BADGES[state]}>{words.connection[state]}</Badge>}
          </span>
          <DisplayMenu />
          <AccountMenu />
        </div>
        <div className="banners" aria-live="assertive">
          <Banners node={node} isStale={state === 'stale'} />
        </div>
      </header>
      <main id="content" tabIndex={-1} data-old={state === 'lost' || undefined}>
        <Routes />
        <Toast />
      </main>
      {isMenuOpen && (
        <Modal title={node ? `Assent · ${words.node(node.nodeId)}` : 'Assent'} onClose={closeMenu}>
          <Navigation stuckCount={stuckCount} onChoose={closeMenu} />
        </Modal>
      )}
    </div>
  );
}
