import type Docker from "dockerode";
import { deadline } from "../../../lib/deadline.ts";
import type { Clock } from "../../../lib/clock.ts";
import { Interruption } from "../../../proto/generated.ts";
import { interrupted } from "../interruption.ts";

const READ_MS = 60_000;
/** Timeout for a modifying request, which may wait for a volume plugin or populate a new volume. */
const CHANGE_MS = 180_000;
const TRANSFER_MS = 3_600_000;

/** The fields that are used from a dockerode request. */
export interface EngineRequest {
  readonly path: string;
  readonly method: string;
  readonly options?: { readonly t?: number };
  readonly abortSignal?: AbortSignal;
}

type Callback = (error: unknown, result?: unknown) => void;

/** How long the engine may take for the request. For a stream, that is the time until it begins. */
export function deadlineOf({ path, method, options }: EngineRequest): number {
  if (/^\/images\/(?:load|.+\/get)\??$/.test(path)) return TRANSFER_MS;
  if (method === "PUT" && /^\/containers\/.+\/archive(?:\?|$)/.test(path)) return TRANSFER_MS;
  // A stop also waits for the grace period.
  return method === "GET" ? READ_MS : CHANGE_MS + Math.max(0, options?.t ?? 0) * 1_000;
}

/** Makes every request of the client fail with `deadline`, and closes its connection, if the engine takes too long. */
export function limitRequests(docker: Docker, clock: Clock): void {
  const modem = docker.modem as unknown as { dial(request: EngineRequest, done: Callback): void };
  const dial = modem.dial.bind(modem);
  modem.dial = (request, done): void => {
    const ms = deadlineOf(request);
    const what = `${request.method} ${request.path.replace(/\?.*/, "")}`;
    const message = `the Docker Engine has not answered ${what} within ${ms / 1_000} s`;
    const late = interrupted(Interruption.STALLED, message, "deadline");
    const limit = deadline(clock, ms, request.abortSignal ?? new AbortController().signal, late);
    dial({ ...request, abortSignal: limit.signal }, (error, result) => {
      const isLate = limit.signal.reason === late;
      limit[Symbol.dispose]();
      done(isLate ? late : error, result);
    });
  };
}
