// What the gRPC port has besides dtm's service, such as reflection and metrics.

import { connect as connectHttp2 } from 'node:http2';
import {
  type Client,
  loadPackageDefinition,
  type ServiceError,
  status as Status,
} from '@grpc/grpc-js';
import { loadFileDescriptorSetFromBuffer } from '@grpc/proto-loader';
import { describe, expect, it } from 'vitest';
import { writeUntilStalled } from '../../../support/backpressure.ts';
import { applied } from '../fakes.ts';
import { closeAfterEach, fixture, methodOf, proto, saga, unary, until } from './server-fixture.ts';

closeAfterEach();

describe('what is beside the service', () => {
  const HEALTH = proto('health.proto');

  it('3.1 health mirrors readyz and livez', async () => {
    const { shared, loseLeader, health } = await fixture();
    const check = async (service: string): Promise<unknown> => {
      const name = 'grpc.health.v1.Health';
      const { code, reply } = await unary(shared, methodOf(HEALTH, name, 'Check'), { service });
      return code === 0 ? (reply as { status: string }).status : code;
    };
    expect(await check('')).toBe('SERVING');
    expect(await check('dtmgimp.Dtm')).toBe('SERVING');
    expect(await check('nobody')).toBe(Status.NOT_FOUND);
    loseLeader();
    expect(await check('')).toBe('NOT_SERVING');
    health.drain();
    expect(await check('dtmgimp.Dtm')).toBe('NOT_SERVING');
    expect(await check('liveness')).toBe('SERVING');
  });

  it('3.1 those who watch are told of a change', async () => {
    const { shared, health } = await fixture();
    const { Watch } = HEALTH['grpc.health.v1.Health'] as unknown as {
      Watch: {
        path: string;
        requestSerialize: (message: object) => Buffer;
        responseDeserialize: (bytes: Buffer) => { status: string };
      };
    };
    const stream = shared.makeServerStreamRequest(
      Watch.path,
      Watch.requestSerialize,
      Watch.responseDeserialize,
      { service: '' },
    );
    const seen: string[] = [];
    stream.on('data', ({ status }: { status: string }) => seen.push(status));
    stream.on('error', () => undefined);
    await until(() => seen.length === 1);
    health.drain();
    await until(() => seen.length === 2);
    expect(seen).toEqual(['SERVING', 'NOT_SERVING']);
    stream.cancel();
  });

  it('one client cannot take the places of all who watch', async () => {
    const { client } = await fixture();
    const same = (bytes: Buffer): Buffer => bytes;
    const watch = (from: Client) => {
      const path = '/grpc.health.v1.Health/Watch';
      const stream = from.makeServerStreamRequest(path, same, same, Buffer.alloc(0));
      const told = new Promise((resolve) => stream.once('data', () => resolve(Status.OK)));
      const refused = new Promise<number>((resolve) => {
        stream.on('error', ({ code }: ServiceError) => resolve(code));
      });
      return { refused, answered: Promise.race([told, refused]) };
    };
    const [before, greedy, after] = [client(), [client(), client(), client()], client()];
    expect(await watch(before).answered).toBe(Status.OK);
    // A connection has room for 500 calls.
    const many = greedy.flatMap((from) => Array.from({ length: 333 }, () => watch(from)));
    expect(new Set(await Promise.all(many.map(({ answered }) => answered)))).toEqual(
      new Set([Status.OK]),
    );
    expect(await watch(after).answered).toBe(Status.OK);
    expect(await many[0]?.refused).toBe(Status.RESOURCE_EXHAUSTED);
  });

  interface Reflected {
    readonly list_services_response?: { service: { name: string }[] };
    readonly file_descriptor_response?: { file_descriptor_proto: Buffer[] };
    readonly error_response?: { error_code: number };
  }

  async function reflect(client: Client, requests: readonly object[]): Promise<Reflected[]> {
    const name = 'grpc.reflection.v1alpha.ServerReflection';
    const { ServerReflectionInfo: method } = proto('reflection.proto')[name] as unknown as {
      ServerReflectionInfo: {
        path: string;
        requestSerialize: (message: object) => Buffer;
        responseDeserialize: (bytes: Buffer) => Reflected;
      };
    };
    const stream = client.makeBidiStreamRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
    );
    const seen: Reflected[] = [];
    return new Promise((resolve, reject) => {
      stream.on('data', (answer: Reflected) => seen.push(answer));
      stream.on('error', reject);
      stream.on('end', () => resolve(seen));
      for (const request of requests) stream.write(request);
      stream.end();
    });
  }

  it('3.1 reflection describes the service under dtm’s file name, so that a tool can call it', async () => {
    const { shared, call } = await fixture();
    const [services, bySymbol, byFile, unknown] = await reflect(shared, [
      { list_services: '' },
      { file_containing_symbol: 'dtmgimp.Dtm' },
      { file_by_filename: 'dtmgimp.proto' },
      { file_containing_symbol: 'nobody.Nothing' },
    ]);
    expect(services?.list_services_response?.service.map(({ name }) => name)).toEqual([
      'dtmgimp.Dtm',
      'grpc.health.v1.Health',
      'grpc.reflection.v1alpha.ServerReflection',
    ]);
    expect(byFile?.file_descriptor_response).toEqual(bySymbol?.file_descriptor_response);
    expect(unknown?.error_response?.error_code).toBe(Status.NOT_FOUND);
    // As a tool does: a set of files, loaded, and then called by.
    const files = bySymbol?.file_descriptor_response?.file_descriptor_proto ?? [];
    const set = Buffer.concat(
      files.flatMap((file) => {
        const length = [(file.length & 0x7f) | 0x80, file.length >> 7];
        return [Buffer.from([0x0a, ...length]), file];
      }),
    );
    const learnt = loadFileDescriptorSetFromBuffer(set, { keepCase: true });
    expect(Object.keys(loadPackageDefinition(learnt))).toContain('dtmgimp');
    const outcome = await unary(shared, methodOf(learnt, 'dtmgimp.Dtm', 'NewGid'), {});
    expect(outcome.reply).toMatchObject({ Gid: expect.stringMatching(/^\w{22}$/) as unknown });
    expect((await call('NewGid')).code).toBe(Status.OK);
  });

  it('who does not read the answers of reflection is not read from either (P8)', async () => {
    const { port, call } = await fixture();
    const session = connectHttp2(`http://127.0.0.1:${port}`);
    const stream = session.request({
      ':method': 'POST',
      ':path': '/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo',
      'content-type': 'application/grpc',
      te: 'trailers',
    });
    try {
      // Answers of kilobytes to questions of 18 bytes: what is not taken up stays with us.
      const question = Buffer.from('\0\0\0\0\r"\x0bdtmgimp.Dtm', 'latin1');
      const questions = Buffer.concat(Array<Buffer>(5_000).fill(question));
      const sent = await writeUntilStalled(stream, questions, 20, () => call('NewGid'));
      expect(sent).toBeLessThan(20);
    } finally {
      session.destroy();
    }
  });

  it('reflection can be turned off', async () => {
    const { shared } = await fixture({ flags: { 'api.grpcReflection': 'false' } });
    await expect(reflect(shared, [{ list_services: '' }])).rejects.toMatchObject({
      code: Status.UNIMPLEMENTED,
    });
  });

  it('calls are counted as type grpc, by method (docs/internals/protocol.md §8)', async () => {
    const { call, coordinator, metrics } = await fixture();
    await call('Submit', saga());
    coordinator.outcome = applied({ kind: 'failure', message: 'no FAILURE' });
    await call('Submit', saga());
    const text = await metrics.text();
    expect(text).toContain('dtm_server_process_total{type="grpc",api="submit",status="ok"} 1');
    expect(text).toContain('dtm_server_process_total{type="grpc",api="submit",status="fail"} 1');
    expect(text).toContain('assent_api_requests_total{api="submit",status="ABORTED"} 1');
    expect(text).toMatch(/dtm_server_response_duration_count\{type="grpc",api="submit"\} 2/);
  });
});
