import { send, type Requests } from "../api.ts";
import type { Task } from "../../contract/api/types.ts";
import { isHalfUpdated } from "../../contract/views/lifecycle.ts";
import type { Swarm } from "../../contract/views/swarm.ts";
import { UP_TO_DATE_FILTER } from "../../contract/api/extensions.ts";

/** The number of task IDs that fit into one URL. */
export const TASK_IDS_MAX = 200;

/** Asks the server which tasks a rollout has to replace. An answer holds until the task, its service or its node changes. */
export class OutdatedTasks {
  #answers: ReadonlyMap<string, boolean | undefined> = new Map();

  async read(api: Requests, { nodes, services, tasks }: Swarm): Promise<ReadonlySet<string>> {
    const updating = services.filter(isHalfUpdated);
    const versions = new Map([...updating, ...nodes].map(({ ID, Version }) => [ID, Version.Index]));
    const keyOf = ({ ID, Version, ServiceID = "", NodeID = "" }: Task): string =>
      [ID, Version.Index, versions.get(ServiceID), versions.get(NodeID)].join();
    const affected = tasks.filter(({ ServiceID = "" }) => versions.has(ServiceID));
    const answers = new Map(affected.map(keyOf).map((key) => [key, this.#answers.get(key)]));
    const unknown = affected.filter((task) => answers.get(keyOf(task)) === undefined);
    while (unknown.length > 0) {
      const batch = unknown.splice(0, TASK_IDS_MAX);
      const filters = { id: batch.map(({ ID }) => ID), [UP_TO_DATE_FILTER]: ["true"] };
      const found = await send(api, "GET /tasks", { query: { consistency: "local", filters } });
      const current = new Set(found.map(({ ID }) => ID));
      for (const task of batch) answers.set(keyOf(task), !current.has(task.ID));
    }
    this.#answers = answers;
    return new Set(affected.filter((task) => answers.get(keyOf(task))).map(({ ID }) => ID));
  }
}
