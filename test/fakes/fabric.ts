import { systemClock } from "../../lib/clock.ts";
import { FabricNamespace } from "../../worker/network/fabric/namespace.ts";
import { runScript } from "../../worker/network/fabric/run-script.ts";

/** Stands for the fabric of {@link openFabric}. */
export const FABRIC_FILE = "/run/netns/fabric";

/**
 * A fabric that routes between all its tasks: it has no rules, no uplink and no other nodes. It hides /run, so it is only
 * for suites of `describeInOwnNetwork`, and ends with them.
 */
export async function openFabric(): Promise<FabricNamespace> {
  await runScript([], "mount -t tmpfs tmpfs /run");
  const options = { dir: "", file: FABRIC_FILE, userNamespace: 0 };
  const fabric = await FabricNamespace.open(options, systemClock);
  await runScript(fabric.enter, "echo 1 >/proc/sys/net/ipv4/ip_forward");
  return fabric;
}
