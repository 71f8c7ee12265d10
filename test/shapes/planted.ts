/** Faults that earlier versions had, put back into a copy of the code. The histories must find each. */
import { managerMutant, type Mutant } from "../sim/mutants/mutant.ts";
import type { Kind } from "./kinds.ts";

interface Bug {
  readonly mutant: Mutant;
  /** The violations that show this bug, and not a side effect of the patch. */
  readonly invariants: readonly string[];
  /** The comma-separated words of the setups that are searched. */
  readonly shape?: string;
}

const IN_VOLUMES: readonly Bug[] = [
  {
    invariants: ["row-deleted"],
    mutant: managerMutant(
      [
        "stopped-is-unused",
        "the volume of a stopped replica or of a late node is listed as unused",
      ],
      [
        "volumes/records/listing.ts",
        "record ? neededBy(view, record) : []",
        "record && troubleOf(record) ? neededBy(view, record) : []",
      ],
      [
        "volumes/records/listing.ts",
        "  const users = new Map<string, VolumeUser>();",
        "  const users = new Map<string, VolumeUser>();\n  const troubleOf = (copy) => copy.claims.some(({ hasLeft }) => hasLeft);",
      ],
      [
        "volumes/records/listing.ts",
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
        "backups/retention.ts",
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
        "backups/restore.ts",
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
        "backups/command.ts",
        "running.find(({ serviceId, slot }) => serviceId === own.serviceId && slot === own.slot)",
        "running[0]",
      ],
    ),
  },
];

const RULE = "../model/stop-rule.ts";
const UPDATE = "orchestrator/plan/update.ts";

const IN_APPLICATIONS: readonly Bug[] = [
  {
    shape: "NFS",
    invariants: ["two-writers"],
    mutant: managerMutant(
      ["drain-overlaps", "a drain runs a database twice on shared storage"],
      [RULE, "return !storageOf(task.spec).isWritable && (", "return ("],
    ),
  },
  {
    shape: "./data",
    invariants: ["rows-hidden"],
    mutant: managerMutant(
      ["directory-forgotten", "a database starts on another node's empty ./data"],
      ["../model/data/binding.ts", "  if (home) {", "  if (false) {"],
    ),
  },
  {
    shape: "quorum",
    invariants: ["below-minimum"],
    mutant: managerMutant(
      ["update-ends-quorum", "an update stops a live member of a quorum while another is down"],
      [
        RULE,
        "  if (!isAvailable(task)) return undefined;",
        `  if (!isAvailable(task)) return undefined;
  if (down) return down.size > down.causes.size ? wait("turn", "") : undefined;`,
      ],
    ),
  },
  {
    shape: "quorum",
    invariants: ["below-minimum"],
    mutant: managerMutant(
      ["drain-ends-quorum", "a second drain ends a quorum"],
      [RULE, "  if (minimum > 0) {", '  if (minimum > 0 && stop.cause !== "drain") {'],
    ),
  },
  {
    shape: "migration",
    invariants: ["stopped-too-early"],
    mutant: managerMutant(
      ["stop-before-migration", "an update stops the old release although its migration fails"],
      [UPDATE, "  if (awaitDependencies(begun, options, draft)) return;", ""],
      [RULE, " ?? startPrecondition(ctx, successor))", ")"],
    ),
  },
  {
    shape: "migration",
    invariants: ["not-converged"],
    mutant: managerMutant(
      [
        "old-release-waits",
        "the old release waits for the job that has failed, also after a rollback",
      ],
      [
        "../model/dependencies.ts",
        "return !isJob(dependent.spec) || this.allowsRelease;",
        "return this.allowsRelease;",
      ],
    ),
  },
  {
    shape: "sidecar",
    invariants: ["release-spread"],
    mutant: managerMutant(
      ["no-trial", "a release that crashes after 3 s replaces every replica"],
      ["orchestrator/plan/update-progress.ts", "if (options.triesFirst && ", "if (false && "],
    ),
  },
  {
    shape: "backups",
    invariants: ["set-torn"],
    mutant: managerMutant(
      ["restart-between-volumes", "a replica runs again between the backups of its two volumes"],
      [
        "backups/back-up.ts",
        "  /** Throws if anything has written to the volumes while they were read. */",
        // Without its watch for late writers, which would fail the backup.
        `  async restart() {
    this.#late?.[Symbol.dispose]();
    this.#late = undefined;
    await this.#stopped.start().then(() => this.#stopped.stop(this.#users()));
  }`,
      ],
      [
        "backups/store-set.ts",
        "for (const source of sources)\n",
        "for (const source of sources) if (source === sources[0] || !(await backup.restart()))\n",
      ],
    ),
  },
  {
    shape: "backups",
    invariants: ["expired-early"],
    mutant: managerMutant(
      ["expiry-before-record", "old sets expire before the new one is recorded"],
      ["backups/back-up-service.ts", "      made.push(set);", "      await set.expireOlder();"],
    ),
  },
];

const PLANNER = "../manager/stacks/planner/planner.ts";
const SETTINGS = "../manager/stacks/planner/settings.ts";
const POLICY = "../model/data/volume-policy.ts";

const IN_EDITS: readonly Bug[] = [
  {
    invariants: ["two-writers"],
    mutant: managerMutant(
      ["rename-overlaps", "a renamed service runs beside the old one"],
      [PLANNER, "prune ? [] : match.leftOver.filter((spec) => !match.isInactive(spec));", "[];"],
    ),
  },
  {
    invariants: ["rows-hidden"],
    mutant: managerMutant(
      ["directory-switched", "a service starts empty after its directory or volume was renamed"],
      ["../manager/stacks/planner/answers.ts", "(!answer && !mustAnswer(question))", "!answer"],
    ),
  },
  {
    invariants: ["rows-hidden", "two-writers"],
    mutant: managerMutant(
      ["second-stack", "a moved file or a renamed folder starts a second, empty stack"],
      ["../client/stack/same-folder.ts", 'if (evidence === "") continue;', "continue;"],
    ),
  },
  {
    invariants: ["backups-ended"],
    mutant: managerMutant(
      ["schedule-dropped", "a deployment removes a backup schedule that was set beside the file"],
      [SETTINGS, ", ...backupLabels(spec, source, around) };", " };"],
    ),
  },
  {
    invariants: ["site-ended"],
    mutant: managerMutant(
      ["site-dropped", "a site ends with a rename or with stack rm"],
      [
        "../manager/stacks/planner/inherit.ts",
        "withKeptSettings(spec, sources, given.has(name), around)",
        "withKeptSettings(spec, sources, given.has(name) || !facts.live.includes(own!), around)",
      ],
    ),
  },
  {
    invariants: ["rows-hidden"],
    mutant: managerMutant(
      ["migration-starts-empty", "a migration gets a second, empty copy of a shared volume"],
      [
        POLICY,
        "  return !cluster?.spec?.startsEmpty &&",
        '  return spec?.mode === "replicated" &&',
      ],
    ),
  },
  {
    invariants: ["rows-hidden"],
    mutant: managerMutant(
      ["empty-after-node-rm", "a service starts empty after its node was removed"],
      [
        "../model/data/binding.ts",
        "if ((!target || isIncomplete) && needsData) return",
        "if (false) return",
      ],
    ),
  },
];

const WITH_DEFAULTS: readonly Bug[] = [
  {
    shape: "volume of the image",
    invariants: ["rows-hidden"],
    mutant: managerMutant(
      ["image-volume-ends", "a restart empties the volume of an image"],
      ["../model/data/image-volume-policy.ts", "return overlaps ||", "return true ||"],
    ),
  },
  {
    shape: "volume of the image,node.role==worker",
    invariants: ["rows-hidden", "two-writers"],
    mutant: managerMutant(
      ["image-volume-left", "a replica leaves the volume of its image in an outage"],
      [
        "../model/data/locator.ts",
        "    const volumes = this.volumesAt(slot, tasks);",
        `    const last = lastStarted(tasks);
    const host = last && this.#lookup.node(last.nodeId);
    if (host?.status?.absence && tasks.some((one) => one.status?.container?.imageVolumes.length)) {
      const none = { ...latestOf([], "none"), hasFiles: false, hasVolumes: false };
      return { volumes: [], directories: none, imageVolumes: none, lastNode: none };
    }
    const volumes = this.volumesAt(slot, tasks);`,
      ],
    ),
  },
  {
    shape: "volume of the image,saves when it stops",
    invariants: ["rows-hidden"],
    mutant: managerMutant(
      ["save-at-stop-lost", "a reboot or a drain loses what a database saves when it stops"],
      [
        "../model/data/image-volumes.ts",
        "task.status?.container?.filledImageVolumes ?? NONE;",
        "(isWanted(task) && task.status?.container?.filledImageVolumes) || NONE;",
      ],
    ),
  },
  {
    shape: "NFS",
    invariants: ["two-writers"],
    mutant: managerMutant(
      [
        "cut-off-writer-replaced",
        "a database on shared storage runs twice while its node is cut off",
      ],
      [RULE, "return Boolean(isCareful) &&", "return false &&"],
    ),
  },
  {
    shape: "own schedule",
    invariants: ["set-torn"],
    mutant: managerMutant(
      ["own-schedule-copies-live", "a service with its own schedule is copied while it writes"],
      [
        "backups/back-up.ts",
        "    if (holdsWriters || !hasDump) return",
        `    const own = this.#modules.store.view.service.get(this.#options.scheduled?.replica.serviceId);
    if (!own?.spec.volumeBackup) return`,
      ],
    ),
  },
  {
    shape: "named volume",
    invariants: ["no-backup"],
    mutant: managerMutant(
      ["no-default-backup", "a new swarm makes no backup"],
      [
        "../model/backup-schedule.ts",
        "(!spec || spec.makesNoBackups ? undefined : DEFAULT_RULE)",
        "undefined",
      ],
    ),
  },
  {
    shape: "named volume,node.role==manager",
    invariants: ["set-readable"],
    mutant: managerMutant(
      ["worker-reads-set", "a worker can read the backup of a database that may not run there"],
      ["backups/readers.ts", "  if (node.role === NodeRole.MANAGER) ", "  if (true) "],
    ),
  },
];

/** Each with the kind of histories that must find it. */
export const PLANTED_BUGS: readonly (Bug & { readonly kind: Kind })[] = [
  ...IN_VOLUMES.map((bug) => ({ ...bug, kind: "volumes" as const })),
  ...WITH_DEFAULTS.map((bug) => ({ ...bug, kind: "shapes" as const })),
  ...IN_APPLICATIONS.map((bug) => ({ ...bug, kind: "applications" as const })),
  ...IN_EDITS.map((bug) => ({ ...bug, kind: "edits" as const })),
];
