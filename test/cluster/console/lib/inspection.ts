// What is asked of every page and every dialog. Each function returns what it has found wrong.

import axe from 'axe-core';
import type { Page } from 'playwright-core';

const TABS_MAX = 2_000;

/** Waits until the page has its data, and has drawn it. */
export async function settled(page: Page): Promise<void> {
  await page.locator('body:has(h1):not(:has([aria-busy="true"]))').waitFor();
  await page.evaluate(
    'new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)))',
  );
}

/** Goes there as a link of the console does, which is much quicker than a load. */
export async function goTo(page: Page, address: string): Promise<void> {
  const title = await page.title();
  await page.evaluate((url) => history.pushState(null, '', url), address);
  await page.waitForFunction((former) => document.title !== former, title);
  await settled(page);
}

/** By all rules that axe applies by default, which are those of WCAG 2.1 A and AA and its own best practices. */
export async function barriers(page: Page): Promise<string[]> {
  if (!(await page.evaluate(() => 'axe' in window))) await page.evaluate(axe.source);
  return page.evaluate(async () => {
    const { violations } = await (window as unknown as { axe: typeof axe }).axe.run(
      document.querySelector('[role$="dialog"]') ?? document,
      { resultTypes: ['violations'], preload: false },
    );
    return violations.map(
      ({ id, nodes: [first] }) =>
        `${id}: ${first!.html.slice(0, 160)} ${first!.failureSummary ?? ''}`,
    );
  });
}

/** Neither the page nor a dialog may scroll sideways or cut anything off. A table or a graph may scroll inside of its own box. */
export function overflows(page: Page): Promise<string[]> {
  return page.evaluate(() =>
    [...document.querySelectorAll('html, main, .card, [role$="dialog"]')]
      .filter(
        (box) =>
          box.scrollWidth > box.clientWidth + 1 ||
          box.getBoundingClientRect().right > innerWidth + 1,
      )
      .map(
        (box) =>
          `overflow: ${box.scrollWidth} pixels in ${box.clientWidth} of ${box.outerHTML.slice(0, 160)}`,
      ),
  );
}

/**
 * Presses Tab, or the arrow in a menu, until the focus has gone round, and returns the controls that it has passed over. Tabs, radio buttons and the rows
 * of a grid count as reached with their group, because arrow keys move inside of it.
 */
export async function unreachable(page: Page): Promise<string[]> {
  const key = (await page.locator('[role="menu"]').count()) > 0 ? 'ArrowDown' : 'Tab';
  const walk = await page.evaluateHandle(() => {
    const root = document.querySelector('[role$="dialog"]') ?? document.body;
    const controls = [...root.querySelectorAll('*')].filter(
      (one) =>
        (one.matches(
          'a[href], button, input, select, textarea, summary, [role="button"], [role="link"], [role="tab"]',
        ) ||
          (getComputedStyle(one).cursor === 'pointer' &&
            getComputedStyle(one.parentElement!).cursor !== 'pointer')) &&
        one.checkVisibility({ visibilityProperty: true }) &&
        one.closest(':disabled, [data-disabled], [aria-hidden="true"], [inert]') === null &&
        // React Aria adds it for screen readers on phones, which have no Escape.
        one.ariaLabel !== 'Dismiss',
    );
    const state = { controls, reached: new Set<Element>(), repeats: 0 };
    document.addEventListener('focusin', ({ target }) => {
      if (state.reached.has(target as Element)) state.repeats += 1;
      state.reached.add(target as Element);
    });
    if (document.activeElement?.matches('button, [role^="menuitem"]'))
      state.reached.add(document.activeElement);
    return state;
  });
  const left = () =>
    walk.evaluate(({ controls, reached, repeats }) => ({
      isRound: repeats > reached.size,
      missed: controls
        .filter((one) => {
          const group =
            one.closest('[role="tablist"], [role="radiogroup"], [role="grid"], [role="toolbar"]') ??
            one;
          return one.isConnected && ![...reached].some((focused) => group.contains(focused));
        })
        .map((one) => `not reached by keyboard: ${one.outerHTML.slice(0, 200)}`),
    }));
  for (let tabs = 0; ; ) {
    const { isRound, missed } = await left();
    if (missed.length === 0 || isRound || tabs > TABS_MAX) return missed;
    const count = Math.max(4, Math.min(missed.length, 20));
    await Promise.all(Array.from({ length: count }, () => page.keyboard.press(key)));
    tabs += count;
  }
}
