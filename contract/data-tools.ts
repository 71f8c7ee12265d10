/** The programs that a node needs for its volumes. */

const WITHOUT: Readonly<Record<string, string>> = {
  rsync: "moved without rsync",
  tar: "backed up or restored without GNU tar",
};

/** Completes "its volumes cannot be …" for the programs that are `missing`: `rsync`, `tar` or both. */
export function dataToolsText(missing: readonly string[]): string {
  return missing.map((tool) => WITHOUT[tool] ?? `used without ${tool}`).join(", nor ");
}
