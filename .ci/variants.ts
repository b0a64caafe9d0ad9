// Tests that run once more, with another setting of the node.

import { LIKE_UNIT_TESTS, LONG_TIMEOUTS, project, REAL_NODES } from './projects.ts';

/** See test/support/chosen-stack.ts. */
const LIBRARIES = { ASSENT_API__STACK: 'libraries' };

export const WITH_LIBRARIES = project(
  'libraries',
  [
    'test/unit/server/access/table.adapter.test.ts',
    'test/unit/server/dtm/{field-limits.adapter.test.ts,http/*.test.ts}',
    'test/unit/server/grpc/{bounds,flood-guard,grpc-server,other-services}.test.ts',
    'test/unit/server/grpc/{specification,tls,transfer,unary-call}.test.ts',
    'test/unit/server/http/{bodies,connection-ends,hostile-bodies,large-responses,long-bodies}.adapter.test.ts',
    'test/unit/server/http/{one-connection,raw-targets,refused-bodies,sockets}.adapter.test.ts',
    'test/unit/server/listener/waiting.adapter.test.ts',
    'test/cluster/hostile-requests/abuse/{access,connections}.test.ts',
  ],
  { ...LIKE_UNIT_TESTS, env: LIBRARIES },
);

export const INTEGRATION_WITH_LIBRARIES = project(
  'integration-libraries',
  [
    'test/cluster/integration/access/{access,api-tls}.test.ts',
    'test/cluster/integration/protocol/{grpc,grpc-parity,patterns,replies,request-bodies,saga}.test.ts',
  ],
  { ...REAL_NODES, env: { ...LIBRARIES, ...LONG_TIMEOUTS } },
);
