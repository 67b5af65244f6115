/** Debian's Chromium, installed if it is missing, with a page that records every console error. */

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import axe from 'axe-core';
import { chromium, type Page } from 'playwright-core';
import { expect } from 'vitest';
import { codesIn } from '../unit/base/wording/known-codes.ts';

export function chromiumPath(): string {
  execFileSync(join(import.meta.dirname, '../../scripts/install-peers'), ['chromium']);
  return execFileSync('which', ['chromium'], { encoding: 'utf8' }).trim();
}

/** A preview waits 2 s for an index that is catching up, and then goes on without its text. */
const previewGivesUp = /status of 504 .*\/v1\/search\/text\?.*&timeoutMs=2000$/;

export async function openBrowser() {
  const browser = await chromium.launch({ executablePath: chromiumPath() });
  const page = await browser.newPage({ viewport: { width: 1360, height: 900 } });
  page.setDefaultTimeout(30_000);
  const errors: string[] = [];
  page.on('pageerror', (error) => errors.push(String(error)));
  page.on('console', (message) => {
    const text = `${message.text()} ${message.location().url}`;
    if (message.type() === 'error' && !previewGivesUp.test(text)) errors.push(text);
  });
  return { page, errors, close: () => browser.close() };
}

const looks = [
  { name: 'phone', width: 390, colorScheme: 'dark' },
  { name: 'desktop', width: 1360, colorScheme: 'light' },
] as const;

/** The text that a person reads. Commands, keys and raw data are marked as code, and left out. */
const proseScript = `(() => {
  const texts = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  const prose = [];
  while (texts.nextNode())
    if (!texts.currentNode.parentElement.closest('code, pre, textarea, .sections'))
      prose.push(texts.currentNode.data);
  return prose.join(' ');
})()`;

export async function checkWords(page: Page, title: string): Promise<void> {
  expect.soft(codesIn(await page.evaluate<string>(proseScript)), `codes on ${title}`).toEqual([]);
}

/**
 * Checks that the page shows no code in place of words. On a dark phone and a light desktop it
 * must fit the width, and axe must find nothing serious.
 * BELLWETHER_SCREENSHOTS names a folder for pictures of both.
 */
export async function checkLooks(page: Page, title: string): Promise<void> {
  await checkWords(page, title);
  if (!(await page.evaluate('"axe" in window'))) await page.evaluate(axe.source);
  for (const { name, width, colorScheme } of looks) {
    await page.setViewportSize({ width, height: 900 });
    await page.emulateMedia({ colorScheme });
    const { violations } = await page.evaluate<axe.AxeResults>('axe.run({ preload: false })');
    const serious = violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .flatMap(({ id, nodes }) => nodes.map(({ html }) => `${id}: ${html}`));
    const folder = process.env.BELLWETHER_SCREENSHOTS;
    if (folder)
      await page.screenshot({ path: join(folder, `${title}-${name}.png`), fullPage: true });
    expect.soft(serious, `${title} on a ${name}`).toEqual([]);
    expect.soft(await page.evaluate('document.documentElement.scrollWidth'), title).toBe(width);
  }
}
