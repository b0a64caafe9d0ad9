// A restarted workflow stays failed, so the CLI must lead to its successor, which may have paid.

import { expect, it } from 'vitest';
import { TRANSACTION_COMMANDS } from '../../../src/cli/commands/transactions.ts';
import type { Terminal } from '../../../src/cli/terminal.ts';
import { type Lines, textOf, View } from '../../../src/cli/view.ts';
import { detailView } from '../../../src/server/admin/transaction-views.ts';
import { bareInput, DEFAULTS, Replica, START_MS } from '../engine/machine/fixtures.ts';

function workflow() {
  const node = new Replica();
  const transaction = bareInput('g', { type: 'workflow', queryPrepared: 'http://app/' });
  node.operate({ kind: 'startWorkflow', transaction, defaults: DEFAULTS, run: 'a', events: [] });
  const calm = { isQuarantined: false, holdOf: () => undefined, isThrottled: () => false };
  const shown = { texts: true, payloads: false, fromRow: 0 };
  return { ...detailView(node.get('g'), { nowMs: START_MS, ...calm }, shown), repairs: [] };
}

function shown(commandName: string, response: object, input: object) {
  const command = TRANSACTION_COMMANDS.find(({ name }) => name === commandName)!;
  const terminal = { environment: {}, nowMs: () => START_MS } as Terminal;
  return command.show(response, new View(terminal, process.stdout, true), input);
}

function printed(commandName: string, response: object, input: object = {}): string {
  return textOf(shown(commandName, response, input) as Lines);
}

it('txn show links a restarted workflow and its successor', () => {
  const original = printed('txn show', { ...workflow(), restartedAs: 'g~restart-1' });
  expect(original).toMatch(/^restarted as +g~restart-1$/m);
  expect(original).toContain("assent txn show 'g~restart-1'");
  expect(printed('txn show', { ...workflow(), restartOf: 'f' })).toMatch(/^restart of +f$/m);
});

it('txn list --csv tells a restarted workflow from one whose steps remain', async () => {
  const failed = { ...workflow(), status: 'failed', outcome: 'unknown' };
  const transactions = [failed, { ...failed, restartedAs: 'g~restart-1' }];
  const csv = await shown('txn list', { transactions, next: null }, { csv: true });
  const lines = textOf(csv).trim().split('\n');
  const column = lines[0]!.split(',').indexOf('outcome');
  expect(lines.slice(1).map((line) => line.split(',')[column])).toEqual(['unknown', 'restarted']);
});

it.each(['http_400', 'no_receipt', 'outcome_unknown'])(
  'txn explain states an outcome in each resolve for %s, as a pivot or a refund needs one',
  (errorKind) => {
    const obstacle = { errorKind, branchId: '01', op: 'compensate', nextTryMs: null, hold: null };
    const explained = { gid: 'g', type: 'saga', sentence: '', obstacle };
    const hints = printed('txn explain', explained).match(/txn resolve.*/g);
    expect(hints).toEqual([expect.stringContaining('--outcome')]);
  },
);
