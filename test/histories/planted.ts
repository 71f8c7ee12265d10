/** Faults that Skep 0.3.0 had, put back into a copy of the manager. The simulated histories must find each. */
import { managerMutant, type Mutant } from "../sim/mutants/mutant.ts";

export interface PlantedBug {
  readonly mutant: Mutant;
  /** The violations that show this bug, and not a side effect of the patch. */
  readonly invariants: readonly string[];
}

export const PLANTED_BUGS: readonly PlantedBug[] = [
  {
    invariants: ["row-deleted"],
    mutant: managerMutant(
      [
        "stopped-is-unused",
        "the volume of a stopped replica or of a late node is listed as unused",
      ],
      [
        "node-storage/records/listing.ts",
        "record ? neededBy(view, record) : []",
        "record && troubleOf(record) ? neededBy(view, record) : []",
      ],
      [
        "node-storage/records/listing.ts",
        "  const users = new Map<string, VolumeUser>();",
        "  const users = new Map<string, VolumeUser>();\n  const troubleOf = (copy) => copy.claims.some(({ hasLeft }) => hasLeft);",
      ],
      [
        "node-storage/records/listing.ts",
        "isProtected: record ? isProtected(view, record) : users.length > 0",
        "isProtected: users.length > 0",
      ],
    ),
  },
  {
    invariants: ["did-not-wait", "rows-not-seen"],
    mutant: managerMutant(
      [
        "redeploy-on-old-copy",
        "a service that is deployed again after a move starts on the old copy",
      ],
      [
        "../model/data/binding.ts",
        "  const home = directories.copy;",
        `  const home = directories.copy;
  const [name] = volumeSources(ctx.service.spec?.task);
  const copies = ctx.volumes.copies({ runtime: "docker", name });
  const old = copies.find((one) => one.state === 1 && copies.some((now) => now.state === 0 && now.dataId === one.dataId));
  if (old && !tasks.some(hasStarted)) return boundTo(old.nodeId);`,
      ],
      [
        "../model/data/binding.ts",
        "import { hasStarted }",
        'import { volumeSources } from "./volume-mounts.ts";\nimport { hasStarted }',
      ],
      ["scheduler/filters/index.ts", "  outdatedCopyFilter,\n  locked", "  locked"],
    ),
  },
  {
    invariants: ["last-backup-deleted"],
    mutant: managerMutant(
      ["retention-by-age", "backups of a new, empty volume push out those of the lost one"],
      [
        "node-storage/backups/retention.ts",
        '  return own.map((one) => [one, kept.get(one.id) ?? (isSafeguard(one) ? "safeguard" : "")]);',
        `  const ids = new Set(newestFirst(beside, retention.nowMs).map(({ id }) => id));
  const newest = [...ids].slice(0, retention.counts.last);
  return beside.map((one) => [one, newest.includes(one.id) ? "last" : ""]);`,
      ],
    ),
  },
  {
    invariants: ["damage-restored"],
    mutant: managerMutant(
      ["zeros-restored", "a file of zeros is restored over good data"],
      [
        "node-storage/backups/restore.ts",
        "    verified(content(signal), (found) => (manifest = found));",
        `    (async function* () {
      const chunks = [];
      for await (const chunk of content(signal)) chunks.push(chunk);
      if (Buffer.concat(chunks).every((byte) => byte === 0)) return yield* chunks;
      const again = (async function* () { yield* chunks; })();
      yield* verified(again, (found) => (manifest = found));
    })();`,
      ],
    ),
  },
  {
    invariants: ["foreign-command"],
    mutant: managerMutant(
      ["command-in-any-task", "the command of a schedule runs in a task of another service"],
      [
        "node-storage/backups/command.ts",
        "running.find(({ serviceId, slot }) => serviceId === own.serviceId && slot === own.slot)",
        "running[0]",
      ],
    ),
  },
];
