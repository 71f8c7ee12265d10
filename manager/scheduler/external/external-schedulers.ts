import { linked, onAbort, type Linked } from "../../../lib/abort.ts";
import { invalid, SwarmError } from "../../../lib/errors.ts";
import type { Call } from "../../../proto/call.ts";
import type {
  OffersMessage,
  OffersRequest,
  PlaceRequest,
  PlaceResponse,
  SchedulingApi,
} from "../../../proto/generated.ts";
import type { WithStore } from "../../store/controller.ts";
import { Offers } from "./offers.ts";
import { PlacementQueue } from "./placement-queue.ts";

const LISTENERS_MAX = 64;

const PLACEMENTS_MAX = 1_000;

/**
 * The API for external schedulers. Created for each leadership, during which {@link run} is active. Stores nothing
 * but the placements.
 */
export class ExternalSchedulers implements SchedulingApi {
  /** Holds placements until the scheduler's loop takes them. */
  readonly placements = new PlacementQueue();
  readonly #modules: WithStore<"clock">;
  readonly #listeners = new Set<Linked>();
  #stopped: SwarmError | undefined;

  constructor(modules: WithStore<"clock">) {
    this.#modules = modules;
  }

  /** Serves until `signal` aborts, then ends all calls. */
  async run(signal: AbortSignal): Promise<void> {
    await new Promise<void>((resolve) => onAbort(signal, resolve));
    this.#stopped = new SwarmError("not-leader", "this manager is no longer the leader");
    for (const link of this.#listeners) link.abort(this.#stopped);
    this.placements.close(this.#stopped);
  }

  /**
   * Streams all nodes, and the tasks that wait for the named scheduler, until the caller disconnects.
   * @throws SwarmError `invalid`, `exhausted`, `not-leader`
   */
  async *offers({ scheduler }: OffersRequest, call: Call): AsyncIterable<OffersMessage> {
    if (this.#stopped) throw this.#stopped;
    checkName(scheduler);
    if (this.#listeners.size >= LISTENERS_MAX)
      throw new SwarmError(
        "exhausted",
        `${LISTENERS_MAX} external schedulers are already connected`,
      );
    using link = linked(call.signal);
    this.#listeners.add(link);
    try {
      yield* new Offers(scheduler, this.#modules).stream(link.signal);
    } finally {
      this.#listeners.delete(link);
    }
    if (this.#stopped) throw this.#stopped;
  }

  /**
   * Assigns tasks to nodes. Each placement is checked like those of the built-in scheduler, and has its own result.
   * @throws SwarmError `invalid`, `exhausted`, `aborted`, `not-leader`
   */
  async place({ scheduler, placements }: PlaceRequest): Promise<PlaceResponse> {
    checkName(scheduler);
    if (placements.length > PLACEMENTS_MAX)
      throw invalid(`place at most ${PLACEMENTS_MAX} tasks in one call`);
    return { results: await this.placements.submit(scheduler, placements) };
  }
}

function checkName(scheduler: string): void {
  if (scheduler === "") throw invalid("name the scheduler, as in the label skep.scheduler");
}
