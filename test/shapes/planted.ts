/** Faults that earlier versions had, put back into a copy of the code. The histories must find each. */
import type { PlantedBug } from "../histories/planted.ts";
import { managerMutant } from "../sim/mutants/mutant.ts";

const RULE = "../model/stop-rule.ts";
const UPDATE = "orchestrator/plan/update.ts";

/** Each with a word from the names of the shapes that are searched. */
export const PLANTED_BUGS: readonly (PlantedBug & { readonly shape: string })[] = [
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
  if (down) return [...down.values()].includes("") ? wait("turn", "") : undefined;`,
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
        "node-storage/backups/back-up.ts",
        "for (const source of sources) await read({ ...source, freezeId });",
        `for (const [at, source] of sources.entries()) {
      if (at > 0) await stopped.start().then(() => stopped.stop(this.#users()));
      await read(source);
    }`,
      ],
    ),
  },
  {
    shape: "backups",
    invariants: ["expired-early"],
    mutant: managerMutant(
      ["expiry-before-record", "old sets expire before the new one is recorded"],
      [
        "node-storage/backups/back-up-service.ts",
        "      made.push(set);",
        "      await set.expireOlder();",
      ],
    ),
  },
];

const PLANNER = "../client/stack/planner/planner.ts";
const SETTINGS = "../client/stack/planner/settings.ts";
const POLICY = "../model/data/volume-policy.ts";

/** Faults that Skep 0.5.0 had when a project was edited. The histories with edits must find each. */
export const PLANTED_IN_EDITS: readonly PlantedBug[] = [
  {
    invariants: ["two-writers"],
    mutant: managerMutant(
      ["rename-overlaps", "a renamed service runs beside the old one"],
      [PLANNER, "prune ? [] : cast.leftOver.filter((spec) => !cast.isInactive(spec)),", "[],"],
    ),
  },
  {
    invariants: ["rows-hidden"],
    mutant: managerMutant(
      ["directory-switched", "a service starts empty after its directory or volume was renamed"],
      ["../client/stack/planner/answers.ts", "(!answer && !mustAnswer)", "!answer"],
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
        "../client/stack/planner/inherit.ts",
        "withKeptSettings(spec, sources, given.has(name), around)",
        "withKeptSettings(spec, sources, given.has(name) || !facts.live.includes(own!), around)",
      ],
    ),
  },
  {
    invariants: ["rows-hidden"],
    mutant: managerMutant(
      ["migration-starts-empty", "a migration gets a second, empty copy of a shared volume"],
      [POLICY, " : !startsEmpty;", " : false;"],
    ),
  },
  {
    invariants: ["rows-hidden"],
    mutant: managerMutant(
      ["empty-after-node-rm", "a service starts empty after its node was removed"],
      [POLICY, "? Boolean(stickyVolumes || sharedDirectories) :", "? false :"],
    ),
  },
];
