import { defineWords } from '../../words/index.ts';

export const useRestoreWords = defineWords(
  {
    discard: 'Discard',
    discardEffect:
      'Nothing is compensated, and the gid can be used again. Reconcile the transaction with its services first.',
    discarded: (keyCount: number) =>
      `Some of its records are missing. This removes the others, and ${keyCount.toLocaleString('en')} index keys and parts.`,
    lostBranch: {
      hint: 'Add a branch that was registered after the backup. The barrier table of its service has its id.',
      branchId: 'Branch id',
      confirm: 'Confirm URL',
      cancel: 'Cancel URL',
      url: 'Branch URL',
      payload: 'Payload',
    },
  },
  {
    discard: '丢弃',
    discardEffect: '不会进行任何补偿，且该 gid 可被再次使用。请先与各服务核对该事务。',
    discarded: (keyCount) =>
      `该事务的部分记录已丢失。此操作将删除其余记录，以及 ${keyCount.toLocaleString('en')} 个索引键和分片。`,
    lostBranch: {
      hint: '添加在备份之后注册的分支。其 ID 可在相应服务的屏障表中找到。',
      branchId: '分支 ID',
      confirm: 'Confirm URL',
      cancel: 'Cancel URL',
      url: '分支 URL',
      payload: '请求体',
    },
  },
);
