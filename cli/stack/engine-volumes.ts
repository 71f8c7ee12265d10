/** Copies the named volumes that Compose has left on a machine that is no node. They are only read. */
import { Readable } from "node:stream";
import type { Api } from "../../client/api.ts";
import type { Prepared } from "../../manager/stacks/planner/prepared.ts";
import { failedPrecondition, onCode } from "../../lib/errors.ts";
import { runProgram, startProgram, tryProgram } from "../../lib/run-program.ts";
import type { Context } from "../context.ts";
import { fillVolume, knownVolumes } from "./data-directories.ts";
import type { Work } from "../../client/work.ts";
import { onErrno } from "../../lib/errno.ts";

const CLEAN_UP_LIMIT_MS = 10_000;

/** A tar archive without entries. */
const EMPTY_ARCHIVE = Buffer.alloc(1_024);

/** The engine may be in a virtual machine, so the files are read through a container, which never starts. */
async function* archiveOf(volume: string, { env, signal }: Context): AsyncIterable<Uint8Array> {
  const docker = async (...args: readonly string[]): Promise<string> =>
    (await runProgram(["docker", ...args], { env, signal })).trim();
  if ((await docker("ps", "--quiet", `--filter=volume=${volume}`)) !== "")
    throw failedPrecondition(`a container still uses volume ${volume}. Next: docker compose down`);
  const input = Readable.from([EMPTY_ARCHIVE]);
  const image = (await tryProgram(["docker", "import", "-"], { env, signal, input })).out.trim();
  let container = "";
  try {
    container = await docker("create", `--volume=${volume}:/volume:ro`, image, "none");
    const copy = startProgram(["docker", "cp", `${container}:/volume/.`, "-"], { env, signal });
    yield* copy.child.stdout as Readable;
    if ((await copy.exit) !== 0)
      throw failedPrecondition(`volume ${volume} could not be copied: ${copy.messages()}`);
  } finally {
    // Also after Ctrl-C.
    const cleanUp = { env, timeoutMs: CLEAN_UP_LIMIT_MS };
    await tryProgram(["docker", "rm", container], cleanUp);
    await tryProgram(["docker", "rmi", image], cleanUp);
  }
}

/**
 * Returns a function that tells which of some volumes this machine has. On a node, the swarm knows them and uses them where
 * they are.
 */
export function engineVolumesOf(
  api: Api,
  { onWarning: say }: Work,
  { env, signal }: Context,
): (wanted: readonly string[]) => Promise<readonly string[]> {
  return async (wanted) => {
    const command = ["docker", "volume", "ls", "--quiet", "--filter=driver=local"];
    // A machine without Docker has no volumes.
    const listed = await tryProgram(command, { env, signal }).catch(onErrno(undefined, "ENOENT"));
    if (listed && listed.code !== 0) {
      // A volume that the swarm has would not be copied anyway.
      const existing = new Set((await knownVolumes(api).catch(onCode([]))).map(({ Name }) => Name));
      const empty = wanted.filter((volume) => !existing.has(volume));
      if (empty.length > 0)
        say(
          `Note: new volumes start empty: ${empty.join(", ")}. If Compose has left data in them on this machine, it stays here. ` +
            'It is copied only if "docker volume ls" works here before their first deployment.',
        );
      return [];
    }
    const found = listed?.out.split("\n").filter((volume) => wanted.includes(volume)) ?? [];
    const known = found.length > 0 ? await knownVolumes(api) : [];
    for (const volume of found) {
      const copy = known.find(({ Name }) => Name === volume);
      if (copy) say(`The volume ${volume} is used as it is on node ${copy.Node ?? copy.NodeID}`);
    }
    return found;
  };
}

export async function copyEngineVolumes(
  api: Api,
  prepared: Prepared,
  context: Context,
): Promise<void> {
  for (const name of prepared.plan.uploads)
    await fillVolume(api, { name, bytes: archiveOf(name, context) }, prepared, context);
}
