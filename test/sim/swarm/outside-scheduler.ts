import { linked, type Linked } from "../../../lib/abort.ts";
import { AutoResetEvent } from "../../../lib/auto-reset-event.ts";
import { isSwarmError } from "../../../lib/errors.ts";
import type { SeededRandom } from "../../../lib/random.ts";
import {
  OffersMessageType,
  PlacementResultOutcome,
  SchedulingService,
  type OffersMessage,
  type PendingTask,
  type PlacementResult,
  type SchedulingApi,
  type TaskPlacement,
} from "../../../proto/generated.ts";
import { Lane, type Process } from "../raft/lane.ts";
import { asManager } from "../cluster/world.ts";
import type { PlacedOutside } from "./outside-checks.ts";
import type { RequestModules } from "./request.ts";
import type { Wire } from "../cluster/wire.ts";

/** The scheduler's name in services and in its calls to the managers. */
export const OUTSIDE = "gang";

/** Pause before the next attempt to connect to a manager, µs. */
const RECONNECT_US = 500_000;

/** Refused placements are tried again after this time, even without news, µs. */
const RETRY_US = 5_000_000;

/** Maximum number of placements per call. */
const PLACEMENTS_MAX = 20;

export interface OutsideModules extends RequestModules {
  readonly wire: Wire;
  readonly placed: PlacedOutside;
  readonly isCalm: () => boolean;
}

/** An external scheduler: receives offers from the leader, and places tasks at random. */
export class OutsideScheduler {
  readonly #random: SeededRandom;
  readonly #modules: OutsideModules;
  readonly #process: Process;
  readonly #lane: Lane;

  constructor(random: SeededRandom, modules: OutsideModules) {
    this.#random = random;
    this.#modules = modules;
    const { scheduler, onViolation } = modules;
    this.#process = { name: "outside", scheduler, alive: true, fail: onViolation };
    this.#lane = new Lane(this.#process, "outside: ");
  }

  /** Works with the current leader until the end of the run. */
  async run(): Promise<void> {
    const { wire, managers } = this.#modules;
    for (;;) {
      await this.#lane.sleep(RECONNECT_US, "connects");
      const all = managers();
      const manager = all[this.#random.int(Math.max(1, all.length))];
      if (!manager) continue;
      const party = { name: this.#process.name, lane: this.#lane };
      const connection = wire.connect(party, () => manager);
      using link = linked(new AbortController().signal);
      try {
        await this.#serve(connection.api(SchedulingService), link);
      } catch (error) {
        if (!isSwarmError(error)) throw error;
      } finally {
        link.abort();
        connection.close();
      }
    }
  }

  /** Receives offers and places tasks concurrently, until either fails. */
  async #serve(api: SchedulingApi, link: Linked): Promise<void> {
    const picture = new Picture();
    const placing = this.#place(api, picture, link).catch((error: unknown) => {
      link.abort(error);
      picture.wakeup.set();
    });
    const caller = asManager("n1");
    try {
      const call = { caller, signal: link.signal };
      for await (const message of api.offers({ scheduler: OUTSIDE }, call)) picture.apply(message);
    } finally {
      link.abort();
      picture.wakeup.set();
      await placing;
    }
  }

  async #place(api: SchedulingApi, picture: Picture, { signal }: Linked): Promise<void> {
    const caller = asManager("n1");
    this.#tryAgain(picture, signal);
    for (;;) {
      await picture.wakeup.wait();
      signal.throwIfAborted();
      for (
        let placements = this.#plan(picture);
        placements.length > 0;
        placements = this.#plan(picture)
      ) {
        this.#modules.placed.ask(placements);
        const request = { scheduler: OUTSIDE, placements };
        const { results } = await api.place(request, { caller, signal });
        for (const [at, result] of results.entries())
          this.#note(result, placements[at]!.nodeId, picture);
      }
    }
  }

  #tryAgain(picture: Picture, signal: AbortSignal): void {
    this.#lane.after(RETRY_US, ["tries again"], () => {
      if (signal.aborted) return;
      picture.tried.clear();
      picture.wakeup.set();
      this.#tryAgain(picture, signal);
    });
  }

  /** Chooses nodes for some of the tasks, rarely suitable ones. Each node is tried once. */
  #plan(picture: Picture): readonly TaskPlacement[] {
    const placements: TaskPlacement[] = [];
    for (const task of picture.tasks.values()) {
      if (placements.length >= PLACEMENTS_MAX) break;
      const nodeId = this.#choose(task, picture);
      if (nodeId === undefined) continue;
      picture.tried.add(keyOf(task.id, nodeId));
      placements.push({ taskId: task.id, nodeId });
      // Sometimes a task of another scheduler, or the same placement again.
      if (!this.#modules.isCalm() && this.#random.int(8) === 0)
        placements.push({ taskId: task.id, nodeId: ["w1", "w2", "nowhere"][this.#random.int(3)]! });
    }
    return placements;
  }

  #choose({ id, nodeId }: PendingTask, { nodes, tried }: Picture): string | undefined {
    const open = [...nodes].filter((node) => !tried.has(keyOf(id, node)));
    if (nodeId !== "") return open.includes(nodeId) ? nodeId : undefined;
    return open[this.#random.int(Math.max(1, open.length))];
  }

  #note({ taskId, outcome }: PlacementResult, nodeId: string, picture: Picture): void {
    if (outcome !== PlacementResultOutcome.PLACED) return;
    this.#modules.placed.demandPlaced(taskId, nodeId);
    picture.tasks.delete(taskId);
  }
}

const keyOf = (taskId: string, nodeId: string): string => `${taskId} ${nodeId}`;

/** The state received on one stream. */
class Picture {
  readonly tasks = new Map<string, PendingTask>();
  readonly nodes = new Set<string>();
  /** Nodes on which a task was tried and that have not changed since. */
  readonly tried = new Set<string>();
  readonly wakeup = new AutoResetEvent();

  apply({ type, tasks, goneTaskIds, nodes, goneNodeIds, more }: OffersMessage): void {
    if (type === OffersMessageType.COMPLETE) {
      this.tasks.clear();
      this.nodes.clear();
    }
    for (const task of tasks) this.tasks.set(task.id, task);
    for (const id of goneTaskIds) this.tasks.delete(id);
    for (const { id } of nodes) this.#changed(id);
    for (const id of goneNodeIds) this.nodes.delete(id);
    if (!more) this.wakeup.set();
  }

  #changed(nodeId: string): void {
    this.nodes.add(nodeId);
    for (const key of this.tried) if (key.endsWith(` ${nodeId}`)) this.tried.delete(key);
  }
}
