import { hasRawBytes } from "../../../lib/byte-paths.ts";
import { keepsRawFileNames } from "../../../model/capability.ts";
import { containersOf } from "../../../model/containers.ts";
import type { ContainerSpec } from "../../../proto/generated.ts";
import { nameOf, nodes, type Filter } from "./filter.ts";
import type { NodeInfo } from "../node-info.ts";

function hasRawNames({ readOnlyDirectories, secrets }: ContainerSpec): boolean {
  return (
    readOnlyDirectories.some(({ name }) => hasRawBytes(name)) ||
    secrets.some(({ file }) => hasRawBytes(file?.name ?? ""))
  );
}

const keepsNames = ({ node: { description } }: NodeInfo): boolean =>
  description !== null && keepsRawFileNames(description);

/**
 * Accepts only upgraded nodes for a task that mounts project files whose names are not UTF-8. A node with Skep 0.6.0
 * would give those files other names.
 */
export const fileNameFilter: Filter = {
  name: "file-names",
  about: "node",
  prepare: (task) => (containersOf(task.spec).some(hasRawNames) ? keepsNames : undefined),
  shortages(task, info) {
    if (!containersOf(task.spec).some(hasRawNames) || keepsNames(info)) return [];
    const change = `upgrade node ${nameOf(info)}`;
    return [{ what: "release", needed: "0.7.0", available: "0.6.0", change, cost: 2 }];
  },
  explain: (count) => `file names that are not UTF-8 need an upgrade of ${nodes(count)}`,
};
