// Starts Chromium, and watches its pages for what must never happen on them.

import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, type BrowserContext, chromium } from 'playwright-core';

/** The first is Chromium without its windows, each of which costs more than the page in it. */
const NAMES = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome'];
/** Playwright adds the flags that switch off updates, synchronisation and other traffic of the browser's own. */
const FLAGS = ['--disable-gpu', '--disable-quic', '--host-resolver-rules=MAP *.test 127.0.0.1'];

/** Every name that ends in `.test` leads it to this machine. */
export function startBrowser(): Promise<Browser> {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  const executablePath =
    process.env['CHROMIUM'] ??
    NAMES.flatMap((name) => folders.map((folder) => join(folder, name))).find(existsSync);
  if (executablePath === undefined) {
    throw new Error(
      'chromium is not on the PATH: install it (test/sdk/interop/install-debian.sh does), or name its program in CHROMIUM',
    );
  }
  return chromium.launch({ executablePath, args: FLAGS, handleSIGTERM: false });
}

/** The list grows with every violation of the policy, uncaught error, native dialog, and load from another origin. */
export async function watch(context: BrowserContext, origin: string): Promise<string[]> {
  const problems: string[] = [];
  await context.addInitScript(`addEventListener('securitypolicyviolation', (event) =>
    console.error('violation of ' + event.effectiveDirective + ': ' + [event.blockedURI, event.sourceFile, event.sample].join(' ')))`);
  context.on('console', (message) => {
    // React reports in this form what an error boundary has caught.
    if (/^(violation of |(Type|Range|Reference)Error)/.test(message.text()))
      problems.push(message.text());
  });
  context.on('weberror', (thrown) =>
    problems.push(`uncaught error: ${thrown.error().stack ?? thrown.error().message}`),
  );
  context.on('dialog', (dialog) => {
    problems.push(`native dialog: ${dialog.message()}`);
    dialog.dismiss().catch(() => undefined);
  });
  context.on('request', (request) => {
    // A login leaves for the identity provider.
    if (request.isNavigationRequest() || new URL(request.url()).origin === origin) return;
    problems.push(`loaded from elsewhere: ${request.url()}`);
  });
  return problems;
}
