// The virtual environment of the Python applications, with the packages that python/requirements.txt pins.

import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const REQUIREMENTS = join(import.meta.dirname, 'python/requirements.txt');
const VENV = join(import.meta.dirname, '../../node_modules/.cache/assent-bench/venv');

export const PYTHON = join(VENV, 'bin/python');
/** Assent's SDK is not installed, so that a run measures the checkout. */
export const PYTHON_ENV = { PYTHONPATH: join(import.meta.dirname, '../../sdk/python/src') };

export function installPython(): void {
  const [pins, installed] = [readFileSync(REQUIREMENTS, 'utf8'), join(VENV, 'requirements.txt')];
  if (existsSync(installed) && readFileSync(installed, 'utf8') === pins) return;
  execFileSync('python3', ['-m', 'venv', '--clear', VENV], { stdio: ['ignore', 2, 2] });
  const pip = ['-m', 'pip', 'install', '--quiet', '--disable-pip-version-check', '--no-deps'];
  execFileSync(PYTHON, [...pip, '-r', REQUIREMENTS], { stdio: ['ignore', 2, 2] });
  writeFileSync(installed, pins);
}

/** As in "Python 3.11.7". */
export function pythonVersion(): string {
  return execFileSync(PYTHON, ['--version'], { encoding: 'utf8' }).trim();
}

export function pinnedVersion(name: string): string {
  const pin = new RegExp(`^${name}==(.+)$`, 'm').exec(readFileSync(REQUIREMENTS, 'utf8'));
  if (pin?.[1] === undefined) throw new Error(`requirements.txt does not pin ${name}`);
  return pin[1];
}
