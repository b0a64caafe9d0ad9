// The hook before every install, upgrade and rollback. It generates the secrets of a new release, and
// holds the change back until it is safe (plan.mts).
//
// It runs the CLI in a ready pod. That pod has the token, the certificates and the ports of the
// running release, which the new values may be about to change.

import { randomBytes } from 'node:crypto';
import { apply, exec, get, type Pod, podsOf } from './kubernetes.mts';
import { blindStep, type Cluster, type DesiredState, nextStep } from './plan.mts';
import { refuse, retry } from './retry.mts';

interface Input extends DesiredState {
  readonly name: string;
  readonly timeoutSeconds: number;
  /** Empty if the values name a Secret. */
  readonly clusterSecretKey: string;
  readonly generatesToken: boolean;
}

const input = JSON.parse(process.argv[2] ?? '') as Input;
const { name } = input;

/** Only while no node runs: one that restarted with a first cluster secret would refuse the others. */
async function generateSecrets(pods: readonly Pod[]): Promise<void> {
  const isNew = !pods.some(({ hasStarted }) => hasStarted);
  const key = input.clusterSecretKey;
  if (isNew && key !== '' && (await get(`secrets/${name}-cluster`)) === undefined) {
    const stringData = { [key]: randomBytes(32).toString('hex') };
    await apply('Secret', { name: `${name}-cluster` }, { stringData });
  }
  // This one comes last, because the pods wait for it where hooks are applied together with them.
  const generated = await get<{ data?: object }>(`secrets/${name}-generated`);
  const needsToken = isNew && input.generatesToken && generated?.data === undefined;
  if (generated !== undefined && !needsToken) return;
  const token = randomBytes(32).toString('hex');
  const stringData = needsToken ? { ASSENT_SECURITY__ADMIN_TOKEN: token, ASSENT_TOKEN: token } : {};
  await apply('Secret', { name: `${name}-generated` }, { stringData });
}

async function member<T>(pod: Pod, ...args: string[]): Promise<T> {
  return JSON.parse(await exec(pod, ['assent', 'member', ...args, '--json'])) as T;
}

async function clusterSeenBy(pod: Pod): Promise<Cluster> {
  const cluster = await member<Omit<Cluster, 'declared'>>(pod, 'list');
  const { addresses } = await member<{ addresses: string[] }>(pod, 'status');
  return { ...cluster, declared: addresses };
}

/** Rejects with the reason while the change has to wait. */
async function prepare(): Promise<void> {
  const pods = await podsOf(name);
  await generateSecrets(pods);
  const pod = pods.find(({ isReady }) => isReady);
  const cluster = pod ? await clusterSeenBy(pod).catch(String) : 'no pod is ready';
  const step =
    typeof cluster === 'string' ? blindStep(input, pods, cluster) : nextStep(input, pods, cluster);
  if (step.kind === 'refuse') refuse(step.reason);
  if (step.kind === 'wait') throw new Error(step.reason);
  if (step.kind === 'proceed' || pod === undefined) return;
  const staying = input.addresses.slice(0, input.replicas);
  const change = step.kind === 'declare' ? ['apply', ...staying, '--until=declared'] : ['unmanage'];
  await member(pod, ...change, '--yes', '--reason=the values of the chart');
  throw new Error(`for the effect of: assent member ${change.join(' ')}`);
}

await retry(prepare, 1_000 * input.timeoutSeconds);
console.log('the release may change');
// An exec that has timed out may still hold its socket.
process.exit(0);
