import type { NodeLoad } from "../../contract/api/skep-types.ts";
import { inSlices } from "../../lib/in-slices.ts";
import { hasEnded } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
import { list, type Handlers } from "../route.ts";
import { reservationOf } from "../../model/reservation.ts";

const WANTED = [TaskState.READY, TaskState.RUNNING, TaskState.COMPLETE];

/** Sums for clients that show nodes without reading all tasks. */
export const nodeLoadRoutes = {
  "GET /skep/v1/nodes/load": async ({ control, consistency, call, modules }) => {
    const filter = make("ListFilter", { desiredStates: WANTED });
    const { tasks } = await control().listTasks({ filter, page: null, consistency }, call);
    const loads = new Map<string, NodeLoad>();
    const add = (task: Task): void => {
      if (task.nodeId === "" || task.serviceId === "" || hasEnded(task)) return;
      const { Tasks = 0, NanoCPUs = 0, MemoryBytes = 0 } = loads.get(task.nodeId) ?? {};
      const { nanoCpus = 0, memoryBytes = 0 } = reservationOf(task) ?? {};
      loads.set(task.nodeId, {
        ID: task.nodeId,
        Tasks: Tasks + 1,
        NanoCPUs: NanoCPUs + nanoCpus,
        MemoryBytes: MemoryBytes + memoryBytes,
      });
    };
    await inSlices(tasks, add, modules.clock, call.signal);
    return list([...loads.values()], (slice) => slice);
  },
} satisfies Handlers;
