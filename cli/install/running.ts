import { existsSync, realpathSync, statSync } from "node:fs";
import path from "node:path";
import { sleep } from "../../lib/clock.ts";
import { DOCKER_SOCKET, ENGINE_SOCKET, SYSTEM_SOCKET } from "../../contract/default-paths.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";
import { parseEndpoint } from "../../client/transport/endpoint.ts";
import type { Context } from "../context.ts";
import { DRIVER, removeEngineNetworks } from "./engine-networks.ts";
import { isUnit, type MachineModules, type MachineOptions } from "./machine.ts";

export interface MachineFlags {
  readonly dryRun?: boolean;
  readonly root?: string;
}

/** Whether systemd runs this machine (sd_booted(3)). */
const SYSTEMD_RUNS = "/run/systemd/system";

const ANSWER_DEADLINE_MS = 30_000;

const POLL_PERIOD_MS = 100;

/**
 * The machine that the flags name: this one, or a directory. Throws `not-found` for a directory that does not exist,
 * and `denied` when only root may change the machine.
 */
export function machineOf(
  { dryRun = false, root }: MachineFlags,
  { machineRoot }: Context,
): MachineOptions {
  if (root !== undefined && path.resolve(root) !== machineRoot) {
    if (root === "" || !statSync(root, { throwIfNoEntry: false })?.isDirectory())
      throw new SwarmError("not-found", `--root needs a directory, and "${root}" is none`);
    return { root: path.resolve(root), isLive: false, isDryRun: dryRun };
  }
  if (!dryRun && process.getuid?.() !== 0)
    throw new SwarmError(
      "denied",
      "only root can do this: use sudo. --dry-run shows what would be done",
    );
  const isLive = machineRoot === "/" && existsSync(SYSTEMD_RUNS);
  return { root: machineRoot, isLive, isDryRun: dryRun };
}

export function modulesOf(context: Context): MachineModules {
  return {
    runTool: context.runTool,
    print: (line) => context.out.write(`${line}\n`),
    answers: async () => {
      const api = await context.connect(parseEndpoint(`unix://${SYSTEM_SOCKET}`), context.signal);
      return api.ping().then(
        () => true,
        () => false,
      );
    },
    releaseEngine: (isDryRun) => releaseEngine(isDryRun, context),
  };
}

/** It only warns of a failure, because a broken engine must not keep Skep from being removed. */
async function releaseEngine(
  isDryRun: boolean,
  { connect, signal, out, err }: Context,
): Promise<void> {
  const socket = [ENGINE_SOCKET, DOCKER_SOCKET].find((file) => existsSync(file));
  if (socket === undefined) return;
  try {
    const api = await connect(parseEndpoint(`unix://${socket}`), signal);
    await removeEngineNetworks(api, isDryRun, (name) =>
      out.write(`remove  the engine's network ${name}: its containers are disconnected\n`),
    );
  } catch (error) {
    signal.throwIfAborted();
    err.write(
      `The engine's overlay networks could not be removed: ${messageOf(error)}. ` +
        `To see those that are left: docker network ls --filter driver=${DRIVER}\n`,
    );
  }
}

/**
 * Waits until the swarmd of an active unit answers, so that a following `swarm init` does not start a second one.
 * It only warns at the deadline, because the operator may have given the unit another socket.
 */
export async function waitForSwarmd(
  modules: MachineModules,
  { clock, signal, err }: Context,
): Promise<void> {
  if (!(await isUnit("active", modules))) return;
  const deadline = clock.monotonic() + ANSWER_DEADLINE_MS;
  while (!(await modules.answers())) {
    if (clock.monotonic() > deadline)
      return err.write(
        `swarmd does not answer on ${SYSTEM_SOCKET} after ${ANSWER_DEADLINE_MS / 1000} s. ` +
          "See its log: journalctl -u swarmd\n",
      );
    await sleep(clock, POLL_PERIOD_MS, signal);
  }
}

/** The first of `folders` in which `name` is the program `target`, as installed by npm or a package. */
export function folderOf(
  name: string,
  target: string,
  folders: readonly string[],
): string | undefined {
  return folders.find((folder) => {
    try {
      return realpathSync(path.join(folder, name)) === realpathSync(target);
    } catch {
      return false;
    }
  });
}
