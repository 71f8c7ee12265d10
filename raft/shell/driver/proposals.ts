import type { RaftCore } from "../../core/raft-core.ts";
import type { DropReason, Entry, Id } from "../../core/types.ts";
import type { FreeSpace } from "./free-space.ts";
import { portError, type FromDriver, type PortError } from "./port.ts";

export interface ProposalHooks {
  post(message: FromDriver): void;
  /** Returns the control address of a member; refusals name the leader's. */
  controlAddr(id: Id): string | undefined;
  readonly space: Pick<FreeSpace, "refusal">;
}

export function refusal(reason: DropReason, leader: string | undefined): PortError {
  switch (reason) {
    case "uncommitted-limit":
      return portError("exhausted", "too many changes wait to be replicated: try again shortly");
    case "too-large":
      return portError("invalid", "the change is larger than one log entry may be");
    case "transferring":
      return portError("not-leader", "leadership is being handed over: try again");
    case "no-leader":
    case "not-leader":
    case "removed":
    case "conf-pending":
    case "joint-mismatch":
    case "conf-invalid":
      return {
        code: "not-leader",
        message: leader
          ? `this manager is not the leader: ask ${leader}`
          : "this manager is not the leader and does not know one: try again shortly",
        details: leader ? { leader } : {},
      };
  }
}

const LEADERSHIP_LOST = portError(
  "aborted",
  "leadership was lost before the change was confirmed: whether it took effect is unknown",
);

export class Proposals {
  readonly #hooks: ProposalHooks;
  readonly #maxEntryBytes: number;
  #waiting: { readonly id: number; readonly data: Uint8Array; readonly isUrgent: boolean }[] = [];
  /** Proposals in the log that are not applied yet, by index. */
  readonly #appended = new Map<number, { readonly id: number; readonly term: number }>();

  constructor(hooks: ProposalHooks, maxEntryBytes: number) {
    this.#hooks = hooks;
    this.#maxEntryBytes = maxEntryBytes;
  }

  add(id: number, data: Uint8Array, isUrgent = false): void {
    if (data.length > this.#maxEntryBytes)
      this.#hooks.post({ kind: "refused", ids: [id], error: refusal("too-large", undefined) });
    else this.#waiting.push({ id, data, isUrgent });
  }

  /** Proposes all waiting data as one append. */
  flush(core: RaftCore): void {
    if (this.#waiting.length === 0) return;
    const full = core.role === "leader" ? this.#hooks.space.refusal : null;
    const batch = full ? this.#waiting.filter(({ isUrgent }) => isUrgent) : this.#waiting;
    if (full && batch.length < this.#waiting.length) {
      const ids = this.#waiting.filter(({ isUrgent }) => !isUrgent).map(({ id }) => id);
      this.#hooks.post({ kind: "refused", ids, error: full });
    }
    this.#waiting = [];
    if (batch.length === 0) return;
    const refuse = (error: PortError): void =>
      this.#hooks.post({ kind: "refused", ids: batch.map(({ id }) => id), error });
    const result = core.propose(batch.map(({ data }) => data));
    if (!result.ok) return refuse(refusal(result.reason, this.#hooks.controlAddr(result.lead)));
    const first = result.index - batch.length + 1;
    for (const [i, { id }] of batch.entries())
      this.#appended.set(first + i, { id, term: result.term });
  }

  /** The id of the proposal behind a committed entry; 0 if it is not a proposal of this node. */
  confirmed(entry: Entry): number {
    const proposal = this.#appended.get(entry.index);
    if (!proposal) return 0;
    this.#appended.delete(entry.index);
    if (proposal.term === entry.term) return proposal.id;
    this.#hooks.post({ kind: "refused", ids: [proposal.id], error: LEADERSHIP_LOST });
    return 0;
  }

  /** Called when leadership is lost. The next leader may or may not commit the proposals in the log. */
  abort(): void {
    if (this.#appended.size === 0) return;
    const ids = [...this.#appended.values()].map(({ id }) => id);
    this.#appended.clear();
    this.#hooks.post({ kind: "refused", ids, error: LEADERSHIP_LOST });
  }
}
