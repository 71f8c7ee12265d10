/**
 * Every change of a copy's role or trust, by its cause. A copy is a volume on one node. Its role says how replicas use
 * it, its trust whether its record and data are up to date, and its claims name the replicas that use it or have left
 * it. A property test shows that the writers in `manager/volumes/records` make no other change, whatever the records
 * are before. Two rules follow from the table:
 * - Only a user's command supersedes a known copy. No task and no report of a node does.
 * - Only a user's command, or a comparison with the disks, makes a copy `confirmed` again.
 * A machine that joins again breaks neither: its new record takes over the states that its earlier one had.
 *
 * A lock is not a state. It keeps new tasks off a copy while an operation works on it, and changes neither role nor
 * trust.
 */
import type { Role, Trust } from "./copy-state.ts";

/** `none` stands for a copy without a record, whose trust is `confirmed`. */
export type CopyState = Role | Trust | "none";

export type Transition = readonly [from: readonly CopyState[] | "any", to: readonly CopyState[]];

export const TRANSITIONS = {
  /** A task was assigned, has started or has ended (`task-use.ts`, `image-volume-use.ts`). The task of `swarm run` makes no claim. */
  task: [
    // A replica has started on the copy. On an outdated copy, that happens only if the task was assigned before it became
    // outdated.
    ["any", ["in-use"]],
    // The copy's replicas have all started elsewhere, or an abandoned task may have written to it.
    [["in-use", "unclaimed", "none"], ["left-behind"]],
    // The task that claimed it has never run.
    [["in-use"], ["unclaimed", "none"]],
    // A replica has returned to a copy of a volume that its image declares, after it had run elsewhere. So the files are
    // older than its last writes. The copy is `restored` instead of `gone-back` while it awaits a comparison with the disks.
    ["any", ["gone-back", "restored"]],
    // A task has recreated a deleted image volume.
    [["deleted"], ["refilled"]],
  ],
  /** A node has listed its volumes (`node-report.ts`). */
  report: [
    // A new volume. It is left behind if its disk shows that a replica has run on it. Skep's temporary volumes get their
    // role from their names.
    [["none"], ["unclaimed", "left-behind", "incoming", "superseded"]],
    // The disk of the copy in use went back to a snapshot, and the copy that it had superseded is newer. They change places.
    [["superseded"], ["in-use"]],
    [["in-use"], ["left-behind"]],
    // The claims protect no data: the volume is remote, or empty and never used, or has been created anew after its
    // service was removed.
    [["left-behind", "in-use"], ["unclaimed"]],
    // The volume is gone, and no service needs it.
    ["any", ["none"]],
    // The volume is gone, and a service needs it. It is `missing` instead of `deleted` if the data may still be on another
    // node: its disk is known to have been rolled back, or a superseded copy shows that it may have been, to before a move.
    [["confirmed", "refilled"], ["deleted"]],
    [["confirmed", "refilled", "deleted", "gone-back"], ["missing"]],
    // A deleted volume has files again.
    [["confirmed", "deleted"], ["refilled"]],
    // The generation on its disk (a counter that rises with each start) has fallen, or a `missing` copy has files
    // again.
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
  /**
   * The records may be older than the disks: the swarm's state was restored from a backup, or all managers have restarted,
   * so that none knows whether the state is the latest.
   */
  doubt: [
    ["any", ["unconfirmed", "restored"]],
    // A restore marks every copy as rolled back. A copy that a node first listed during a pending comparison is already
    // part of that comparison, so it becomes `gone-back` instead of `restored`, or `missing` if its data is gone.
    [
      ["confirmed", "refilled", "deleted"],
      ["gone-back", "missing"],
    ],
  ],
  /** The records are compared with the nodes' volume lists, after `doubt` (`restored-records.ts`). */
  comparison: [
    [
      ["unconfirmed", "restored", "gone-back"],
      ["confirmed", "refilled", "deleted", "missing"],
    ],
    // A replica gets the copy with its latest start on any disk, and leaves the other copies that it has used since the
    // state was saved.
    ["any", ["in-use", "left-behind"]],
    // A superseded copy that no replica can claim may have newer data than the records know, so it must not be pruned.
    [["superseded"], ["unclaimed"]],
  ],
  /**
   * `swarm volume choose` (`choice.ts`). The other copies are superseded, or their records dropped if they or their
   * nodes are gone.
   */
  choice: [["any", ["in-use", "unclaimed", "left-behind", "confirmed", "superseded", "none"]]],
  /** An operation locks a copy that has no record yet. This cause and the next three are written by `operation-records.ts`. */
  lock: [[["none"], ["unclaimed"]]],
  move: [
    ["any", ["incoming"]],
    // The filled target gets the claims of the source.
    [["incoming"], ["in-use", "left-behind", "unclaimed"]],
    [["in-use", "left-behind", "unclaimed"], ["superseded"]],
    // The filled target is `confirmed`. A loss of data that was recorded for the source is cleared, because no replica
    // uses the source now. A recorded rollback stays, so a `missing` source becomes `gone-back`.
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
    // A new volume keeps the replaced data.
    [["none"], ["superseded"]],
    // Its record was gone, and the restored replica claims it again.
    [["unclaimed"], ["in-use"]],
    ["any", ["confirmed"]],
  ],
  /** `swarm backup recover`. */
  recovery: [
    // The target is superseded until the whole backup set is restored. So are copies on which the replicas started empty
    // after the loss.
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
