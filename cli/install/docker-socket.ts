/**
 * Puts Skep at Docker's socket, and takes it away, without restarting the engine. A unix socket answers under each of
 * its hard links, and systemd keeps a unit's socket open when its new path is the same file as the old one. So the
 * engine's socket has both paths while systemd reloads. Each step can be repeated after an interruption.
 */
import { Problems } from "../../compose/problems.ts";
import { parseYaml } from "../../compose/syntax.ts";
import { DOCKER_SOCKET, ENGINE_SOCKET, SYSTEM_CONFIG } from "../../contract/default-paths.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { readIfThere } from "../../lib/read-if-there.ts";
import { sha256Hex } from "../../lib/sha256.ts";
import { textOf } from "../../lib/text-file.ts";
import {
  DOCKER_SOCKET_FILES,
  RELAY_SERVICE,
  RELAY_SOCKET,
  UNIT,
  type MachineFile,
} from "./files.ts";
import { isUnit, printSteps, runner, type MachineModules, type MachineOptions } from "./machine.ts";
import { MadeFiles } from "./made.ts";
import { planInstall, planUninstall } from "./plan.ts";

const PATHS: readonly string[] = Object.values(DOCKER_SOCKET_FILES);

/** Shell commands that succeed on a machine that is set up otherwise, and what to do about that. */
const OBSTACLES: readonly (readonly [test: string, text: string])[] = [
  [
    "! systemctl is-active --quiet docker.socket",
    "docker.socket is not running. Install Docker Engine with its systemd units, then: systemctl start docker",
  ],
  [
    "! systemctl show --property ExecStart docker | grep -q fd://",
    "the Docker Engine opens its socket itself. Start it with -H fd://, as its own unit does: systemctl cat docker",
  ],
  [
    `systemctl show --property ExecStart ${UNIT} | grep -q -e --docker-host -e docker.sock`,
    `your ${UNIT} names a socket of Docker. Remove that from the unit, and your overrides of docker.socket: systemctl cat swarmd docker.socket`,
  ],
];

/** Whether an earlier `install` has put Skep at Docker's socket, or has begun to. */
export function hasDockerSocket(root: string): boolean {
  const { files } = MadeFiles.read(root);
  return PATHS.some((path) => path in files);
}

function configuresDockerHost(): boolean {
  const bytes = readIfThere(SYSTEM_CONFIG);
  const parsed = bytes && parseYaml(textOf(bytes, SYSTEM_CONFIG), SYSTEM_CONFIG, new Problems());
  return parsed?.documents.some((document) => document.has("docker-host")) ?? false;
}

/** Throws `failed-precondition` if the socket of this machine's engine cannot be moved. */
export async function checkDockerSocket(modules: MachineModules): Promise<void> {
  const { runTool, answers } = modules;
  if (!(await isUnit("active", modules)) && (await answers()))
    throw failedPrecondition(
      `cannot use --docker-socket: systemd has not started this swarmd. Stop it, then: systemctl start ${UNIT}`,
    );
  for (const [test, text] of OBSTACLES)
    if ((await runTool(["sh", "-c", test])) === 0)
      throw failedPrecondition(`cannot use --docker-socket: ${text}`);
  if (configuresDockerHost())
    throw failedPrecondition(
      `cannot use --docker-socket: ${SYSTEM_CONFIG} sets docker-host. Remove that line`,
    );
}

/** Makes `files`, which are those of {@link DOCKER_SOCKET_FILES}, and lets systemd apply them. */
export async function takeDockerSocket(
  files: readonly MachineFile[],
  options: MachineOptions,
  modules: MachineModules,
): Promise<void> {
  const made = MadeFiles.read(options.root);
  const run = runner(options, modules);
  const isActive = async (unit: string): Promise<boolean> =>
    options.isLive && (await isUnit("active", modules, unit));
  const isTaken = await isActive(RELAY_SOCKET);
  // With the drop-in, the engine's socket has its new path already, or gets it when it starts.
  if (made.hashAt(DOCKER_SOCKET_FILES.engine) === undefined)
    await run(["ln", "--force", DOCKER_SOCKET, ENGINE_SOCKET]);
  const steps = planInstall(files, made.files, (path) => made.hashAt(path), sha256Hex);
  printSteps(steps, options, modules);
  const written = steps.filter(({ action }) => action === "write");
  if (written.length > 0 && !options.isDryRun) await made.write(written);
  if (written.length > 0 || !isTaken) await run(["systemctl", "daemon-reload"]);
  if (isTaken) return run(["systemctl", "try-restart", RELAY_SERVICE]);
  // Restart swarmd first. Until then it reaches the engine at Docker's socket, which the relay would lead back to
  // swarmd.
  await run(["systemctl", "try-restart", UNIT]);
  await run(["systemctl", "enable", "--now", RELAY_SOCKET]);
  if (options.isLive)
    modules.print(
      `Running containers that mount ${DOCKER_SOCKET} see the swarm after their next restart.`,
    );
}

/** Gives the socket back to the engine. The caller restarts or stops swarmd, and then calls {@link dropEnginePath}. */
export async function releaseDockerSocket(
  options: MachineOptions,
  modules: MachineModules,
): Promise<void> {
  const made = MadeFiles.read(options.root);
  const run = runner(options, modules);
  if (made.hashAt(DOCKER_SOCKET_FILES.socket) !== undefined) {
    await run(["systemctl", "daemon-reload"]);
    await run(["systemctl", "disable", "--now", RELAY_SOCKET]);
    await run(["systemctl", "stop", RELAY_SERVICE]);
  }
  const link = `test ! -S ${ENGINE_SOCKET} || ln --force ${ENGINE_SOCKET} ${DOCKER_SOCKET}`;
  await run(["sh", "-c", link]);
  const steps = planUninstall(made.files, (path) => made.hashAt(path)).filter(({ path }) =>
    PATHS.includes(path),
  );
  printSteps(steps, options, modules);
  if (!options.isDryRun) await made.remove(steps.filter(({ action }) => action !== "keep"));
  await run(["systemctl", "daemon-reload"]);
}

/** Removes the second path of the engine's socket, unless a drop-in that the operator has changed still names it. */
export async function dropEnginePath(
  options: MachineOptions,
  modules: MachineModules,
): Promise<void> {
  if (options.isDryRun || !hasDockerSocket(options.root))
    await runner(options, modules)(["rm", "--force", ENGINE_SOCKET]);
}
