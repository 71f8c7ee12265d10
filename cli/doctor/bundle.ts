/**
 * `swarm doctor --bundle`. It copies only fields that are known to be harmless, because the text of an error can quote
 * a task's output, its environment or a URL with a password.
 */
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { send, type Api } from "../../client/api.ts";
import { nodeVersion } from "../../contract/views/node-versions.ts";
import { abortable } from "../../lib/abort.ts";
import { deadline } from "../../lib/deadline.ts";
import type { Health } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { failedPrecondition, isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";
import { runProgram } from "../../lib/run-program.ts";
import { SYSTEM_SOCKET } from "../../contract/default-paths.ts";
import { buildVersion } from "../../lib/version.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";
import { scrubbedLog } from "./scrubbed-log.ts";

const LOG_LINES_MAX = 2_000;
const PART_MS_MAX = 10_000;

export interface Bundle {
  /** Why a part could not be collected, by its name. */
  readonly Missing: Readonly<Record<string, string>>;
  readonly [part: string]: unknown;
}

function nodeFacts(node: Node): object {
  const { ID, Spec, Status, Description, ManagerStatus } = node;
  return {
    ID,
    Hostname: Description.Hostname,
    Version: nodeVersion(node),
    EngineVersion: Description.Engine?.EngineVersion,
    Platform: Description.Platform,
    Role: Spec.Role,
    Availability: Spec.Availability,
    State: Status.State,
    ManagerStatus,
    Conditions: Status.Conditions?.map(({ Type, Reason, Subject }) => ({ Type, Reason, Subject })),
  };
}

/** The log of this machine's swarmd: from the journal, or from the file of a detached one. */
async function readLog(
  { endpoint }: Api,
  { paths }: Context,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const journal = [
    "journalctl",
    "--unit=swarmd",
    "--unit=skep-fabric",
    "--output=cat",
    `--lines=${LOG_LINES_MAX}`,
  ];
  const texts = await Promise.allSettled([
    endpoint.url === `unix://${paths.socket}`
      ? readFile(join(paths.stateDir, "swarmd.log"), "utf8")
      : "",
    endpoint.url === `unix://${SYSTEM_SOCKET}` ? runProgram(journal, { signal }) : "",
  ]);
  const lines = texts.flatMap((one) =>
    one.status === "fulfilled" ? scrubbedLog(one.value.split("\n").slice(-LOG_LINES_MAX)) : [],
  );
  if (lines.length > 0) return lines;
  throw new SwarmError(
    "not-found",
    "none can be read: run this on the node itself, as the user of its swarmd",
  );
}

/** Collects what a bug report needs. It also works while swarmd does not answer. */
export async function collectBundle(
  { Findings, Passed }: Health,
  api: Api,
  context: Context,
): Promise<Bundle> {
  const Missing: Record<string, string> = {};
  using limit = deadline(context.clock, PART_MS_MAX, context.signal);
  const part = <T>(name: string, work: Promise<T>): Promise<T | undefined> =>
    abortable(work, limit.signal).catch((error: unknown) => {
      context.signal.throwIfAborted();
      if (!isSwarmError(error) && !isErrnoException(error)) throw error;
      Missing[name] = messageOf(error);
      return undefined;
    });
  const [Server, nodes, Log] = await Promise.all([
    part("Server", send(api, "GET /version")),
    part("Nodes", send(api, "GET /nodes")),
    part("Log", readLog(api, context, limit.signal)),
  ]);
  return {
    CreatedAt: new Date(context.clock.now()).toISOString(),
    Client: {
      Version: buildVersion(),
      Node: process.version,
      Os: process.platform,
      Arch: process.arch,
    },
    Server,
    Findings: Findings.map(({ Code, Level, Subject, TaskID }) => ({
      Code,
      Level,
      Subject,
      TaskID,
    })),
    Passed,
    Nodes: nodes?.map(nodeFacts),
    Log,
    Missing,
  };
}

/** Writes a new file that only the user can read, and says what it lacks. */
export async function writeBundle(file: string, bundle: Bundle, { err }: Context): Promise<void> {
  try {
    await writeFile(file, `${JSON.stringify(bundle, null, 2)}\n`, { flag: "wx", mode: 0o600 });
  } catch (cause) {
    throw failedPrecondition(`cannot write the bundle: ${messageOf(cause)}. Name another file`, {
      cause,
    });
  }
  for (const [name, why] of Object.entries(bundle.Missing))
    err.write(`WARNING: the bundle has no ${name.toLowerCase()}: ${printable(why)}\n`);
  err.write(`Wrote ${file}. It has names and addresses: read it before you share it.\n`);
}
