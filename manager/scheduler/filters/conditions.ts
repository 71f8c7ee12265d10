import { conditionText, type ConditionType } from "../../../contract/node-conditions.ts";
import { refusingConditions } from "../../../model/conditions.ts";
import type { NodeCondition, Task } from "../../../proto/generated.ts";
import type { NodeInfo } from "../node-info.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";

interface Words {
  readonly name: string;
  readonly needed: string;
  readonly refusal: string;
}

/** Accepts nodes without a condition of this type that keeps the task off them. */
function conditionFilter(type: ConditionType, { name, needed, refusal }: Words): Filter {
  const found = ({ spec }: Task, { node }: NodeInfo): readonly NodeCondition[] => {
    const all = refusingConditions(node, spec);
    return all.length === 0 ? all : all.filter((condition) => condition.type === type);
  };
  return {
    name,
    about: "node",
    prepare: (task) => (info) => found(task, info).length === 0,
    shortages: (task, info) =>
      found(task, info).map(({ reason, subject, detail }) => ({
        what: name,
        needed,
        available: subject === "" && type === "Disk" ? detail : conditionText(reason, subject),
        change: `repair the ${name} of node ${nameOf(info)} (swarm doctor)`,
        cost: 1,
      })),
    explain: (count) => `${refusal} on ${nodes(count)}`,
  };
}

export const conditionFilters: readonly Filter[] = [
  conditionFilter("Disk", { name: "disk", needed: "writable", refusal: "disk not writable" }),
  conditionFilter("Runtime", {
    name: "engine",
    needed: "working",
    refusal: "Docker Engine not working",
  }),
];
