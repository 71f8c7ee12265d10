import { devicesOf, missingDevices } from "../../../model/devices.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";

export const deviceFilter: Filter = {
  name: "devices",
  about: "node",
  prepare(task) {
    if (devicesOf(task.spec).length === 0) return undefined;
    return (info) => missingDevices(task.spec, info.node).length === 0;
  },
  shortages(task, info) {
    return missingDevices(task.spec, info.node).map((needed) => {
      const change = `offer ${needed} on node ${nameOf(info)} (swarmd --device ${needed})`;
      return { what: "device", needed, available: "not offered", change, cost: 2 };
    });
  },
  explain: (count) => `missing device on ${nodes(count)}`,
};
