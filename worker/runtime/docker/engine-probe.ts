/** A test container, which distinguishes an engine fault from a task fault. */
import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import type Docker from "dockerode";
import { isSwarmError } from "../../../lib/errors.ts";
import { engineCall } from "./engine-client.ts";
import { errorIn, linesOf } from "./engine-report.ts";

/** The image is empty. An engine that reports this program as missing has done everything else. */
const PROGRAM = "/no-such-program";

const EMPTY_ARCHIVE = Buffer.alloc(1024);

async function importEmpty(docker: Docker, repo: string): Promise<void> {
  const report = await text(await docker.importImage(Readable.from([EMPTY_ARCHIVE]), { repo }));
  const error = errorIn(linesOf(report));
  if (error !== "") throw new Error(error);
}

/** Failures are ignored: the next test removes what is left. */
async function cleanUp(docker: Docker, name: string, signal: AbortSignal): Promise<void> {
  await engineCall(() => docker.getContainer(name).remove({ force: true }), signal).catch(() => {});
  await engineCall(() => docker.getImage(name).remove(), signal).catch(() => {});
}

/** Runs an empty container. Returns the engine's error; empty if there is none, or if the test is not possible. Never rejects. */
export async function probeEngine(
  docker: Docker,
  nodeId: string,
  signal: AbortSignal,
): Promise<string> {
  const name = `skep-probe-${nodeId}`.toLowerCase();
  const HostConfig = { NetworkMode: "none", LogConfig: { Type: "none", Config: {} } };
  await cleanUp(docker, name, signal);
  try {
    await engineCall(() => importEmpty(docker, name), signal);
    const options = { name, Image: name, Entrypoint: [PROGRAM], HostConfig };
    const container = await engineCall(() => docker.createContainer(options), signal);
    await engineCall(() => container.start(), signal);
    return "";
  } catch (error) {
    // The engine also answers "invalid" if it cannot find runc.
    const isFault = isSwarmError(error, "internal", "invalid") && !error.message.includes(PROGRAM);
    return isFault ? error.message : "";
  } finally {
    await cleanUp(docker, name, signal);
  }
}
