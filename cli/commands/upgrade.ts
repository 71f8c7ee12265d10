import { send } from "../../client/api.ts";
import { upgradeNodes } from "../../client/hosts/upgrade.ts";
import type { SwarmInfo } from "../../contract/api/types.ts";
import {
  BACKUPS_OFF_COMMAND,
  SWARM_SCHEDULE_LABEL,
} from "../../contract/options/backup-schedule.ts";
import { failedPrecondition, invalid } from "../../lib/errors.ts";
import type { SwarmCommand } from "../command.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { boolFlag } from "../flags/option.ts";
import {
  addLoginFlags,
  addPackageFlag,
  hostWorkOf,
  nodeAccessOf,
  packagesOf,
  rememberLogins,
  swarmdOf,
  type LoginFlags,
  type PackageFlags,
} from "../hosts.ts";
import { printable } from "../render/printable.ts";

interface UpgradeFlags extends PackageFlags, LoginFlags {
  readonly yes?: boolean;
}

/** Empty unless the upgrade starts the default backups: the swarm has no schedule, and has not switched backups off. */
function backupNotice({ Cluster, HasDefaultBackups }: SwarmInfo): string {
  if (HasDefaultBackups || Cluster?.Spec.Labels?.[SWARM_SCHEDULE_LABEL] !== undefined) return "";
  return `Note: after this upgrade, volumes and the swarm's state are backed up every night at 03:00 UTC, which pauses each service with data for up to 10 seconds. To switch that off afterwards: ${BACKUPS_OFF_COMMAND}\n`;
}

async function confirmClosedPorts(
  lines: readonly string[],
  { yes }: UpgradeFlags,
  context: Context,
): Promise<void> {
  const list = lines.map((line) => `  ${printable(line)}\n`).join("");
  context.out.write(
    `After the upgrade, published ports obey the firewall, which may close these:\n${list}`,
  );
  if (!yes && !(await confirm("Close them?", "--yes", context)))
    throw failedPrecondition("no node was upgraded");
}

export function addUpgrade(command: SwarmCommand, context: Context): void {
  addLoginFlags(addPackageFlag(command)).addOption(
    boolFlag("y,yes", "Do not ask for confirmation"),
  );
  command.action(async (flags: UpgradeFlags) => {
    const packages = packagesOf(flags);
    if (packages.length === 0)
      throw invalid(
        "this copy of Skep does not include Node.js: name a .deb or .tar.gz of Skep with --package",
      );
    const api = await swarmdOf(command, context);
    context.err.write(backupNotice((await send(api, "GET /info")).Swarm));
    context.out.write("Upgrading nodes\n");
    const upgraded = await upgradeNodes(hostWorkOf(context), api, {
      packages,
      confirmClosedPorts: (lines) => confirmClosedPorts(lines, flags, context),
      ...(await nodeAccessOf(flags, api, context)),
    });
    await rememberLogins(flags, api, context);
    context.out.write(`Nodes upgraded: ${upgraded}\n`);
  });
}
