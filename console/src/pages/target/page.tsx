// One target: its health, limits and history.

import { Gauge, List, Pause, Play, RotateCw } from 'lucide-react';
import { useState } from 'react';
import { href, type ResponseOf, useParams, useRead } from '../../data/index.ts';
import {
  Button,
  ButtonLink,
  Card,
  Empty,
  Link,
  Page,
  QueryState,
  UntrustedText,
  visible,
} from '../../ui/index.ts';
import { AlertTable } from '../alerts/alert-table.tsx';
import { StartJob } from '../jobs/start-job.tsx';
import { LimitsDialog, PauseDialog, ResumeDialog } from '../targets/actions.tsx';
import { EgressVerdict } from '../targets/egress.tsx';
import { useWords as useTargetWords } from '../targets/words.ts';
import { Paths, Routes } from './routes.tsx';
import {
  Addresses,
  Connection,
  Errors,
  Figures,
  Limits,
  PastEvents,
  Verdict,
} from './sections.tsx';
import { useWords } from './words.ts';
import './target.css';

export default function TargetPage() {
  const words = useWords();
  const shared = useTargetWords();
  const [params] = useParams();
  const name = params.get('name') ?? '';
  if (name !== '') return <NamedTarget key={name} name={name} />;
  return (
    <Page title={shared.target} back={{ href: '/targets', label: shared.title }}>
      <Empty title={words.noName} />
    </Page>
  );
}

function NamedTarget({ name }: { readonly name: string }) {
  const words = useWords();
  const shared = useTargetWords();
  const query = useRead('GET /v1/targets/{target}', { target: name }, { everyMs: 2_000 });
  const [dialog, setDialog] = useState<'pause' | 'resume' | 'limits' | 'retry'>();
  const { data } = query;
  const target = data?.target ?? name;
  const toggle = data?.pause ? 'resume' : 'pause';
  const close = () => setDialog(undefined);
  return (
    <Page
      title={visible(target)}
      heading={<UntrustedText text={target} />}
      back={{ href: '/targets', label: shared.title }}
      actions={
        <>
          <ButtonLink href={href('/transactions', { target })} icon={List}>
            {words.transactions}
          </ButtonLink>
          <Button icon={RotateCw} permission="txn:operate" onPress={() => setDialog('retry')}>
            {words.retry}
          </Button>
          {data && (
            <Button icon={Gauge} permission="txn:operate" onPress={() => setDialog('limits')}>
              {shared.limits}
            </Button>
          )}
          {data && (
            <Button
              variant="primary"
              icon={data.pause ? Play : Pause}
              permission="txn:operate"
              onPress={() => setDialog(toggle)}
            >
              {shared[toggle]}
            </Button>
          )}
        </>
      }
    >
      <QueryState query={query}>{(shown) => <Sections {...shown} />}</QueryState>
      {dialog === 'retry' && (
        <StartJob action="retry" filter={{ target, stuck: true }} onClose={close} />
      )}
      {dialog === 'pause' && <PauseDialog target={target} onClose={close} />}
      {dialog === 'resume' && <ResumeDialog target={target} onClose={close} />}
      {dialog === 'limits' && data && (
        <LimitsDialog target={target} limits={data.limits} onClose={close} />
      )}
    </Page>
  );
}

function Sections(shown: ResponseOf<'GET /v1/targets/{target}'>) {
  const words = useWords();
  const shared = useTargetWords();
  return (
    <>
      <Verdict {...shown} />
      <Figures {...shown} />
      {shown.alerts.length > 0 && (
        <Card title={words.alerts} flush>
          <AlertTable alerts={shown.alerts} />
        </Card>
      )}
      <div className="target-cards">
        <Errors {...shown} />
        <Connection {...shown} />
        <Limits {...shown} />
        {shown.queue === undefined ? (
          <Card title={shared.egress}>
            <EgressVerdict url={urlOf(shown.target)} />
          </Card>
        ) : (
          <Card title={words.queue}>
            <Link href="/queues">{words.seeQueue}</Link>
          </Card>
        )}
      </div>
      <Paths {...shown} />
      <Routes {...shown} />
      <Addresses {...shown} />
      <PastEvents {...shown} />
    </>
  );
}

/** The name of a gRPC target is no URL without a method. The policy does not look at which one it is. */
function urlOf(target: string): string {
  return /^https?:/.test(target) ? target : `${target}/package.Service/Method`;
}
