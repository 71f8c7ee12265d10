import { managerMutant, type Mutant } from "./mutant.ts";

const ADDRESS: readonly Mutant[] = [
  managerMutant(
    ["address-twice-at-once", "tasks allocated in one transaction get the same address"],
    [
      "allocator/allocator.ts",
      "if (networks.length > 0) this.#cache.draft(",
      "if (networks.length < 0) this.#cache.draft(",
    ],
  ),
  managerMutant(
    ["address-left-out", "a task goes on without the addresses that are not to be had"],
    [
      "allocator/plan-addresses.ts",
      '    if (typeof address !== "string") return address;',
      '    if (typeof address !== "string") continue;',
    ],
  ),
  managerMutant(
    ["address-never-back", "the leader does not learn that a task gave its address back"],
    [
      "allocator/allocations.ts",
      "if (!isKept) network?.release(",
      'if (!isKept && before.kind !== "task") network?.release(',
    ],
  ),
  managerMutant(
    ["address-not-awaited", "a task that found no address is not tried again"],
    ["allocator/allocator.ts", "?.room ?? 0) <= 0) return;", "?.room ?? 0) <= 1e9) return;"],
  ),
  managerMutant(
    ["address-forgotten", "a new leader does not know which addresses tasks have"],
    ["allocator/allocations.ts", "    this.put(holdingOfTask(task));\n", ""],
  ),
  managerMutant(
    ["address-virtual-stays", "a service whose names lead to its tasks has a virtual address"],
    [
      "allocator/plan-addresses.ts",
      "const hasVirtual = spec.mode === EndpointSpecMode.VIP;",
      "const hasVirtual = spec.mode >= EndpointSpecMode.VIP;",
    ],
  ),
  managerMutant(
    ["address-of-idle-nodes", "nodes keep the addresses that they do not use"],
    ["allocator/node-attachments.ts", "= 30_000;", "= 3_000_000;"],
  ),
  managerMutant(
    ["address-allocations-blind", "a subnet is taken whoever has it"],
    [
      "allocator/plan-network.ts",
      "others.find((each) => overlap(each, subnet));",
      "others.find((each) => overlap(each, subnet) && each.bits < 0);",
    ],
  ),
];

/** Bugs in the addresses of networks. */
export const ADDRESS_MUTANTS: readonly Mutant[] = ADDRESS.map((mutant) => ({
  ...mutant,
  plan: { networks: true },
}));
