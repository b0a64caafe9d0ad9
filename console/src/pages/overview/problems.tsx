// Failures outside transactions: the archive, scheduled backups and webhooks.

import type { ReactNode } from 'react';
import { type ResponseOf, useDenial, useRead } from '../../data/index.ts';
import { ButtonLink, Notice, ServerText, Time } from '../../ui/index.ts';
import { useFormat } from '../../words/index.ts';
import { useWords } from './words.ts';

type Overview = ResponseOf<'GET /v1/overview'>;

/** Below this cluster version none of them runs, and an old node may lack the endpoints. */
const PLATFORM_VERSION = 4;
/** The same grace period as in the alert rules. */
const OVERDUE_MS_MAX = 3_600_000;
/** The count of dropped events cannot be reset, so the notice has to expire. */
const LOSS_SHOWN_MS = 7 * 86_400_000;

function useBackupNotices(canQuery: boolean): readonly ReactNode[] {
  const words = useWords();
  const enabled = useDenial('status:read') === undefined && canQuery;
  const { data } = useRead('GET /v1/backup/status', {}, { enabled });
  if (data?.hold !== null) return [];
  return (['archive', 'backup'] as const).flatMap((use) => {
    const { problem = null, dueMs = null } = data[use] ?? {};
    const isLate = dueMs !== null && data.nowMs - dueMs > OVERDUE_MS_MAX;
    if (problem === null && !isLate) return [];
    return (
      <Notice key={use} tone="bad" title={(problem ? words.failing : words.late)[use]}>
        {problem && (
          <p>
            {words.node(problem.nodeId)}: <ServerText text={`${problem.message}.`} />
          </p>
        )}
        {words.began} <Time ms={problem?.sinceMs ?? dueMs} /> · <code>assent {use} status</code>
      </Notice>
    );
  });
}

function useWebhookNotices(canQuery: boolean, nowMs: number): readonly ReactNode[] {
  const [words, format] = [useWords(), useFormat()];
  const enabled = useDenial('txn:read') === undefined && canQuery;
  const { data } = useRead('GET /v1/webhooks', {}, { enabled });
  return (data?.webhooks ?? []).flatMap((hook) => {
    const hasLost = hook.lastDroppedMs !== null && nowMs - hook.lastDroppedMs < LOSS_SHOWN_MS;
    const sentences = [
      hasLost && words.lost(format.number(hook.dropped)),
      hook.deadLetters > 0 && words.deadLetters(format.number(hook.deadLetters)),
      Boolean(hook.paused) && words.hookPaused,
      !hook.paused && hook.failing && hook.waiting > 0 && words.receiverFails,
    ].filter((sentence) => sentence !== false);
    if (sentences.length === 0) return [];
    return (
      <Notice
        key={`hook ${hook.name}`}
        tone={hasLost ? 'bad' : 'warn'}
        title={words.hook(hook.name)}
        action={<ButtonLink href="/webhooks">{words.allWebhooks}</ButtonLink>}
      >
        {sentences.join(' ')}
      </Notice>
    );
  });
}

/**
 * Returns a notice for each problem. Queries that the role may not make are skipped, because
 * denials are audited.
 */
export function useProblems({ cluster, stale, nowMs }: Overview): readonly ReactNode[] {
  const canQuery = !stale && cluster.clusterVersion >= PLATFORM_VERSION;
  return [...useBackupNotices(canQuery), ...useWebhookNotices(canQuery, nowMs)];
}
