import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { wireguardScript } from "../../client/hosts/distribution.ts";
import { installAdvice, MISSING_WIREGUARD_SCRIPT } from "../../contract/host-advice.ts";
import { localPackageManager } from "../../contract/local-package-manager.ts";
import type { Context } from "../context.ts";

/** Installs what this machine lacks for WireGuard if `mayInstall`. Otherwise it warns, as after a failure: a single node needs none. */
export async function bringWireguard(mayInstall: boolean, context: Context): Promise<void> {
  const { stdout } = await promisify(execFile)("sh", ["-c", MISSING_WIREGUARD_SCRIPT]);
  const missing = stdout.split(" ").filter(Boolean);
  if (missing.length === 0) return;
  const manager = localPackageManager();
  const advice = installAdvice(manager, missing);
  if (mayInstall) {
    context.out.write(`Installing WireGuard: ${advice}\n`);
    if ((await context.runTool(["sh", "-c", wireguardScript(manager, missing)])) === 0) return;
  }
  context.err.write(`This machine cannot encrypt its traffic to other nodes. Next: ${advice}\n`);
}
