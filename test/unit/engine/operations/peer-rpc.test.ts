import { expect, it } from 'vitest';
import { RPC_FORMAT } from '../../../../src/engine/operations/forwarding.ts';
import { PeerRpc } from '../../../../src/engine/operations/peer-rpc.ts';

const bytesOf = (json: string) => Buffer.concat([Buffer.of(RPC_FORMAT), Buffer.from(json)]);
const OF_RC6 = bytesOf('{"kind":"refused","code":"NO_LEADER"}');
const REJECTION = { kind: 'rejected', code: 'NO_LEADER' };

it('a rejection travels between nodes as those of 1.0.0-rc.6 send and expect it', async () => {
  const forward = (_to: number, _request: Uint8Array, done: (result: object) => void) =>
    done({ kind: 'reply', bytes: OF_RC6 });
  const clock = { after: () => () => undefined };
  const rpc = new PeerRpc({ nodeId: 1, forward: { forward }, clock } as never);
  expect(await rpc.call(2, { kind: 'step' }, 1_000)).toEqual(REJECTION);

  const replies: Uint8Array[] = [];
  rpc.handle('step', () => REJECTION);
  await rpc.serve(bytesOf('{"kind":"step"}'), (bytes) => replies.push(bytes));
  expect(replies).toEqual([OF_RC6]);
});
