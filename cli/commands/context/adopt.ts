import { THIS_HOST, type Host } from "../../../client/hosts/host.ts";
import { swarmInfo } from "../../../client/hosts/membership.ts";
import { about } from "../../../client/hosts/until.ts";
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

/** The name of a context for the swarmd at an SSH destination. No existing context is changed. */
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

/** The context through which the user reaches the swarmd of a host. Throws if that takes sudo, as the set-up may have. */
async function workingContext({ destination, swarmd }: Host, context: Context): Promise<string> {
  if (destination === THIS_HOST) {
    if (context.paths.socket === SYSTEM_SOCKET) return DEFAULT_CONTEXT;
    throw failedPrecondition("this machine's swarmd belongs to root: run swarm with sudo");
  }
  const name = contextFor(destination, context.configDir);
  const api = await context.connect(parseEndpoint(`ssh://${destination}`), context.signal);
  const advice = `\nThe user must be in the group of "swarm install --group" there. Then: swarm context use ${name}`;
  const reached = await about(name, swarmInfo(api), advice);
  if (reached.NodeID === (await swarmInfo(swarmd)).NodeID) return name;
  // `swarm dial-stdio` prefers the user's own swarmd to root's.
  throw failedPrecondition(
    `${name} reaches another swarmd on that host, probably the user's own. ` +
      `For a context of the new swarm: swarm context create NAME -H ssh://${destination}${SYSTEM_SOCKET}`,
  );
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
    out.write("Next: swarm proxy enable --email ADDRESS for HTTPS, and swarm up in your project\n");
  } catch (error) {
    if (!isSwarmError(error) || signal.aborted) throw error;
    const cause = errorText(error, context.env);
    err.write(
      `WARNING: your commands do not go to this swarm yet, but where they went before: ${cause}\n`,
    );
  }
}
