// The dialogs that change the members, the leader and the cluster version.
//
// These endpoints have no dry run, so the preview is computed from the member list. The leader
// decides.

import { useState } from 'react';
import type { ResponseOf } from '../../data/index.ts';
import {
  ActionDialog,
  Checkbox,
  commandLine,
  Difference,
  Facts,
  TextField,
  UntrustedText,
} from '../../ui/index.ts';
import { useWords } from './words.ts';
export type Cluster = ResponseOf<'GET /v1/members'>;
export type Member = Cluster['members'][number];

export interface MemberChange {
  readonly verb: 'lead' | 'promote' | 'demote' | 'replace' | 'remove';
  readonly member: Member;
}

interface Props {
  readonly cluster: Cluster;
  readonly onClose: () => void;
}

export const isAvailable = ({ state }: Pick<Member, 'state'>) => state === 'well';
export const votersOf = ({ members }: Cluster) => members.filter(({ role }) => role === 'voter');
export const majorityOf = (count: number) => Math.floor(count / 2) + 1;

/** A node is promoted only once it has caught up, so it counts as available. */
function toleranceAfter(
  cluster: Cluster,
  leavingId: number | undefined,
  gainsVoter: boolean,
): number {
  const staying = votersOf(cluster).filter(({ id }) => id !== leavingId);
  const gain = gainsVoter ? 1 : 0;
  return staying.filter(isAvailable).length + gain - majorityOf(staying.length + gain);
}

function TolerancePreview({ before, after }: { readonly before: number; readonly after: number }) {
  const words = useWords();
  const text = (tolerance: number) => (tolerance < 0 ? words.noMajority : String(tolerance));
  return (
    <>
      <Difference changes={[{ name: words.tolerance, before: text(before), after: text(after) }]} />
      <p className="muted small">{words.mayRefuse}</p>
    </>
  );
}

function Outcome({ leaderId, voters, learners }: ResponseOf<'POST /v1/members'>) {
  const words = useWords();
  return (
    <Facts
      items={[
        [words.leader, words.node(leaderId)],
        [words.voters, voters.join(', ')],
        [words.learners, learners.join(', ') || words.nobody],
      ]}
    />
  );
}

const summary = (response: ResponseOf<'POST /v1/members'>) => <Outcome {...response} />;

type MemberProps = Props & MemberChange;

function useFrame({ verb, member, onClose }: MemberProps) {
  const words = useWords();
  return {
    title: `${words.node(member.id)} · ${words.verbs[verb]}`,
    confirmLabel: words.verbs[verb],
    summary,
    onClose,
  };
}

function Effect({ verb, member, cluster }: MemberProps) {
  const words = useWords();
  const gainsVoter = verb === 'promote' || (verb === 'replace' && member.role === 'voter');
  return (
    <>
      <UntrustedText text={member.address ?? ''} mono />
      <p>{words.effects[verb]}</p>
      {verb !== 'lead' && (
        <TolerancePreview
          before={cluster.tolerance}
          after={toleranceAfter(cluster, member.id, gainsVoter)}
        />
      )}
    </>
  );
}

function TransferLeadership(props: MemberProps) {
  const to = props.member.id;
  return (
    <ActionDialog
      {...useFrame(props)}
      endpoint="POST /v1/raft/transfer-leader"
      input={{ to }}
      command={(reason) => commandLine('raft transfer-leader', [], { to, reason })}
    >
      <Effect {...props} />
    </ActionDialog>
  );
}

function Promote(props: MemberProps) {
  const { id } = props.member;
  return (
    <ActionDialog
      {...useFrame(props)}
      endpoint="POST /v1/members/{id}/promote"
      input={{ id }}
      command={(reason) => commandLine('member promote', [id], { reason })}
    >
      <Effect {...props} />
    </ActionDialog>
  );
}

function Replace(props: MemberProps) {
  const words = useWords();
  const { id } = props.member;
  const [address, setAddress] = useState(props.member.address ?? '');
  return (
    <ActionDialog
      {...useFrame(props)}
      endpoint="POST /v1/members/{id}/replace"
      input={address === '' ? undefined : { id, address }}
      destructive
      confirmText={String(id)}
      command={(reason) => commandLine('member replace', [id, address], { reason })}
    >
      <Effect {...props} />
      <TextField label={words.address} value={address} onChange={setAddress} mono />
    </ActionDialog>
  );
}

function DemoteOrRemove(props: MemberProps) {
  const words = useWords();
  const {
    verb,
    cluster,
    member: { id },
  } = props;
  const [isAccepted, setAccepted] = useState(false);
  const endsTolerance = cluster.tolerance > 0 && toleranceAfter(cluster, id, false) === 0;
  const acceptNoTolerance = endsTolerance && isAccepted;
  return (
    <ActionDialog
      {...useFrame(props)}
      endpoint={verb === 'remove' ? 'DELETE /v1/members/{id}' : 'POST /v1/members/{id}/demote'}
      input={endsTolerance && !isAccepted ? undefined : { id, acceptNoTolerance }}
      destructive
      confirmText={verb === 'remove' ? String(id) : undefined}
      command={(reason) =>
        commandLine(`member ${verb}`, [id], {
          'accept-no-tolerance': acceptNoTolerance,
          reason,
        })
      }
    >
      <Effect {...props} />
      {endsTolerance && (
        <Checkbox isSelected={isAccepted} onChange={setAccepted}>
          {words.acceptNoTolerance}
        </Checkbox>
      )}
    </ActionDialog>
  );
}

const DIALOGS = {
  lead: TransferLeadership,
  promote: Promote,
  replace: Replace,
  demote: DemoteOrRemove,
  remove: DemoteOrRemove,
};

export function MemberDialog(props: MemberProps) {
  const Chosen = DIALOGS[props.verb];
  return <Chosen {...props} />;
}

export function AddDialog({ cluster, onClose }: Props) {
  const words = useWords();
  const [address, setAddress] = useState('');
  const [learner, setLearner] = useState(false);
  return (
    <ActionDialog
      title={words.add}
      endpoint="POST /v1/members"
      input={address === '' ? undefined : { address, learner }}
      confirmLabel={words.confirmAdd}
      summary={summary}
      onClose={onClose}
      command={(reason) => commandLine('member add', [address], { learner, reason })}
    >
      <p>{words.addEffect}</p>
      <TextField
        label={words.address}
        placeholder="10.0.0.4:36791"
        value={address}
        onChange={setAddress}
        mono
        autoFocus
      />
      <Checkbox isSelected={learner} onChange={setLearner}>
        {words.asLearner}
      </Checkbox>
      <TolerancePreview
        before={cluster.tolerance}
        after={toleranceAfter(cluster, undefined, !learner)}
      />
    </ActionDialog>
  );
}

export function FinalizeDialog({
  cluster,
  version,
  onClose,
}: Props & { readonly version: number }) {
  const words = useWords();
  const [acceptUnreachable, setAccepted] = useState(false);
  return (
    <ActionDialog
      title={words.finalize}
      endpoint="POST /v1/upgrade/finalize"
      input={{ acceptUnreachable }}
      confirmLabel={words.finalize}
      destructive
      confirmText="finalize"
      onClose={onClose}
      command={(reason) =>
        commandLine('upgrade finalize', [], { 'accept-unreachable': acceptUnreachable, reason })
      }
    >
      <Difference
        changes={[
          {
            name: words.clusterVersion,
            before: String(cluster.clusterVersion),
            after: String(version),
          },
        ]}
      />
      <p>{words.finalizeEffect}</p>
      {(acceptUnreachable || cluster.members.some(({ state }) => state === 'unreachable')) && (
        <Checkbox isSelected={acceptUnreachable} onChange={setAccepted}>
          {words.acceptUnreachable}
        </Checkbox>
      )}
    </ActionDialog>
  );
}
