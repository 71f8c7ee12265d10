import { upgradeNodes } from "../../client/hosts/upgrade.ts";
import { invalid } from "../../lib/errors.ts";
import type { SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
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

export function addUpgrade(command: SwarmCommand, context: Context): void {
  addLoginFlags(addPackageFlag(command)).action(async (flags: PackageFlags & LoginFlags) => {
    const packages = packagesOf(flags);
    if (packages.length === 0)
      throw invalid(
        "this copy of Skep does not include Node.js: name a .deb or .tar.gz of Skep with --package",
      );
    const api = await swarmdOf(command, context);
    context.out.write("Upgrading nodes\n");
    const upgraded = await upgradeNodes(hostWorkOf(context), api, {
      packages,
      ...(await nodeAccessOf(flags, api, context)),
    });
    await rememberLogins(flags, api, context);
    context.out.write(`Nodes upgraded: ${upgraded}\n`);
  });
}
