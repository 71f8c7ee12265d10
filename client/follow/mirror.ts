import type { Node, Task, SwarmEvent } from "../../contract/api/types.ts";
import { send, type Requests } from "../api.ts";
import { withLostTasks, type Swarm } from "../../contract/views/swarm.ts";
import { OutdatedTasks, TASK_IDS_MAX } from "./outdated.ts";
import { isLarge, LOCAL, readShown, type Focus } from "./large-swarm.ts";

/** A cache of the queried manager's lists. It reloads the objects that events name. */
export class Mirror {
  readonly #api: Requests;
  readonly #outdated = new OutdatedTasks();
  #nodes: readonly Node[] = [];
  #tasks = new Map<string, Task>();
  #serviceIds = "";
  #areNodesStale = true;
  /** The IDs of the tasks to reload; undefined if all have to be reloaded. */
  #staleTasks: Set<string> | undefined;

  readonly #focus: (() => Focus | undefined) | undefined;

  /** With `focus`, only a part of a large swarm's tasks is read: see {@link Swarm.loads}. */
  constructor(api: Requests, focus?: () => Focus | undefined) {
    this.#api = api;
    this.#focus = focus;
  }

  note({ Type, Actor }: SwarmEvent): void {
    if (Type === "node") this.#areNodesStale = true;
    // Tasks show the names of their networks.
    if (Type === "network") this.#staleTasks = undefined;
    if (Type === "task") this.#staleTasks?.add(Actor.ID);
    if ((this.#staleTasks?.size ?? 0) > TASK_IDS_MAX) this.#staleTasks = undefined;
  }

  /** Makes the next refresh reload everything, for when events may have been missed. */
  forget(): void {
    this.#areNodesStale = true;
    this.#staleTasks = undefined;
  }

  /** Reads what has changed. Services are always read, because they come with the counts of their tasks. */
  async refresh(): Promise<Swarm> {
    const swarm = await this.#lists();
    return { ...swarm, outdated: await this.#outdated.read(this.#api, swarm) };
  }

  async #lists(): Promise<Swarm> {
    const areNodesStale = this.#areNodesStale;
    let stale = this.#staleTasks;
    this.#areNodesStale = false;
    this.#staleTasks = new Set();
    try {
      const [nodes, services] = await Promise.all([
        areNodesStale ? send(this.#api, "GET /nodes", { query: LOCAL }) : this.#nodes,
        send(this.#api, "GET /services", { query: { ...LOCAL, status: true } }),
      ]);
      this.#nodes = nodes;
      // When a service is given to a team or taken from it, its tasks appear or disappear for that team without events.
      // So reload all tasks whenever the list of services changes.
      const serviceIds = services
        .map(({ ID }) => ID)
        .toSorted()
        .join();
      if (serviceIds !== this.#serviceIds) stale = undefined;
      this.#serviceIds = serviceIds;
      if (!this.#focus || !isLarge(services))
        return { nodes, services, tasks: withLostTasks(await this.#allTasks(stale), nodes) };
      this.#tasks.clear();
      this.#staleTasks = undefined;
      const { tasks, loads } = await readShown(this.#api, services, this.#focus());
      return { nodes, services, tasks: withLostTasks(tasks, nodes), loads };
    } catch (error) {
      this.forget();
      throw error;
    }
  }

  async #allTasks(stale: ReadonlySet<string> | undefined): Promise<readonly Task[]> {
    const query = { ...LOCAL, filters: stale && { id: [...stale] } };
    const tasks = stale?.size === 0 ? [] : await send(this.#api, "GET /tasks", { query });
    const found = new Map(tasks.map((task) => [task.ID, task]));
    if (!stale) this.#tasks = found;
    for (const id of stale ?? []) {
      const task = found.get(id);
      if (task) this.#tasks.set(id, task);
      else this.#tasks.delete(id);
    }
    return [...this.#tasks.values()];
  }
}
