// A workflow with both kinds of step at one service, whose origin is its input.

import { defineWorkflow, typed } from '../../../../src/client/index.ts';

export const payout = defineWorkflow({
  name: 'payout',
  strict: true,
  retryInterval: '1s',
  input: typed<string>(),
  async run(flow, service) {
    await flow.call('hold', { url: `${service}/hold` });
    const pay = async (): Promise<unknown> => (await fetch(`${service}/pay/${flow.gid}`)).json();
    await flow.step('pay', pay, { service });
  },
});
