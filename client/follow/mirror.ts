import type { Service } from "../../lib/docker-api/service-types.ts";
import type { Node, Task } from "../../lib/docker-api/types.ts";
import { filtersQuery, type Api, type Query } from "../api.ts";
import { withLostTasks, type Swarm } from "../views/swarm.ts";
import { isLarge, readShown, type Focus } from "./large-swarm.ts";

/** With more changed tasks than this, all are read: their ids have to fit into one URL. */
const CHANGED_TASKS_MAX = 200;

/** An event of `GET /events`. */
export interface SwarmEvent {
  readonly Type: string;
  readonly Actor: { readonly ID: string };
}

/** A cache of the queried manager's lists. It reloads the objects that events name. */
export class Mirror {
  readonly #api: Pick<Api, "request">;
  #nodes: readonly Node[] = [];
  #tasks = new Map<string, Task>();
  #areNodesStale = true;
  /** Undefined if all are. */
  #staleTasks: Set<string> | undefined;

  readonly #focus: (() => Focus | undefined) | undefined;

  /** With `focus`, only a part of a large swarm's tasks is read: see {@link Swarm.loads}. */
  constructor(api: Pick<Api, "request">, focus?: () => Focus | undefined) {
    this.#api = api;
    this.#focus = focus;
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
      const [nodes, services] = await Promise.all([
        areNodesStale ? this.#list<Node>("/nodes") : this.#nodes,
        this.#list<Service>("/services", { status: true }),
      ]);
      this.#nodes = nodes;
      if (!this.#focus || !isLarge(services))
        return { nodes, services, tasks: withLostTasks(await this.#allTasks(stale), nodes) };
      this.#tasks.clear();
      this.#staleTasks = undefined;
      const { tasks, loads } = await readShown(this.#list.bind(this), services, this.#focus());
      return { nodes, services, tasks: withLostTasks(tasks, nodes), loads };
    } catch (error) {
      this.forget();
      throw error;
    }
  }

  async #allTasks(stale: ReadonlySet<string> | undefined): Promise<readonly Task[]> {
    const filters = stale && filtersQuery({ id: [...stale] });
    const tasks = stale?.size === 0 ? [] : await this.#list<Task>("/tasks", { filters });
    const found = new Map(tasks.map((task) => [task.ID, task]));
    if (!stale) this.#tasks = found;
    for (const id of stale ?? []) {
      const task = found.get(id);
      if (task) this.#tasks.set(id, task);
      else this.#tasks.delete(id);
    }
    return [...this.#tasks.values()];
  }

  #list<T>(path: string, query: Query = {}): Promise<readonly T[]> {
    return this.#api.request({ method: "GET", path, query: { consistency: "local", ...query } });
  }
}
