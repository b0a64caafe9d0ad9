// The page of one transaction.

import { useQuery } from '@tanstack/react-query';
import { SearchX } from 'lucide-react';
import { useState } from 'react';
import { Redirect } from 'wouter';
import { ApiError, call, href, searchPrefixOf, useParams, useRead } from '../../data/index.ts';
import {
  ButtonLink,
  Card,
  CopyButton,
  Empty,
  ErrorNotice,
  LabelLinks,
  NameLink,
  Page,
  QueryState,
  ServerText,
  UntrustedText,
  visible,
} from '../../ui/index.ts';
import { ACTIONS } from '../jobs/start-job.tsx';
import { LIVE } from '../transactions/reading.ts';
import { AcknowledgeButton } from './acknowledge.tsx';
import { type Intent, RepairButton, RepairDialog, type RepairProps } from './actions.tsx';
import { WorkflowData } from './call.tsx';
import { DiscardButton } from './discard.tsx';
import { EraseButton } from './erase.tsx';
import { Explanation } from './explanation.tsx';
import { AuditRecords, RepairList } from './history.tsx';
import { type Detail, isTypedWorkflow } from './model.ts';
import { PauseButton } from './pause.tsx';
import { WorkflowProgress } from './progress.tsx';
import { Recap } from './recap.tsx';
import { withAllRows } from './row-pages.ts';
import { SignalButton, Signals } from './signals.tsx';
import { Steps } from './steps.tsx';
import { useWords } from './words.ts';
import { WorkflowSteps } from './workflow-steps.tsx';
import './transaction.css';

/** These apply only after a restore, so they are hidden otherwise. */
const RESTORE_ACTIONS = ['add-branch', 'release', 'reverse'] as const;

/** If there is no such transaction, or it lacks records, returns what the cluster says of its gid. */
async function readAllRows(gid: string, signal: AbortSignal): Promise<Detail | ApiError> {
  try {
    return await withAllRows((fromRow) =>
      call('GET /v1/transactions/{gid}', { gid, fromRow }, signal),
    );
  } catch (error) {
    if (error instanceof ApiError && ['NO_SUCH_THING', 'INTERNAL'].includes(error.code))
      return error;
    throw error;
  }
}

export default function TransactionPage() {
  const gid = useParams()[0].get('gid') ?? '';
  return gid === '' ? <Redirect to="/transactions" replace /> : <Transaction key={gid} gid={gid} />;
}

function Transaction({ gid }: { gid: string }) {
  const words = useWords();
  const [intent, onIntent] = useState<Intent>();
  const query = useQuery({
    ...LIVE,
    queryKey: ['GET /v1/transactions/{gid}', { gid }, 'whole'],
    queryFn: ({ signal }) => readAllRows(gid, signal),
  });
  const found = query.data instanceof ApiError ? undefined : query.data;
  const exists = found !== undefined;
  const isTyped = exists && isTypedWorkflow(found);
  const repairs = useRead('GET /v1/transactions/{gid}/repairs', { gid }, { enabled: exists });
  const repairProps = { repairs: repairs.data, onIntent };
  return (
    <Page
      title={visible(gid)}
      heading={<UntrustedText mono text={gid} />}
      description={exists && <Naming detail={found} />}
      back={{ href: '/transactions', label: words.back }}
      actions={exists && <Actions detail={found} repairProps={repairProps} />}
    >
      <QueryState query={query}>
        {(detail) =>
          detail instanceof ApiError ? (
            <Missing gid={gid} error={detail} onDiscard={() => onIntent({ action: 'discard' })} />
          ) : (
            <>
              <Explanation detail={detail} />
              <Recap detail={detail} />
              {isTyped ? (
                <Workflow detail={detail} repairProps={repairProps} />
              ) : (
                <Steps detail={detail} repairProps={repairProps} />
              )}
              <div className="grid">
                <Card title={words.repairs}>
                  <QueryState query={repairs}>
                    {(response) => <RepairList repairs={response.repairs} />}
                  </QueryState>
                </Card>
                <AuditRecords gid={gid} repairs={repairs.data?.repairs} />
              </div>
            </>
          )
        }
      </QueryState>
      {intent !== undefined && (
        <RepairDialog
          gid={gid}
          detail={found}
          intent={intent}
          onClose={() => onIntent(undefined)}
        />
      )}
    </Page>
  );
}

function Actions({ detail, repairProps }: { detail: Detail; repairProps: RepairProps }) {
  const words = useWords();
  const isTyped = isTypedWorkflow(detail);
  const isPossible = (action: string) =>
    repairProps.repairs?.actions.some((one) => one.action === action && one.possible);
  return (
    <>
      <CopyButton text={detail.gid} label={words.copy('gid')} />
      {repairProps.repairs?.canAcknowledge === true && (
        <AcknowledgeButton onPress={() => repairProps.onIntent({ action: 'acknowledge' })} />
      )}
      {RESTORE_ACTIONS.filter(isPossible).map((action) => (
        <RepairButton key={action} intent={{ action }} {...repairProps} />
      ))}
      {isTyped && detail.status === 'failed' && (
        <RepairButton intent={{ action: 'restart' }} {...repairProps} />
      )}
      <PauseButton detail={detail} />
      {isTyped && <SignalButton detail={detail} />}
      <RepairButton intent={{ action: 'edit-headers' }} {...repairProps} />
      {ACTIONS.map((action) => (
        <RepairButton
          key={action}
          intent={{ action, isCancel: isTyped && action === 'abort' }}
          {...repairProps}
        />
      ))}
      <EraseButton detail={detail} />
    </>
  );
}

function Workflow({ detail, repairProps }: { detail: Detail; repairProps: RepairProps }) {
  return (
    <>
      <WorkflowSteps detail={detail} repairProps={repairProps} />
      <div className="grid">
        <WorkflowProgress detail={detail} />
        <Signals detail={detail} repairProps={repairProps} />
        <WorkflowData detail={detail} />
      </div>
    </>
  );
}

function Naming({ detail: { name, labels } }: { detail: Detail }) {
  return (
    <div className="row">
      {name !== null && <NameLink name={name} />}
      <LabelLinks labels={labels} />
    </div>
  );
}

function Missing({
  gid,
  error,
  onDiscard,
}: {
  gid: string;
  error: ApiError;
  onDiscard: () => void;
}) {
  const words = useWords();
  const { code, message } = error;
  // The preview of a discard says whether missing records are the cause.
  if (code === 'INTERNAL')
    return <ErrorNotice error={error} action={<DiscardButton onPress={onDiscard} />} />;
  if (message.startsWith('the transaction with this gid'))
    return (
      <Card>
        <Empty icon={SearchX} title={words.onlyOutcome}>
          <ServerText text={message} />
        </Empty>
      </Card>
    );
  // A gid may have spaces at its ends, so the exact one is tried first.
  if (gid.trim() !== gid && gid.trim() !== '')
    return <Redirect to={href('/transaction', { gid: gid.trim() })} replace />;
  const [, runOf, run] = /^(.+)~(\d+)$/s.exec(gid) ?? [];
  if (runOf !== undefined)
    return (
      <Card>
        <Empty icon={SearchX} title={words.missingRun(Number(run))}>
          <span className="stack">
            {words.missingRunHint}
            <ButtonLink href={href('/transaction', { gid: runOf })}>{words.latestRun}</ButtonLink>
          </span>
        </Empty>
      </Card>
    );
  return (
    <Card>
      <Empty icon={SearchX} title={words.missing}>
        <span className="stack">
          {words.missingHint}
          <ButtonLink href={href('/transactions', { gidPrefix: searchPrefixOf(gid) })}>
            {words.searchPrefix}
          </ButtonLink>
        </span>
      </Empty>
    </Card>
  );
}
