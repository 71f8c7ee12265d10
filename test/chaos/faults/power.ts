import type { Fault } from "./fault.ts";

/** All machines lose power at once, with their tasks, and come back one after the other. */
export const powerCut: Fault = {
  name: "the power fails",
  endsTasks: true,
  befalls: "swarm",
  lastsMs: [100, 5_000],
  begin: async (machines) => {
    await Promise.all(machines.all.map((machine) => machines.kill(machine)));
    machines.cluster.killTasks();
  },
  end: (machines) => {
    for (const machine of machines.all) machines.boot(machine);
  },
};
