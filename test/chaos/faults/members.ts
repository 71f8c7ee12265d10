import assert from "node:assert/strict";
import { until, type NodeInfo } from "../../system/cluster.ts";
import { LEAVE_MS, type Machine, type Machines } from "../machines.ts";
import type { Fault } from "./fault.ts";

/** Longest time that the demotion of a manager may take; there may be no quorum to decide it. */
const DEMOTION_MS = 15_000;

async function demote({ cluster }: Machines, { swarmd }: Machine): Promise<void> {
  await cluster.changeNode(swarmd, { Role: "worker" });
  await until(
    `${swarmd.name} is a worker`,
    async () => {
      const { Swarm } = await swarmd.get<NodeInfo>("/info");
      return Swarm.LocalNodeState === "active" && !Swarm.ControlAvailable ? true : undefined;
    },
    DEMOTION_MS,
  );
}

export const demoted: Fault = {
  name: "a manager is demoted",
  befalls: "manager",
  changesMembers: true,
  lastsMs: [3_000, 20_000],
  begin: demote,
  end: (machines, machine) => machines.makeManager(machine),
};

/** The machine leaves for good, and joins again as a new node. */
export const replaced: Fault = {
  endsTasks: true,
  name: "a manager leaves and another joins",
  befalls: "manager",
  changesMembers: true,
  lastsMs: [3_000, 20_000],
  begin: async (machines, machine) => {
    const { cluster } = machines;
    const { ID } = await cluster.object(machine.swarmd);
    await demote(machines, machine);
    await machine.swarmd.post("/swarm/leave", undefined, LEAVE_MS);
    await until(`the node that ${machine.swarmd.name} was is removed`, async () => {
      await (await cluster.manager()).delete(`/nodes/${ID}?force=true`);
      return true;
    });
  },
  end: async (machines, machine) => {
    await machines.makeManager(machine);
    // The old node object may still exist if there was no quorum to remove it.
    const { cluster } = machines;
    await until("no node is left of what was", async () => {
      const { Swarm } = await machine.swarmd.get<NodeInfo>("/info");
      const old = (await cluster.list()).filter(
        ({ ID, Description }) =>
          Description.Hostname === machine.swarmd.name && ID !== Swarm.NodeID,
      );
      for (const node of old)
        await (await cluster.manager()).delete(`/nodes/${node.ID}?force=true`);
      assert.equal(old.length, 0);
      return true;
    });
  },
};
