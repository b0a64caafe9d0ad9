// The steps by which a test goes through the dialog of a change.

import { execFileSync } from 'node:child_process';
import type { Locator, Page } from 'playwright-core';
import { expect } from 'vitest';
import { assent } from '../../../support/command.ts';

/** Text that a browser or a shell would act on. It is a valid gid. */
export const MARKUP = "<img src=x onerror=alert('x')>$(id)";
export const HOSTILE = `${MARKUP}\u202e`;
export const HOSTILE_SHOWN = `${MARKUP}‹U+202E›`;

export function button(within: Page | Locator, name: string): Locator {
  return within.getByRole('button', { name, exact: true });
}

export async function shows(place: Locator, text: string | RegExp): Promise<void> {
  await expect.poll(() => place.allInnerTexts().then(String)).toMatch(text);
}

/** Confirms the open dialog, after the real command has accepted its line as a dry run. Returns the words that bash makes of the line. */
export async function confirm(page: Page, label: string): Promise<string[]> {
  const dialog = page.getByRole('dialog');
  const line = await dialog.locator('.command-line code').textContent();
  const words = execFileSync('bash', ['-c', `printf '%s\\0' ${line!}`], { encoding: 'utf8' })
    .split('\0')
    .slice(1, -1);
  const ran = await assent(`"${words.join('" "')}" --dry-run`, {
    ASSENT_ENDPOINTS: new URL(page.url()).origin,
  });
  expect(ran.code, ran.stderr).toBe(0);
  await expect.poll(() => button(dialog, label).isEnabled()).toBe(true);
  await button(dialog, label).click();
  await shows(page.locator('.toast, [role=dialog]'), 'Done.');
  return words;
}

/** For a dialog that closes by itself. */
export async function confirmAndClose(page: Page, label: string): Promise<string[]> {
  const words = await confirm(page, label);
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  return words;
}
