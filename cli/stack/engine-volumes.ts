/** Copies the named volumes that Docker Compose has left on the client's machine. The volumes are only read. */
import { Readable } from "node:stream";
import { failedPrecondition } from "../../lib/errors.ts";
import { runProgram, startProgram, tryProgram } from "../../lib/run-program.ts";
import type { Context } from "../context.ts";
import { onErrno } from "../../lib/errno.ts";
import type { LocalFacts } from "../../contract/api/stack-types.ts";
import type { Stack } from "../../compose/load.ts";
import { uploadableIn } from "../../compose/volume-names.ts";

const CLEAN_UP_LIMIT_MS = 10_000;

/** A tar archive without entries. */
const EMPTY_ARCHIVE = Buffer.alloc(1_024);

/** The engine may be in a virtual machine, so the files are read through a container, which never starts. */
export async function* engineArchive(
  volume: string,
  { env, signal }: Context,
): AsyncIterable<Uint8Array> {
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
    // No abort signal here, so that the clean-up also runs after Ctrl-C.
    const cleanUp = { env, timeoutMs: CLEAN_UP_LIMIT_MS };
    await tryProgram(["docker", "rm", container], cleanUp);
    await tryProgram(["docker", "rmi", image], cleanUp);
  }
}

/** Which of the project's volumes this machine has. */
export async function readEngineVolumes(
  stack: Stack,
  { env, signal }: Context,
): Promise<Pick<LocalFacts, "EngineVolumes" | "IsEngineUnreadable">> {
  const wanted = new Set(uploadableIn(stack));
  if (wanted.size === 0) return {};
  const command = ["docker", "volume", "ls", "--quiet", "--filter=driver=local"];
  // A machine without Docker has no volumes.
  const listed = await tryProgram(command, { env, signal }).catch(onErrno(undefined, "ENOENT"));
  if (listed && listed.code !== 0) return { IsEngineUnreadable: true };
  return { EngineVolumes: listed?.out.split("\n").filter((volume) => wanted.has(volume)) };
}
