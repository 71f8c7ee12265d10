import type { Service } from "../../lib/docker-api/service-types.ts";
import type { Node, Task } from "../../lib/docker-api/types.ts";
import { filtersQuery, type Api, type Query } from "../api.ts";
import { withLostTasks, type Swarm } from "../views/swarm.ts";

/** With more changed tasks than this, all are read: their ids have to fit into one address. */
const CHANGED_TASKS_MAX = 200;

/** An event of `GET /events`. */
export interface SwarmEvent {
  readonly Type: string;
  readonly Actor: { readonly ID: string };
}

/** A copy of the swarm's lists, as the manager that is asked knows them. It reads again what events have named. */
export class Mirror {
  readonly #api: Pick<Api, "request">;
  #nodes: readonly Node[] = [];
  #tasks = new Map<string, Task>();
  #areNodesStale = true;
  /** Undefined if all are. */
  #staleTasks: Set<string> | undefined;

  constructor(api: Pick<Api, "request">) {
    this.#api = api;
  }

  note({ Type, Actor }: SwarmEvent): void {
    if (Type === "node") this.#areNodesStale = true;
    // Tasks show the names of their networks.
    if (Type === "network") this.#staleTasks = undefined;
    if (Type === "task") this.#staleTasks?.add(Actor.ID);
    if ((this.#staleTasks?.size ?? 0) > CHANGED_TASKS_MAX) this.#staleTasks = undefined;
  }

  /** Events may have been missed. */
  forget(): void {
    this.#areNodesStale = true;
    this.#staleTasks = undefined;
  }

  /** Reads what has changed. Services are always read, because they come with the counts of their tasks. */
  async refresh(): Promise<Swarm> {
    const [areNodesStale, stale] = [this.#areNodesStale, this.#staleTasks];
    this.#areNodesStale = false;
    this.#staleTasks = new Set();
    try {
      const filters = stale && filtersQuery({ id: [...stale] });
      const [nodes, services, tasks] = await Promise.all([
        areNodesStale ? this.#list<Node>("/nodes") : this.#nodes,
        this.#list<Service>("/services", { status: true }),
        stale?.size === 0 ? [] : this.#list<Task>("/tasks", { filters }),
      ]);
      this.#nodes = nodes;
      const found = new Map(tasks.map((task) => [task.ID, task]));
      if (!stale) this.#tasks = found;
      for (const id of stale ?? []) {
        const task = found.get(id);
        if (task) this.#tasks.set(id, task);
        else this.#tasks.delete(id);
      }
      return { nodes, services, tasks: withLostTasks([...this.#tasks.values()], nodes) };
    } catch (error) {
      this.forget();
      throw error;
    }
  }

  #list<T>(path: string, query: Query = {}): Promise<readonly T[]> {
    return this.#api.request({ method: "GET", path, query: { consistency: "local", ...query } });
  }
}
