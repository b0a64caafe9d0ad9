// Logs the connections between nodes at debug level. Two nodes have one connection per kind of
// traffic, called a lane: `control`, `append`, `forward` or `snapshot`.

import type { Logger } from '../../base/ports.ts';
import type { PeerObserver } from './peer.ts';

export function loggedObserver(inner: PeerObserver, logger: Required<Logger>): PeerObserver {
  return {
    ...inner,
    connected: (peer, lane) => {
      inner.connected(peer, lane);
      logger.debug({ peer, lane }, 'a connection to another node is open');
    },
    disconnected: (peer, lane) => {
      inner.disconnected(peer, lane);
      logger.debug({ peer, lane }, 'a connection to another node has ended');
    },
    dropped: (peer, lane) => {
      inner.dropped(peer, lane);
      if (logger.isDebugging())
        logger.debug({ peer, lane }, 'a message found no connection or a full queue');
    },
  };
}
