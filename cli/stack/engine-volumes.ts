/** Copies the named volumes that Compose has left on a machine that is no node. They are only read. */
import { Readable } from "node:stream";
import type { Api } from "../../client/api.ts";
import type { Prepared } from "../../client/stack/prepared.ts";
import { localVolumes } from "../../client/views/volumes.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { runProgram, startProgram, tryProgram } from "../../lib/run-program.ts";
import type { Context } from "../context.ts";
import { fillVolume, knownVolumes } from "./data-directories.ts";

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

/** Before a stack's first deployment. On a node, the swarm knows these volumes and uses them where they are. */
export async function copyEngineVolumes(
  api: Api,
  prepared: Prepared,
  context: Context,
): Promise<void> {
  const { stack, present, services } = prepared;
  const mounted = new Set(services.flatMap(({ spec }) => localVolumes(spec)));
  if (present.services.length > 0 || mounted.size === 0) return;
  const filter = `--filter=label=com.docker.compose.project=${stack.name}`;
  const { env, signal } = context;
  const listed = await tryProgram(["docker", "volume", "ls", "--quiet", filter], { env, signal })
    // A machine without Docker has no volumes.
    .catch(() => undefined);
  const found = listed?.out.split("\n").filter((name) => mounted.has(name)) ?? [];
  if (found.length === 0) return;
  const known = new Set((await knownVolumes(api)).map(({ Name }) => Name));
  for (const name of found.filter((one) => !known.has(one))) {
    context.err.write(`The volume ${name} of this machine is copied into the swarm, once\n`);
    await fillVolume(api, { name, bytes: archiveOf(name, context) }, prepared, context);
  }
}
