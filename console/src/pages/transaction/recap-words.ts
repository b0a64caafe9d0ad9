import { defineWords } from '../../words/index.ts';

export const useRecapWords = defineWords(
  {
    title: 'What happened',
    reveal: 'Show all results',
    hide: 'Hide all results',
    more: (count: number) => `Show more steps (${count.toLocaleString('en')} left)`,
    attempts: (count: number) => `${count.toLocaleString('en')} attempt${count === 1 ? '' : 's'}`,
    undone: 'undone at',
    groups: {
      done: 'Done',
      undone: 'Undone',
      failed: 'Did not succeed',
      undoing: 'Yet to be undone',
      not_undone: 'Done and not undone',
      partly_undone: 'Partly undone',
      in_doubt: 'In doubt and not undone',
      open: 'No result yet',
      not_run: 'Did not run',
    },
    outcomes: { none: 'Nothing remains.', unknown: 'Something remains, or may.' },
  },
  {
    title: '经过',
    reveal: '显示全部结果',
    hide: '隐藏全部结果',
    more: (count) => `显示更多步骤（还有 ${count.toLocaleString('en')} 个）`,
    attempts: (count) => `尝试 ${count.toLocaleString('en')} 次`,
    undone: '撤销于',
    groups: {
      done: '已完成',
      undone: '已撤销',
      failed: '未成功',
      undoing: '待撤销',
      not_undone: '已完成且未撤销',
      partly_undone: '仅部分撤销',
      in_doubt: '可能已生效且未撤销',
      open: '尚无结果',
      not_run: '未执行',
    },
    outcomes: { none: '没有遗留任何影响。', unknown: '仍有或可能仍有影响未撤销。' },
  },
);
