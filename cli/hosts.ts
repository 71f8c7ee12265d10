/** Shared code of the commands that work over SSH. */
import { networkInterfaces } from "node:os";
import type { Api } from "../client/api.ts";
import { parseSshHost } from "../client/transport/endpoint.ts";
import type { KnownNode, Logins } from "../client/hosts/destinations.ts";
import { openHost, THIS_HOST, type Host } from "../client/hosts/host.ts";
import { swarmInfo } from "../client/hosts/membership.ts";
import type { NodeAccess } from "../client/hosts/node-hosts.ts";
import { packageOfBundle, packagesAt, type Package } from "../client/hosts/package-choice.ts";
import type { HostWork } from "../client/hosts/until.ts";
import { nodeName } from "../contract/views/swarm.ts";
import { packageRoot } from "../lib/package-root.ts";
import { apiOf, type SwarmCommand } from "./command.ts";
import type { Context } from "./context.ts";
import { readKnownNodes } from "./contexts/known-nodes.ts";
import { rememberNodes } from "./contexts/remember-nodes.ts";
import { repeatedFlag, textFlag, valueFlag } from "./flags/option.ts";
import { isBundle } from "./install/bundle.ts";
import { printable } from "./render/printable.ts";
import { systemSwarmdAdvice } from "./system-swarmd.ts";

export interface PackageFlags {
  readonly package?: string;
}

export interface LoginFlags {
  readonly ssh?: readonly (readonly [node: string, destination: string])[];
  readonly sshUser?: string;
}

export function addPackageFlag(command: SwarmCommand): SwarmCommand {
  const about =
    "The .deb, .rpm or .tar.gz of Skep to install, or a directory of them (default: a copy of this program)";
  return command.addOption(textFlag("package", about, "file"));
}

export function addLoginFlags(command: SwarmCommand): SwarmCommand {
  const named = (text: string): readonly [string, string] => {
    const [, node, destination] = /^([^=]+)=(.+)$/.exec(text) ?? [];
    if (!node || !destination) throw new Error("use NODE=[user@]host[:port]");
    parseSshHost(destination);
    return [node, destination];
  };
  const user = (text: string): string => parseSshHost(`${text}@host`).user ?? "";
  return command.addOptions(
    repeatedFlag(
      "ssh",
      "node=host",
      "Reach a node at [user@]host[:port], not at its address",
      named,
    ),
    valueFlag("ssh-user", "string", "User for the other nodes (default: as ssh chooses)", user),
  );
}

export function hostOf(destination: string, context: Context): Host {
  return context.openHost?.(destination) ?? openHost(destination, context.signal);
}

/** The packages that the flags name, or else this program if it includes Node.js. */
export function packagesOf(flags: PackageFlags): readonly Package[] {
  if (flags.package !== undefined) return packagesAt(flags.package);
  const root = packageRoot(import.meta.dirname);
  return isBundle(root) ? [packageOfBundle(root)] : [];
}

/** How nodes are reached. `user` is the SSH user of the connection to the swarm. */
export function loginsOf({ ssh = [], sshUser }: LoginFlags, user: string | undefined): Logins {
  const interfaces = Object.values(networkInterfaces()).flatMap((entries) => entries ?? []);
  return {
    named: Object.fromEntries(ssh),
    user: sshUser,
    usualUser: user,
    ownAddresses: interfaces.map(({ address }) => address),
  };
}

export async function knownNodesOf(
  api: Api,
  { configDir }: Context,
): Promise<readonly KnownNode[]> {
  const swarmId = (await swarmInfo(api)).Cluster?.ID;
  return swarmId === undefined ? [] : readKnownNodes(configDir, swarmId);
}

/** Saves what `--ssh` has named, for later commands. */
export function rememberLogins(
  { ssh = [] }: LoginFlags,
  api: Api,
  context: Context,
): Promise<void> {
  const named = new Map(ssh);
  return rememberNodes(api, (node) => named.get(nodeName(node)), context);
}

/** How the nodes of the swarm behind `api` are reached and unlocked. */
export async function nodeAccessOf(
  flags: LoginFlags,
  api: Api,
  context: Context,
): Promise<NodeAccess> {
  const known = await knownNodesOf(api, context);
  const { endpoint } = api;
  return {
    askUnlockKey: () => context.ask("Enter unlock key: ", context.signal, true),
    logins: {
      ...loginsOf(flags, endpoint.kind === "ssh" ? endpoint.machine.user : undefined),
      known,
    },
    openHost: (destination) => hostOf(destination, context),
  };
}

/**
 * The swarmd that the command is meant for. A user without their own swarmd reaches root's through sudo, as on every
 * other host. Running the whole command under sudo would not do, because ssh would not have the user's keys.
 */
export async function swarmdOf(command: SwarmCommand, context: Context): Promise<Api> {
  const api = await apiOf(command, context);
  try {
    await api.ping();
    return api;
  } catch (error) {
    if ((await systemSwarmdAdvice(error, context)) === undefined) throw error;
    return hostOf(THIS_HOST, context).swarmd;
  }
}

/** Prints a line for each step. */
export function hostWorkOf({ clock, signal, out, err }: Context): HostWork {
  return {
    clock,
    signal,
    onStep: (text, subject) =>
      out.write(`${printable(subject === undefined ? text : `  ${subject}: ${text}`)}\n`),
    onWarning: (text) => err.write(`WARNING: ${printable(text)}\n`),
  };
}
