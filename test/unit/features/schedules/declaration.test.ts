import { expect, it } from 'vitest';
import { standardCron, warningsOfTimes } from '../../../../src/features/schedules/ambiguities.ts';
import { requireUnambiguous } from '../../../../src/features/schedules/declaration.ts';
import { declarationOf, ScheduledReplica } from './fixture.ts';

function declaring({ cron = '0 3 * * *', timeZone = 'UTC', transaction = {} }) {
  const node = new ScheduledReplica();
  const declaration = { ...declarationOf(), spec: { cron, timeZone } };
  return {
    check: () => requireUnambiguous(node.state, { transaction }, declaration),
    store: () => node.declare(declaration),
  };
}

it.each([
  [{ cron: '0 3 1 * */1' }, 'Write a plain *'],
  [{ cron: '0 3 */2 * FRI' }, 'Write a plain *'],
  [{ cron: '0 3 ? * 6#3' }, 'weekdays as names'],
  [{ timeZone: 'BST' }, 'IANA name'],
  [{ timeZone: 'ist' }, 'IANA name'],
  [{ transaction: { concurrencyKey: 'a' } }, 'Assent-Options'],
  [{ transaction: { steps: [{ url: 'http://a' }] } }, 'steps[0] has the unknown field "url"'],
])('%j is refused, unless it is stored', (input, message) => {
  const { check, store } = declaring(input);
  expect(check).toThrow(message);
  store();
  expect(check).not.toThrow();
});

it.each([
  { cron: '0 3 */2 * *' },
  { cron: '0 3 ? * FRI#3' },
  { cron: '0 3 1 * 1' },
  { timeZone: 'CET' },
  { transaction: { Trans_Type: 'saga' } },
])('%j is accepted', (input) => {
  expect(declaring(input).check).not.toThrow();
});

it('other spellings are stored as standard ones, and a standard one as it is', () => {
  expect(['0/5 1,2/6 * * *', '@midnight', '10-20/5  * * * *'].map(standardCron)).toEqual([
    '0-59/5 1,2-23/6 * * *',
    '@daily',
    '10-20/5  * * * *',
  ]);
});

it('warns of times that surprise', () => {
  expect(warningsOfTimes('0 3 1 * 1', 'Etc/GMT+5').join()).toMatch(/either.*UTC-5/);
  expect(warningsOfTimes('@daily', 'EST5EDT')).toEqual([]);
});
