import { isOverlayDriver, MTU_OPTION } from "../../model/overlay.ts";
import type { NetworkSpec } from "../../proto/generated.ts";

/** Options that affect only the network's own traffic. */
const PLAIN_OPTIONS: readonly string[] = ["encrypted", MTU_OPTION];

/** Describes the settings of a network that affect the nodes or other networks. Only admins may use them. */
export function networkPrivileges({
  driver,
  ingress,
  ipam,
  configFrom,
}: NetworkSpec): readonly string[] {
  const options = Object.keys(driver?.options ?? {}).filter((key) => !PLAIN_OPTIONS.includes(key));
  return [
    ...(driver?.name && isOverlayDriver(driver.name)
      ? []
      : [`the driver ${driver?.name || "bridge"}`]),
    ...(ingress ? ["the routing mesh (--ingress)"] : []),
    ...(ipam?.configs.length ? ["a chosen subnet"] : []),
    ...(configFrom ? ["--config-from"] : []),
    ...[...options, ...Object.keys(ipam?.driver?.options ?? {})].map((key) => `the option ${key}`),
  ];
}
