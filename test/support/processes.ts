// Starting, measuring and stopping the processes of a benchmark, by process id.

import type { ChildProcess } from 'node:child_process';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';

const CLOCK_TICKS_PER_SECOND = 100;

/** Runs a program that announces "listening PORT"; it ends when its standard input closes. */
export async function startListener(
  program: string,
  args: readonly string[],
): Promise<{ readonly port: number; readonly child: ChildProcess }> {
  const child = spawn(process.execPath, ['--import', 'tsx', program, ...args], {
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const ended = once(child, 'exit').then(([code, signal]: unknown[]) => {
    throw new Error(`${program} ended before it listened: exit ${String(code ?? signal)}`);
  });
  // It ends at some time after this as well, when nobody waits for it here.
  ended.catch(() => undefined);
  const announced = once(createInterface({ input: child.stdout }), 'line');
  const [line] = (await Promise.race([announced, ended])) as [string];
  return { port: Number(line.split(' ')[1]), child };
}

export function pidOf(child: ChildProcess | undefined): number {
  if (child?.pid === undefined) throw new Error('a process does not run');
  return child.pid;
}

/** User and system time of a process, all its threads, in microseconds. */
export function cpuMicros(pid: number): number {
  return statMicros(`${pid}`, 11);
}

/** The same for its main thread alone. */
export function mainThreadCpuMicros(pid: number): number {
  return statMicros(`${pid}/task/${pid}`, 11);
}

/** The same for its children that have ended. */
export function endedChildrenCpuMicros(pid: number): number {
  return statMicros(`${pid}`, 13);
}

/** The same for a process and all its descendants, running or ended. */
export function treeCpuMicros(pid: number): number {
  try {
    const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').match(/\d+/g) ?? [];
    const own = cpuMicros(pid) + endedChildrenCpuMicros(pid);
    return children.reduce((sum, child) => sum + treeCpuMicros(Number(child)), own);
  } catch (error) {
    if (existsSync(`/proc/${pid}`)) throw error;
    return 0;
  }
}

function statMicros(folder: string, at: number): number {
  const fields = readFileSync(`/proc/${folder}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  return ((Number(fields[at]) + Number(fields[at + 1])) * 1_000_000) / CLOCK_TICKS_PER_SECOND;
}

export function residentMiB(pid: number): number {
  return statusMiB(pid, 'VmRSS');
}

/** The most it held since its start, or since `resetPeakResident`. */
export function peakResidentMiB(pid: number): number {
  return statusMiB(pid, 'VmHWM');
}

export function resetPeakResident(pid: number): void {
  writeFileSync(`/proc/${pid}/clear_refs`, '5');
}

function statusMiB(pid: number, field: 'VmRSS' | 'VmHWM'): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(new RegExp(`${field}:\\s+(\\d+) kB`).exec(status)?.[1] ?? 0) / 1024;
}

export async function stopProcess(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, 'exit');
  child.kill('SIGTERM');
  const timer = setTimeout(() => child.kill('SIGKILL'), 15_000);
  await exited;
  clearTimeout(timer);
}
