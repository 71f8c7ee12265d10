import type { Readable } from "node:stream";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Task } from "../../contract/api/types.ts";
import { callTo, type Api } from "../../client/api.ts";
import { CLIENT_HEADER } from "../../contract/api/extensions.ts";
import { linesOf } from "../../client/transport/lines.ts";
import type { Context } from "../context.ts";
import { cpus } from "../../client/views/usage.ts";
import type { Measured } from "../render/stats-rows.ts";
import type { Sample } from "../../contract/api/skep-types.ts";
import { isRunning } from "../../client/views/choose-task.ts";
import type { Usage } from "./core/lists.ts";

/** Maximum number of tasks to measure, because their ids must fit in a URL. Above it, none is measured. */
const TASKS_MAX = 500;

/**
 * Shortest time between two requests, milliseconds. Each is recorded in the leader's audit log; tasks that start
 * meanwhile are measured from the next one on.
 */
const REQUEST_GAP_MS = 10_000;

type Samples = Pick<Measured, "before" | "latest">;

/** Measures what the running tasks use. What cannot be measured stays unknown. */
export class UsageMeter {
  readonly #api: Api;
  readonly #client: string;
  readonly #clock: Pick<Clock, "monotonic">;
  readonly #sampled = new AutoResetEvent();
  #samples = new Map<string, Samples>();
  /** The tasks that are measured; empty when none is. */
  #ids = "";
  #stream: Readable | undefined;
  #askedAt = Number.NEGATIVE_INFINITY;

  /** `client` is named in the audit log. */
  constructor(api: Api, { client, clock }: Pick<Context, "client" | "clock">) {
    this.#api = api;
    this.#client = client;
    this.#clock = clock;
  }

  /** Measures the running ones of `tasks` from now on. To be called regularly, also to try again after a failure. */
  measure(tasks: readonly Task[]): void {
    const running = tasks.filter(isRunning).map(({ ID }) => ID);
    const ids = running.length > TASKS_MAX ? "" : running.toSorted().join(",");
    const now = this.#clock.monotonic();
    if (ids === this.#ids || now - this.#askedAt < REQUEST_GAP_MS) return;
    this.#askedAt = now;
    this.#samples = new Map(running.map((id) => [id, this.#samples.get(id) ?? {}]));
    this.close();
    this.#ids = ids;
    if (ids !== "") void this.#read(ids);
  }

  /** Stops measuring and keeps the samples. */
  close(): void {
    this.#ids = "";
    this.#stream?.destroy();
    this.#stream = undefined;
  }

  async #read(ids: string): Promise<void> {
    try {
      const stream = await this.#api.stream(
        callTo("GET /skep/v1/stats", {
          query: { task: ids.split(","), stream: 1 },
          headers: { [CLIENT_HEADER]: this.#client },
        }),
      );
      if (ids !== this.#ids) return void stream.destroy();
      this.#stream = stream;
      for await (const line of linesOf(stream)) this.#add(JSON.parse(line) as Sample);
    } catch {
      // A server without this route, a role that does not allow it, or a task that has just ended.
    }
    // A later call of `measure` tries again.
    if (ids === this.#ids) this.#ids = "";
    this.#sampled.set();
  }

  #add(latest: Sample): void {
    const known = this.#samples.get(latest.TaskID);
    if (!known) return;
    const { latest: before } = known;
    this.#samples.set(latest.TaskID, { latest, ...(before && { before }) });
    this.#sampled.set();
  }

  /** Resolves when all tasks have the two samples that their usage is calculated from, or cannot be measured. */
  async complete(): Promise<void> {
    const isKnown = ({ before, latest }: Samples): boolean => Boolean(before ?? latest?.Error);
    while (this.#ids !== "" && ![...this.#samples.values()].every(isKnown))
      await this.#sampled.wait();
  }

  /** What each task uses, by its id. */
  get usage(): ReadonlyMap<string, Usage> {
    return new Map(
      [...this.#samples].map(([id, samples]) => [
        id,
        { cpus: cpus(samples), memory: samples.latest?.MemoryBytes },
      ]),
    );
  }
}
