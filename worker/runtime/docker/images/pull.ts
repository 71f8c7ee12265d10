import type { Readable } from "node:stream";
import type Docker from "dockerode";
import { loginAdvice } from "../../../../contract/registry-login.ts";
import { linked, onAbort } from "../../../../lib/abort.ts";
import { every, type Clock } from "../../../../lib/clock.ts";
import { SwarmError } from "../../../../lib/errors.ts";
import { awakeTime } from "../../../../lib/stalls.ts";
import { authOf } from "../../../../model/registry-logins.ts";
import { Interruption } from "../../../../proto/generated.ts";
import { interrupted } from "../../interruption.ts";
import { fromEngine } from "../engine-client.ts";
import { errorIn, linesOf, type ReportLine } from "../engine-report.ts";

export const STALL_LIMIT_MS = 120_000;
/** The same limit while a layer is being unpacked, which ends with a long wait for the disk. */
const UNPACK_LIMIT_MS = 300_000;
const CHECK_PERIOD_MS = 5_000;

/** When any pull of an engine last made progress, monotonic. A layer may be queued behind those of other pulls. */
export interface PullActivity {
  atMs: number;
}

/** Reads the report to its end; throws an error that it contains. */
async function readReport(stream: Readable, onLine: (line: ReportLine) => void): Promise<void> {
  const take = (line: string): void => {
    const lines = linesOf(line);
    const error = errorIn(lines);
    if (error !== "") throw new SwarmError("not-found", error);
    lines.forEach(onLine);
  };
  stream.setEncoding("utf8");
  let rest = "";
  for await (const chunk of stream) {
    const lines = (rest + String(chunk)).split("\n");
    rest = lines.pop() ?? "";
    lines.forEach(take);
  }
  take(rest);
}

/**
 * Pulls an image through the engine. When `signal` aborts, the engine cancels the pull. Throws `not-found` with the
 * registry's reason, or `unavailable` if the engine does not answer.
 */
export async function pullImage(
  image: string,
  registryAuth: string,
  { docker, clock }: { readonly docker: Docker; readonly clock: Clock },
  signal: AbortSignal,
  activity: PullActivity = { atMs: 0 },
): Promise<void> {
  using link = linked(signal);
  /** The last line of each layer. With the containerd image store, the engine repeats it while nothing happens. */
  const layers = new Map<string, string>();
  let ownAtMs = awakeTime(clock);
  const onLine = ({ id = "", status = "", progressDetail }: ReportLine): void => {
    const line = `${status} ${progressDetail?.current ?? ""}`;
    if (layers.get(id) === line) return;
    layers.set(id, line);
    activity.atMs = ownAtMs = awakeTime(clock);
  };
  const disarm = every(clock, CHECK_PERIOD_MS, () => {
    const has = (status: RegExp): boolean => [...layers.values()].some((one) => status.test(one));
    const sinceMs = has(/^(?:Waiting|Pulling fs layer)/)
      ? Math.max(ownAtMs, activity.atMs)
      : ownAtMs;
    const limitMs = has(/^Extracting/) ? UNPACK_LIMIT_MS : STALL_LIMIT_MS;
    if (awakeTime(clock) - sinceMs >= limitMs)
      link.abort(interrupted(Interruption.STALLED, `no progress for ${limitMs / 1_000} s`));
  });
  try {
    const authconfig = authOf(registryAuth);
    const options = { abortSignal: link.signal, ...(authconfig && { authconfig }) };
    const stream = (await docker.pull(image, options)) as Readable;
    const release = onAbort(link.signal, () => stream.destroy());
    try {
      await readReport(stream, onLine);
      link.signal.throwIfAborted();
    } finally {
      release();
      stream.destroy();
    }
  } catch (error) {
    signal.throwIfAborted();
    throw refused(image, fromEngine(link.signal.aborted ? link.signal.reason : error));
  } finally {
    disarm();
  }
}

function refused(image: string, cause: SwarmError): SwarmError {
  if (cause.code === "unavailable" || cause.code === "invalid") return cause;
  const message = `No such image: ${image} (pulling it failed: ${cause.message})${loginAdvice(cause)}`;
  return new SwarmError("not-found", message, { cause, details: cause.details });
}
