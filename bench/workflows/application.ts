// The process beside a system's servers: the workflow's code, the services and the driver.
//
// Arguments: the module that exports `connect`, then the servers. It takes loads as IPC messages,
// and ends with its parent.

import { Driver, type Load } from './driver.ts';
import type { Connect } from './orders.ts';
import { startServices } from './services.ts';

const [module = '', ...servers] = process.argv.slice(2);
process.on('disconnect', () => process.kill(process.pid, 'SIGKILL'));

const driver = new Driver();
await startServices((effect, id) => driver.called(effect, id));
const { connect } = (await import(module)) as { readonly connect: Connect };
const start = await connect(servers);
process.on('message', (load: Load) => {
  void driver.run(start, load).then((driven) => process.send?.(driven));
});
process.send?.('ready');
