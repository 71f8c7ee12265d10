import fs from "node:fs";
import path from "node:path";
import type { Browser } from "playwright-core";
import { chromiumPath, openBrowser } from "../../../dashboard/open-browser.ts";
import { bareHost } from "../../../lab/kernel-state.ts";
import type { Team } from "../../../lab/team.ts";

/** Starts Chromium in the laptop's network. It does not read the laptop's /etc/hosts, so `addresses` has those of the names that it needs. */
export function openLaptopBrowser(
  { site, laptop }: Team,
  addresses: Readonly<Record<string, string>> = {},
): Promise<Browser> {
  const wrapper = path.join(site.dir, "chromium");
  const line = bareHost(laptop.namespace).command(chromiumPath()).join(" ");
  const rules = Object.entries(addresses).map(([name, address]) => `MAP ${name} ${address}`);
  const flags = `--no-proxy-server --host-resolver-rules='${rules.join()}'`;
  fs.writeFileSync(wrapper, `#!/bin/sh\nexec ${line} ${flags} "$@"\n`, { mode: 0o755 });
  return openBrowser(wrapper);
}
