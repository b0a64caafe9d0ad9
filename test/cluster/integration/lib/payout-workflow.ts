// A workflow with both kinds of step at one service, whose origin is its input.

import { createWorkflow, typed } from '../../../../src/client/index.ts';

export const payout = createWorkflow({
  name: 'payout',
  retryInterval: '1s',
  input: typed<string>(),
  async run(flow, service) {
    await flow.call('hold', { url: `${service}/hold`, compensate: false });
    const pay = async (): Promise<unknown> => (await fetch(`${service}/pay/${flow.gid}`)).json();
    await flow.step('pay', pay, { service, compensate: false });
  },
});
