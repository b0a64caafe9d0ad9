// For settings.adapter.test.ts: the settings of the section api.

import { expect } from 'vitest';
import { saga, testApi } from '../fakes.ts';
import { number, type Proofs, refuses } from '../proof-kinds.ts';
import {
  connectionAgeEnds,
  openAfterThree,
  statusOfLongHeader,
  statusOfSecondBody,
  unreadAnswerEnds,
} from '../setting-trials.ts';

export const API_PROOFS: Proofs = {
  'api.bodyBytesMax': {
    value: '9000000',
    // A command holds a body, written twice at most, and what encloses it.
    reaches: { 'replica.raft.commandBytesMax': 2 * 9_000_000 + 1024 * 1024 },
  },
  'api.transactionBytesMax': refuses('2000', { payloads: [JSON.stringify('x'.repeat(3_000))] }),
  'api.headerBytesMax': {
    shows: async () => {
      expect(await statusOfLongHeader({})).toBe(200);
      expect(await statusOfLongHeader({ 'api.headerBytesMax': '4096' })).toBe(431);
    },
  },
  'api.customDataBytesMax': refuses('1025', {
    custom_data: JSON.stringify({ text: 'x'.repeat(1_100) }),
  }),
  'api.jsonDepthMax': refuses('5', { unknown: [[[[[['x'.repeat(1_100)]]]]]] }),
  'api.jsonValuesMax': refuses('100', {
    unknown: Array.from({ length: 200 }, () => 'xxxxxxx'),
  }),
  'api.listLimitMax': {
    shows: async () => {
      const { get, coordinator } = testApi({ flags: { 'api.listLimitMax': '7' } });
      await get('/api/dtmsvr/all?limit=8');
      expect(coordinator.filters).toMatchObject([{ limit: 7 }]);
    },
  },
  'api.answerBytesMax': {
    shows: async () => {
      const { get, coordinator } = testApi({ flags: { 'api.answerBytesMax': '65537' } });
      for (const route of ['all', 'scanKV']) await get(`/api/dtmsvr/${route}`);
      const bounds = [...coordinator.filters, ...coordinator.topicFilters];
      expect(bounds).toMatchObject([{ bytesMax: 65_537 }, { bytesMax: 65_537 }]);
    },
  },
  'api.admissionControl': { value: 'false', reaches: { 'replica.coordinator.shedsLoad': false } },
  'api.inflightRequestsMax': number(2_001, 'replica.coordinator.openOperationsMax'),
  'api.waitingRequestsMax': {
    shows: async () => {
      const { post, coordinator } = testApi({ flags: { 'api.waitingRequestsMax': '1' } });
      coordinator.waitResult = () => new Promise(() => undefined);
      const submit = () => post('submit', saga({ wait_result: true }));
      expect((await Promise.race([submit(), submit()])).status).toBe(503);
    },
  },
  'api.inflightBytesMax': {
    shows: async () => {
      const max = { 'api.bodyBytesMax': '1MiB', 'api.transactionBytesMax': '1MiB' };
      expect(await statusOfSecondBody(max)).toBe(200);
      expect(await statusOfSecondBody({ ...max, 'api.inflightBytesMax': '1MiB' })).toBe(503);
    },
  },
  'api.connectionsMax': {
    shows: async () => {
      expect(await openAfterThree({})).toBe(3);
      expect(await openAfterThree({ 'api.connectionsMax': '2' })).toBe(2);
    },
  },
  'api.sendTimeoutMs': {
    // It ends only when the server closes the connection.
    shows: () => unreadAnswerEnds({ 'api.sendTimeoutMs': '100' }),
  },
  'api.operationTimeoutMs': {
    value: '5005',
    reaches: {
      'replica.coordinator.waitLeaderMs': 5_005,
      'replica.coordinator.readTimeoutMs': 5_005,
      'replica.raft.admissionWaitMsMax': 4_004,
      'http.timeoutMs': 5_005,
      'grpc.timeoutMs': 5_005,
    },
  },
  'api.receiveTimeoutMs': number(30_001, 'http.server.requestTimeout'),
  'api.headersTimeoutMs': number(10_007, 'http.server.headersTimeout'),
  'api.keepAliveTimeoutMs': number(72_001, 'http.server.keepAliveTimeout'),
  'api.grpcConnectionAgeMs': {
    // It ends only when the server asks the client to reconnect.
    shows: () => connectionAgeEnds({ 'api.grpcConnectionAgeMs': '50' }),
  },
};
