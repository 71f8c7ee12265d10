import { THIS_HOST, type Host } from "../../../client/hosts/host.ts";
import { swarmInfo } from "../../../client/hosts/membership.ts";
import { parseEndpoint, parseSshHost } from "../../../client/transport/endpoint.ts";
import { SYSTEM_SOCKET } from "../../../contract/default-paths.ts";
import { failedPrecondition, isSwarmError } from "../../../lib/errors.ts";
import type { Context } from "../../context.ts";
import {
  contextNames,
  currentContext,
  DEFAULT_CONTEXT,
  readContext,
} from "../../contexts/saved-context.ts";
import { useContext, writeContext } from "../../contexts/write-context.ts";
import { errorText } from "../../exit.ts";
import { warnOfVariables } from "./use.ts";

/** Whether a context is for all of the swarm at `host`. One that acts for a team is not. */
function isFor(host: string, configDir: string, name: string): boolean {
  try {
    const saved = readContext(configDir, name);
    return saved.host === host && !saved.team;
  } catch {
    // A damaged context only occupies its name.
    return false;
  }
}

/** The name of a context for the swarmd at an SSH destination. It is created if there is none. */
function contextFor(destination: string, configDir: string): string {
  const host = `ssh://${destination}`;
  const names = contextNames(configDir);
  const known = [currentContext(configDir), ...names].find((one) => isFor(host, configDir, one));
  if (known !== undefined) return known;
  const stem = `swarm-${parseSshHost(destination).host.replaceAll(":", "-")}`;
  let name = stem;
  for (let count = 2; names.includes(name); count++) name = `${stem}-${count}`;
  writeContext(configDir, name, { host }, true);
  return name;
}

/** The context through which the user reaches the swarmd of a host. It uses sudo only if that is needed. */
async function workingContext({ destination, swarmd }: Host, context: Context): Promise<string> {
  if (destination === THIS_HOST) {
    if (context.paths.socket === SYSTEM_SOCKET) return DEFAULT_CONTEXT;
    throw failedPrecondition("this machine's swarmd belongs to root: run swarm with sudo");
  }
  const { configDir, signal } = context;
  const { NodeID, Cluster } = await swarmInfo(swarmd);
  const reaches = async (maySudo: boolean): Promise<boolean> => {
    const endpoint = { ...parseEndpoint(`ssh://${destination}`), maySudo };
    return (await swarmInfo(await context.connect(endpoint, signal))).NodeID === NodeID;
  };
  // Without sudo, the user may be refused, or reach a swarmd of their own.
  const sudo = !(await reaches(false).catch(() => false));
  if (sudo && !(await reaches(true)))
    throw failedPrecondition(`ssh://${destination} reaches another swarmd`);
  const name = contextFor(destination, configDir);
  const saved = { ...readContext(configDir, name), sudo: sudo || undefined, swarmId: Cluster?.ID };
  writeContext(configDir, name, saved, false);
  return name;
}

/** Points the user's next commands at the swarm on a host. The swarm works either way, so a failure is only a warning. */
export async function adoptSwarm(host: Host, maySwitch: boolean, context: Context): Promise<void> {
  const { configDir, out, err, signal } = context;
  try {
    const before = currentContext(configDir);
    const name = await workingContext(host, context);
    if (name !== before && !maySwitch) {
      out.write(`Your commands still go to ${before}. Next: swarm context use ${name}\n`);
      return;
    }
    useContext(configDir, name);
    if (name !== before)
      out.write(`The current context is ${name}. To go back: swarm context use ${before}\n`);
    warnOfVariables(context);
    out.write("Next: swarm proxy enable for HTTPS, and swarm up in your project\n");
  } catch (error) {
    if (!isSwarmError(error) || signal.aborted) throw error;
    const cause = errorText(error, context.env);
    err.write(
      `WARNING: your commands do not go to this swarm yet, but where they went before: ${cause}\n`,
    );
  }
}
