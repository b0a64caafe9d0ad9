// The page at /NAME is the default export of pages/NAME/page.tsx.

import { Compass } from 'lucide-react';
import { Component, type ComponentType, type ReactNode } from 'react';
import { useLocation } from 'wouter';
import { pagePath, useConnection, useParams } from '../data/index.ts';
import { createStore, useStore } from '../store.ts';
import { Button, ButtonLink, Card, Empty, Loading, Notice, Page, ServerText } from '../ui/index.ts';
import { useWords } from './words.ts';

const LOADERS = import.meta.glob<ComponentType>('../pages/*/page.tsx', { import: 'default' });
/** A change of this parameter remounts the page, so that no state or open dialog carries over. */
const SUBJECTS: Readonly<Record<string, string>> = {
  '/transaction': 'gid',
  '/job': 'id',
  '/schedule': 'id',
  '/target': 'name',
};

const pages = createStore<Readonly<Record<string, ComponentType | undefined>>>({});

function fileOf(path: string): string {
  return `../pages${path === '/' ? '/overview' : path}/page.tsx`;
}

async function load(file: string): Promise<void> {
  if (file in pages.get()) return;
  const page = await LOADERS[file]?.().catch((error: unknown) => () => <ErrorPage error={error} />);
  pages.set({ ...pages.get(), [file]: page });
}

/** Loads the requested page first, then prefetches the rest in case the node goes down. */
export async function loadPages(): Promise<void> {
  await load(fileOf(pagePath()));
  await Promise.all(Object.keys(LOADERS).map(load));
}

function ErrorPage({ error }: { error: unknown }) {
  const words = useWords();
  const isLost = useConnection().state === 'lost';
  const reload = (
    <Button disabledReason={isLost ? words.lost : undefined} onPress={() => location.reload()}>
      {words.reload}
    </Button>
  );
  return (
    <Page title={words.broken}>
      <Notice tone="bad" title={words.brokenHint} action={reload}>
        <ServerText text={String(error)} />
      </Notice>
    </Page>
  );
}

export class Boundary extends Component<{ children: ReactNode }, { error?: unknown }> {
  override state: { error?: unknown } = {};

  static getDerivedStateFromError(error: unknown) {
    return { error };
  }

  override render() {
    return 'error' in this.state ? <ErrorPage error={this.state.error} /> : this.props.children;
  }
}

function NotFound() {
  const words = useWords();
  return (
    <Page title={words.notFound}>
      <Card>
        <Empty icon={Compass} title={words.notFoundHint}>
          <ButtonLink href="/">{words.goTo(words.pages.overview)}</ButtonLink>
        </Empty>
      </Card>
    </Page>
  );
}

export function Routes() {
  const [[path], [params]] = [useLocation(), useParams()];
  const file = fileOf(path);
  const Shown = useStore(pages)[file] ?? (file in LOADERS ? Loading : NotFound);
  return (
    <Boundary key={`${path} ${params.get(SUBJECTS[path] ?? '') ?? ''}`}>
      <Shown />
    </Boundary>
  );
}
