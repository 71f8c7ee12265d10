import assert from "node:assert/strict";
import axe from "axe-core";
import type { Page } from "playwright-core";

/** Asserts that the page is no wider than its window, and that `axe-core` finds nothing. */
export async function assertReadable(page: Page, what: string): Promise<void> {
  const width = await page.evaluate<number>("document.documentElement.scrollWidth");
  assert.equal(width, page.viewportSize()?.width, `the width of ${what}`);
  // Evaluated, because the page loads no third-party scripts.
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>("axe.run()");
  const found = violations.map(({ help, nodes }) => [help, ...nodes.map(({ html }) => html)]);
  assert.deepEqual(found, [], what);
}
