import { SwarmError } from "../../lib/errors.ts";
import { setOrDelete } from "../../lib/set-or-delete.ts";
import { AssignmentDigest } from "../../proto/assignment-digest.ts";
import { AssignmentChangeAction, AssignmentsMessageType } from "../../proto/generated.ts";
import type {
  AssignmentChange,
  AssignmentsMessage,
  Config,
  Secret,
  Task,
} from "../../proto/generated.ts";
import type { VolumeChange } from "../volumes/node-volumes.ts";

export interface TaskChanges {
  /** All tasks that are not in `updated` must be removed. */
  readonly complete: boolean;
  readonly updated: readonly Task[];
  readonly removed: readonly string[];
  readonly volumes: readonly VolumeChange[];
}

/**
 * What the managers assigned to this node. Secrets and configs are kept in memory only. A gap in the sequence or a
 * different hash means that a message was lost: the stream is then reopened and starts with the complete set.
 */
export class Assignments {
  readonly #secrets = new Map<string, Secret>();
  readonly #configs = new Map<string, Config>();
  #versions = new Map<string, number>();
  #digest = new AssignmentDigest();
  #sequence = 0;

  /**
   * Whether a leader has sent the assignments since this agent started. Only then may a new session resume from the
   * node's tasks: those loaded from disk may have been stored by another version.
   */
  get isResumable(): boolean {
    return this.#sequence > 0;
  }

  secret(id: string): Secret | undefined {
    return this.#secrets.get(id);
  }

  config(id: string): Config | undefined {
    return this.#configs.get(id);
  }

  /**
   * Whether the managers have assigned the task since this agent started. If so, its secrets and configs were sent with
   * it, and any missing ones no longer exist.
   */
  has(taskId: string): boolean {
    return this.#versions.has(taskId);
  }

  /**
   * Applies a message. Throws `lagged` if it does not build on the current assignments; the stream must then be
   * reopened. `held` are the tasks whose digest the stream was opened with.
   */
  apply(message: AssignmentsMessage, held: readonly Task[] = []): TaskChanges {
    const complete = message.type === AssignmentsMessageType.COMPLETE;
    if (complete) this.#reset([]);
    else if (message.type === AssignmentsMessageType.RESUMED) this.#reset(held);
    else if (message.appliesTo !== this.#sequence)
      throw new SwarmError(
        "lagged",
        `assignments build on ${message.appliesTo}, this node is at ${this.#sequence}`,
      );
    this.#sequence = message.resultsIn;
    const updated: Task[] = [];
    const removed: string[] = [];
    const volumes: VolumeChange[] = [];
    for (const change of message.changes) {
      this.#change(change, updated, removed);
      const { action, assignment } = change;
      if (assignment?.item !== "volume") continue;
      const isWanted = action !== AssignmentChangeAction.REMOVE;
      volumes.push({ volume: assignment.volume, isWanted });
    }
    const hash = this.#digest.toString();
    if (message.hash !== "" && message.hash !== hash)
      throw new SwarmError("lagged", `assignments hash to ${hash}, not to ${message.hash}`);
    return { complete, updated, removed, volumes };
  }

  #reset(held: readonly Task[]): void {
    this.#secrets.clear();
    this.#configs.clear();
    this.#versions = new Map();
    this.#digest = new AssignmentDigest();
    for (const { id } of held) this.#count({ id, meta: null }, false);
  }

  #change(change: AssignmentChange, updated: Task[], removed: string[]): void {
    const { assignment } = change;
    if (!assignment) return;
    const remove = change.action === AssignmentChangeAction.REMOVE;
    switch (assignment.item) {
      case "task":
        this.#count(assignment.task, remove);
        if (remove) removed.push(assignment.task.id);
        else updated.push(assignment.task);
        return;
      case "secret":
        setOrDelete(this.#secrets, assignment.secret.id, assignment.secret, remove);
        return;
      case "config":
        setOrDelete(this.#configs, assignment.config.id, assignment.config, remove);
        return;
      case "volume":
      case undefined:
        return;
    }
  }

  #count({ id, meta }: Pick<Task, "id" | "meta">, remove: boolean): void {
    const before = this.#versions.get(id);
    if (before !== undefined) this.#digest.remove(id, before);
    this.#versions.delete(id);
    if (remove) return;
    const version = meta?.version?.index ?? 0;
    this.#versions.set(id, version);
    this.#digest.add(id, version);
  }
}
