import { execFileSync } from "node:child_process";
import { chromium, type Browser, type Page } from "playwright-core";
import type { RunningCommand } from "../system/swarm-process.ts";
import { until } from "../system/until.ts";

/** Disables the browser's update checks. */
const QUIET = ["--disable-background-networking", "--disable-component-update", "--disable-sync"];

/** Flags of a swarmd that serves the dashboard itself. */
export const WITH_DASHBOARD = ["--runtime", "process", "--dashboard-addr", "127.0.0.1:0"];

/** The path of Debian's Chromium; empty where it is not installed. */
export function chromiumPath(): string {
  try {
    return execFileSync("sh", ["-c", "command -v chromium"]).toString().trim();
  } catch {
    return "";
  }
}

/** Starts a headless browser. Chromium's own sandbox does not work for root. */
export function openBrowser(executablePath: string): Promise<Browser> {
  const chromiumSandbox = process.getuid?.() !== 0;
  return chromium.launch({ executablePath, args: QUIET, chromiumSandbox });
}

/** The link that a running `swarm dashboard --url` prints. */
export async function linkOf(command: Pick<RunningCommand, "text">): Promise<string> {
  return until("the link is printed", async () => /http:\S+/.exec(command.text())?.[0]);
}

/** Resolves when the page receives live updates. */
export function isLive(page: Page): Promise<void> {
  return page.getByText("live", { exact: true }).waitFor();
}
