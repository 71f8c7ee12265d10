import { FIREWALL_SCRIPT, parseFirewall } from "../../../../contract/host-firewall.ts";
import type { HostFirewall } from "../../../../proto/generated.ts";
import type { Tools } from "../tools.ts";

/** Changes of the networks wait for the same tools, and a firewall with long lists of addresses is slow to list. */
const READING_SECONDS_MAX = 2;

/** Which ports the host's firewall closes; null if its rules cannot be read in time. */
export async function readFirewall(tools: Tools): Promise<HostFirewall | null> {
  const command = [`${READING_SECONDS_MAX}`, "sh", "-c", FIREWALL_SCRIPT];
  const { out, failure } = await tools.try("timeout", command);
  return failure === null ? parseFirewall(out) : null;
}
