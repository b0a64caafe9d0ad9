// assent cert: certificates are per node, so every node's endpoint is queried.

import type { OutputOf } from '../../contract/command.ts';
import { reportsOf } from '../cluster.ts';
import { command } from '../definition.ts';
import type { Exit } from '../failure.ts';
import { CHANGE_OPTIONS } from '../parameters.ts';
import type { Lines, View } from '../view.ts';

function show({ nodes }: OutputOf<'certificates'>, view: View): Lines {
  return nodes.map(({ endpoint, answer, problem }, at) => {
    const uses = answer?.uses ?? [];
    const rows = uses.flatMap(({ use, certificates, authorities }) => [
      ...certificates.map((one, position) => ({
        ...one,
        use,
        kind: position === 0 ? 'own' : 'chain',
      })),
      ...authorities.map((one) => ({ ...one, use, kind: 'authority' })),
    ]);
    return [
      at > 0 && '',
      view.colors.bold(endpoint),
      problem ?? (uses.length === 0 && 'This node uses no certificates.'),
      view.table(rows, {
        use: ({ use }) => use,
        kind: ({ kind }) => kind,
        expires: ({ notAfterMs }) =>
          notAfterMs < view.nowMs ? view.state('expired') : view.when(notAfterMs),
        'sha-256': ({ fingerprint }) => `${fingerprint.slice(0, 11)}…`,
        'subject and names': ({ subject, names }) => [subject, ...names].join(', '),
      }),
      uses.map(
        (one) =>
          one.problem !== null &&
          view.wrapped(one.problem, `${view.state('problem')} with ${one.use}: `),
      ),
    ];
  });
}

function exit({ nodes }: OutputOf<'certificates'>): Exit {
  if (nodes.some(({ answer }) => answer?.uses.some(({ problem }) => problem !== null)))
    return 'unhealthy';
  return nodes.some(({ problem }) => problem !== null) ? 'partly' : 'ok';
}

export const CERTIFICATE_COMMANDS = [
  command({
    name: 'cert show',
    summary: 'Show the certificates and CAs of each endpoint.',
    prints: ['certificates'],
    run: async (_input, { cluster }) =>
      reportsOf(await cluster.each((node) => node.call('GET /v1/certificates', {}))),
    show,
    exit,
  }),
  command({
    name: 'cert reload',
    summary: 'Reload certificates, keys and CAs on each endpoint.',
    options: CHANGE_OPTIONS,
    prints: ['certificates'],
    plan: (_input, { cluster }) =>
      `These nodes will reload their certificates: ${cluster.endpoints.join(', ')}.`,
    run: async ({ reason }, { cluster }) =>
      reportsOf(
        await cluster.each((node) =>
          node.call('POST /v1/certificates/reload', { reason }, { effect: 'idempotent' }),
        ),
      ),
    show,
    exit,
  }),
];
