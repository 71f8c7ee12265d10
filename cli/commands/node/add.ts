import type { Api } from "../../../client/api.ts";
import { addNodes } from "../../../client/hosts/add.ts";
import type { Host } from "../../../client/hosts/host.ts";
import { listNodes } from "../../../client/hosts/membership.ts";
import type { SwarmCommand } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import type { Context } from "../../context.ts";
import { rememberNodes } from "../../contexts/remember-nodes.ts";
import { toMap } from "../../flags/fields.ts";
import { boolFlag, choiceFlag, listFlag, textFlag } from "../../flags/option.ts";
import {
  addPackageFlag,
  hostOf,
  hostWorkOf,
  knownNodesOf,
  packagesOf,
  swarmdOf,
  type PackageFlags,
} from "../../hosts.ts";
import { adoptSwarm } from "../context/adopt.ts";

interface AddFlags extends PackageFlags {
  readonly advertiseAddr?: string;
  readonly dockerSocket?: boolean;
  readonly init?: boolean;
  readonly label?: readonly string[];
  readonly role?: "worker" | "manager";
  readonly yes?: boolean;
}

/** The machine of a manager that is up, if an earlier command has logged in there. */
async function managerHostOf(manager: Api, context: Context): Promise<Host | undefined> {
  const up = (await listNodes(manager)).filter(
    ({ ManagerStatus }) => ManagerStatus?.Reachability === "reachable",
  );
  const known = (await knownNodesOf(manager, context)).find(({ id }) =>
    up.some(({ ID }) => ID === id),
  );
  return known && hostOf(known.destination, context);
}

export function addNodeAdd(command: SwarmCommand, context: Context): void {
  addPackageFlag(command.argument("<[USER@]HOST...>"))
    .addOption(textFlag("advertise-addr", "Interface or address that the hosts advertise"))
    .addOption(boolFlag("docker-socket", "Serve the swarm at Docker's socket on the hosts"))
    .addOption(boolFlag("init", "Create a swarm on the first host unless it has one, and use it"))
    .addOption(listFlag("l,label", 'Label of the nodes ("key=value")'))
    .addOption(choiceFlag("role", "Role of the nodes (default worker)", ["worker", "manager"]))
    .addOption(boolFlag("y,yes", "Do not ask to install packages; with --init, use the new swarm"))
    .action(async (destinations: readonly string[], flags: AddFlags) => {
      const mayInstall = async (plan: string, isNeeded: boolean): Promise<boolean> => {
        // If only optional packages are missing, do not ask: they are worth a warning, but a question would stop a
        // script.
        if (!isNeeded && !flags.yes) return false;
        context.out.write(`These hosts need packages of their distribution:\n${plan}\n`);
        return flags.yes || confirm("Install them?", "--yes", context);
      };
      const hosts = [...new Set(destinations)].map((one) => hostOf(one, context));
      const options = {
        role: flags.role,
        labels: toMap(flags.label ?? []),
        advertiseAddr: flags.advertiseAddr ?? "",
        dockerSocket: flags.dockerSocket ?? false,
        packages: packagesOf(flags),
        mayInstall,
      };
      const manager = flags.init ? undefined : await swarmdOf(command, context);
      // Fails with advice if this node is not a manager.
      if (manager) await listNodes(manager);
      context.out.write("Adding nodes\n");
      const managerHost = manager && (await managerHostOf(manager, context));
      const nodeIds = await addNodes(hostWorkOf(context), hosts, manager, {
        ...options,
        managerHost,
      });
      const swarmd = manager ?? hosts[0]?.swarmd;
      if (swarmd)
        await rememberNodes(swarmd, ({ ID }) => hosts[nodeIds.indexOf(ID)]?.destination, context);
      // A script without --yes has not agreed that its later commands reach another swarm.
      const maySwitch = flags.yes === true || context.terminal.isInputTTY;
      if (flags.init && hosts[0]) await adoptSwarm(hosts[0], maySwitch, context);
    });
}
