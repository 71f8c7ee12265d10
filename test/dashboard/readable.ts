import assert from "node:assert/strict";
import axe from "axe-core";
import type { Page } from "playwright-core";

/**
 * A page that is behind for five seconds dims itself on purpose, and on a busy machine `axe-core` blocks it for that long.
 * So the contrast is measured without that dimming.
 */
const CHECK = `(async () => {
  const undimmed = new CSSStyleSheet();
  undimmed.replaceSync("main.outdated > * { opacity: 1 !important }");
  document.adoptedStyleSheets.push(undimmed);
  return axe.run().finally(() => document.adoptedStyleSheets.pop());
})()`;

/** Asserts that the page is no wider than its window, and that `axe-core` finds nothing. */
export async function assertReadable(page: Page, what: string): Promise<void> {
  const width = await page.evaluate<number>("document.documentElement.scrollWidth");
  assert.equal(width, page.viewportSize()?.width, `the width of ${what}`);
  // Evaluated, because the page loads no third-party scripts.
  await page.evaluate(axe.source);
  const { violations } = await page.evaluate<axe.AxeResults>(CHECK);
  const found = violations.map(({ help, nodes }) => [help, ...nodes.map(({ html }) => html)]);
  assert.deepEqual(found, [], what);
}
