import type { SeededRandom } from "../../../lib/random.ts";
import { ReadConsistency } from "../../../proto/generated.ts";
import { Person } from "./person.ts";
import type { UserRequest, RequestModules } from "./request.ts";

/** Mean pause between two removals, µs. */
const PAUSE_US = 10_000_000;

/** Number of workers that are never removed, so that tasks can run somewhere. */
const STAYING = ["w1", "w2"];

/** A user who removes workers while they run tasks, without draining them. */
export class Remover extends Person {
  constructor(random: SeededRandom, modules: RequestModules) {
    super(PAUSE_US, random, modules);
  }

  protected draw(): UserRequest {
    return async (api, call) => {
      const all = { filter: null, page: null, consistency: ReadConsistency.LOCAL };
      const { nodes } = await api.listNodes(all, call);
      const workers = nodes.filter(({ id }) => id.startsWith("w") && !STAYING.includes(id));
      const node = workers[this.random.int(Math.max(1, workers.length))];
      if (node) await api.removeNode({ ref: node.id, force: true, seen: "" }, call);
    };
  }
}
