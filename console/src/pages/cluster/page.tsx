// The Cluster page. All its queries except the quarantine work without a quorum.

import { Plus } from 'lucide-react';
import { useState } from 'react';
import { type ResponseOf, useRead } from '../../data/index.ts';
import {
  Button,
  Card,
  Facts,
  Notice,
  Page,
  QueryState,
  Stat,
  UntrustedText,
} from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { Backup } from './backup.tsx';
import { Certificates } from './certificates.tsx';
import {
  AddDialog,
  type Cluster,
  FinalizeDialog,
  isAvailable,
  type MemberChange,
  MemberDialog,
  majorityOf,
  votersOf,
} from './dialogs.tsx';
import { LeaderLoad } from './leader-load.tsx';
import { Members } from './members.tsx';
import { Quarantine } from './quarantine.tsx';
import { useWords } from './words.ts';
import './cluster.css';

export default function ClusterPage() {
  const words = useWords();
  const members = useRead('GET /v1/members', {}, { everyMs: 2_000 });
  const self = useRead('GET /v1/node', {}, { everyMs: 2_000 });
  const [change, setChange] = useState<MemberChange | 'add' | 'finalize'>();
  const close = () => setChange(undefined);
  const cluster = members.data;
  const version = self.data?.clusterVersionMax ?? 0;
  const disabledReason = cluster?.leaderId === undefined ? words.needsLeader : undefined;
  return (
    <Page
      title={words.title}
      description={words.description}
      actions={
        cluster && (
          <Button
            icon={Plus}
            permission="cluster:admin"
            disabledReason={disabledReason}
            onPress={() => setChange('add')}
          >
            {words.add}
          </Button>
        )
      }
    >
      <Quarantine isOn={self.data?.quarantined === true} />
      <QueryState query={members}>
        {(shown) => (
          <>
            <Summary cluster={shown} />
            {shown.leaderLoad && <LeaderLoad load={shown.leaderLoad} />}
            <Upgrade cluster={shown} version={version} onFinalize={() => setChange('finalize')} />
            <Members
              cluster={shown}
              selfId={self.data?.nodeId}
              disabledReason={disabledReason}
              onChange={setChange}
            />
          </>
        )}
      </QueryState>
      <div className="grid">
        <Card title={words.self}>
          <QueryState query={self}>
            {(node) => <OwnLog node={node} clusterId={cluster?.clusterId} />}
          </QueryState>
        </Card>
        <Backup disabledReason={disabledReason} />
      </div>
      <Certificates />
      {cluster && change === 'add' && <AddDialog cluster={cluster} onClose={close} />}
      {cluster && change === 'finalize' && (
        <FinalizeDialog cluster={cluster} version={version} onClose={close} />
      )}
      {cluster && typeof change === 'object' && (
        <MemberDialog {...change} cluster={cluster} onClose={close} />
      )}
    </Page>
  );
}

function Summary({ cluster }: { readonly cluster: Cluster }) {
  const words = useWords();
  const { tolerance, leaderId } = cluster;
  const voters = votersOf(cluster);
  const working = voters.filter(isAvailable).map(({ id }) => id);
  return (
    <>
      {tolerance < 0 && (
        <Notice tone="bad" title={words.noMajority}>
          {words.noMajorityHint}
        </Notice>
      )}
      {tolerance === 0 && (
        <Notice tone="warn" title={words.noTolerance}>
          {words.noToleranceHint(working.join(', '))}
        </Notice>
      )}
      <div className="stats">
        <Stat
          label={words.tolerance}
          value={Math.max(0, tolerance)}
          tone={tolerance > 0 ? 'good' : 'bad'}
        />
        <Stat
          label={words.working}
          value={`${working.length} / ${voters.length}`}
          hint={words.majority(majorityOf(voters.length))}
        />
        <Stat
          label={words.leader}
          value={leaderId === undefined ? words.nobody : words.node(leaderId)}
        />
        <Stat label={words.clusterVersion} value={cluster.clusterVersion} />
      </div>
    </>
  );
}

function Upgrade({
  cluster,
  version,
  onFinalize,
}: {
  readonly cluster: Cluster;
  readonly version: number;
  readonly onFinalize: () => void;
}) {
  const words = useWords();
  if (version <= cluster.clusterVersion) return null;
  const late = cluster.members.filter(({ clusterVersionMax = 0 }) => clusterVersionMax < version);
  return (
    <Notice
      tone="info"
      title={words.upgrade}
      action={
        <Button permission="cluster:admin" onPress={onFinalize}>
          {words.finalize}
        </Button>
      }
    >
      {late.length === 0 ? words.ready(version) : words.late(late.map(({ id }) => id).join(', '))}
    </Notice>
  );
}

function OwnLog({
  node,
  clusterId,
}: {
  readonly node: ResponseOf<'GET /v1/node'>;
  readonly clusterId: string | undefined;
}) {
  const words = useWords();
  const format = useFormat();
  const number = (value: number | undefined) => (value === undefined ? '–' : format.number(value));
  return (
    <div className="stack">
      {node.recovering && (
        <Notice tone="warn" title={words.recovering}>
          <UntrustedText text={node.recovering.file} mono />
        </Notice>
      )}
      <Facts
        items={[
          [words.clusterId, <UntrustedText key="id" text={clusterId ?? '–'} mono />],
          [words.term, number(node.term)],
          [words.entries, `${number(node.firstIndex)} … ${number(node.lastIndex)}`],
          [words.committed, number(node.commitIndex)],
          [words.applied, number(node.appliedIndex)],
        ]}
      />
    </div>
  );
}
