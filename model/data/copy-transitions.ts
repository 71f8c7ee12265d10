/**
 * Every change of a copy's role or trust, by its cause. A property test shows that the writers in `manager/volumes/records`
 * make no other, whatever the records are before. Two rules follow from the table:
 * - Only a user's command supersedes a known copy. No task and no report of a node does.
 * - Only a user's command, or a comparison with the disks, makes a copy `confirmed` again.
 * A machine that joins again breaks neither: its new record takes over the states that its earlier one had.
 *
 * A lock is not a state. It keeps new tasks off a copy while an operation works on it, and changes neither role nor trust.
 */
import type { Role, Trust } from "./copy-state.ts";

/** `none` stands for a copy without a record, whose trust is `confirmed`. */
export type CopyState = Role | Trust | "none";

export type Transition = readonly [from: readonly CopyState[] | "any", to: readonly CopyState[]];

export const TRANSITIONS = {
  /** A task was assigned, has started or has ended (`task-use.ts`, `image-volume-use.ts`). A one-off command claims as its service's task would. */
  task: [
    // Its replica has started there. For an outdated copy, the task was on its way before the copy became so.
    ["any", ["in-use"]],
    // Its replicas have all started elsewhere, or a task that was given up may have written to it.
    [["in-use", "unclaimed", "none"], ["left-behind"]],
    // The task that claimed it has never run.
    [["in-use"], ["unclaimed", "none"]],
    // A replica has returned to older files in the volume of its image.
    ["any", ["gone-back", "restored"]],
    // The volume of an image is there again.
    [["deleted"], ["refilled"]],
  ],
  /** A node has listed its volumes (`node-report.ts`). */
  report: [
    // A new volume. It is left behind if its disk says that a replica has run on it. Skep's own temporary names tell their role.
    [["none"], ["unclaimed", "left-behind", "incoming", "superseded"]],
    // The disk of the copy in use went back to a snapshot, and the copy that it had superseded is newer. They change places.
    [["superseded"], ["in-use"]],
    [["in-use"], ["left-behind"]],
    // It was never filled, or has been created anew after its service was removed.
    [["left-behind", "in-use"], ["unclaimed"]],
    // It is gone, and no service needs it.
    ["any", ["none"]],
    // It is gone, and a service needs it. It is missing if its disk went back, or a superseded copy has earlier data.
    [["confirmed", "refilled"], ["deleted"]],
    [["confirmed", "refilled", "deleted", "gone-back"], ["missing"]],
    // It has files again.
    [["confirmed", "deleted"], ["refilled"]],
    // Its generation has fallen, or a missing one has files again.
    ["any", ["gone-back", "restored"]],
  ],
  /** A machine has joined again as another node, and takes over its earlier record (`node-report.ts`). */
  rejoining: [
    ["any", ["in-use", "left-behind", "superseded", "incoming", "none"]],
    [
      "any",
      ["confirmed", "unconfirmed", "restored", "gone-back", "refilled", "deleted", "missing"],
    ],
  ],
  /** All managers have started, or the swarm's state was restored. */
  doubt: [
    ["any", ["unconfirmed", "restored"]],
    // A restore during an earlier comparison finds a copy that is newer than that state.
    [
      ["confirmed", "refilled", "deleted"],
      ["gone-back", "missing"],
    ],
  ],
  /** The nodes have listed their volumes after that (`restored-records.ts`). */
  comparison: [
    [
      ["unconfirmed", "restored", "gone-back"],
      ["confirmed", "refilled", "deleted", "missing"],
    ],
    // A replica follows the latest start that a disk knows of, and leaves the other copies on which it has started since.
    ["any", ["in-use", "left-behind"]],
    // It may have newer data than the records know, so it must not be pruned.
    [["superseded"], ["unclaimed"]],
  ],
  /** `swarm volume choose` (`choice.ts`). The rivals are superseded, or forgotten if they or their nodes are gone. */
  choice: [["any", ["in-use", "unclaimed", "left-behind", "confirmed", "superseded", "none"]]],
  /** An operation locks a copy that has no record yet. This and the following write through `handover.ts`. */
  lock: [[["none"], ["unclaimed"]]],
  move: [
    ["any", ["incoming"]],
    // The filled target gets the claims of the source.
    [["incoming"], ["in-use", "left-behind", "unclaimed"]],
    [["in-use", "left-behind", "unclaimed"], ["superseded"]],
    // The target is trusted, and the source's loss no longer matters.
    ["any", ["confirmed"]],
    [["missing"], ["gone-back"]],
    // A volume on a device is not copied. The replica leaves it, and claims that of the target.
    [["in-use"], ["left-behind"]],
    [["none", "unclaimed", "left-behind"], ["in-use"]],
  ],
  /** A backup was restored into it. It keeps its claims. */
  restore: [
    [
      ["none", "superseded", "incoming"],
      ["unclaimed", "left-behind"],
    ],
    // Its record was gone, and the restored replica claims it again.
    [["unclaimed"], ["in-use"]],
    ["any", ["confirmed"]],
  ],
  /** `swarm backup recover`. */
  recovery: [
    // The target until the whole set is there, and copies on which the replicas have started empty meanwhile.
    ["any", ["superseded"]],
    [["superseded"], ["in-use", "unclaimed"]],
    // The lost copy may have writes that the backup lacks.
    [["in-use", "unclaimed"], ["left-behind"]],
    ["any", ["confirmed"]],
  ],
  /** A user has removed it, or its node or its service is gone and nothing needs the record. */
  removal: [["any", ["none"]]],
} as const satisfies Record<string, readonly Transition[]>;

export type Cause = keyof typeof TRANSITIONS;
