import { wireguardScript } from "../../client/hosts/distribution.ts";
import { installAdvice, MISSING_WIREGUARD_SCRIPT } from "../../contract/host-advice.ts";
import { localPackageManager } from "../../contract/local-package-manager.ts";
import { runProgram } from "../../lib/run-program.ts";
import type { Context } from "../context.ts";

/** Installs what this machine lacks for WireGuard if `mayInstall`. Otherwise it warns, as after a failure: a single node needs none. */
export async function bringWireguard(mayInstall: boolean, context: Context): Promise<void> {
  const { env, signal } = context;
  const found = await runProgram(["/bin/sh", "-c", MISSING_WIREGUARD_SCRIPT], { env, signal });
  const missing = found.split(" ").filter(Boolean);
  if (missing.length === 0) return;
  const manager = localPackageManager();
  const advice = installAdvice(manager, missing);
  if (mayInstall) {
    context.out.write(`Installing WireGuard: ${advice}\n`);
    if ((await context.runTool(["sh", "-c", wireguardScript(manager, missing)])) === 0) return;
  }
  context.err.write(`This machine cannot encrypt its traffic to other nodes. Next: ${advice}\n`);
}
